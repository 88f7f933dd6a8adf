// Mistakes of operators. They are Go functions, not scenes, because the random scripts apply them to clusters with any IDs,
// addresses, directories and flags. Start at TestKnownMistakes.

package operators

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// TestKnownMistakes makes each mistake in a new cluster. It checks that the advice in the error messages leads back to a
// working cluster without lost data.
func TestKnownMistakes(t *testing.T, run Run) {
	t.Parallel()
	for _, m := range mistakes {
		check := func(name string, script []string) {
			t.Run(m.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				if r := runScript(t, run, script); r.violation != "" {
					t.Error(r)
				}
			})
		}
		for seed := range testenv.Pick[uint64](1, 4) {
			check(fmt.Sprint("seed ", seed), m.script(seed, 3))
		}
		if m.alone {
			check("alone", m.script(0, 1))
		}
	}
}

// mistake is a habit that needs advice or special care from the program.
type mistake struct {
	name   string
	begins bool // the mistake happens when the cluster is first started
	alone  bool // TestKnownMistakes also makes the mistake in a cluster of one member
	do     func(*operator)
}

// script returns a short script with the mistake. The seed selects the affected members, and how they are stopped.
func (m mistake) script(seed uint64, members int) []string {
	o := newOperator(seed, members)
	if !m.begins {
		o.start(o.members...)
		o.wait()
		o.write(o.members[0])
	}
	m.do(o)
	return o.script
}

// mistakes are habits that once split a cluster, stopped it, lost writes or led to wrong advice. TestRandom uses them, too.
var mistakes = []mistake{
	{name: "restore the members from copies made at different times", do: func(o *operator) {
		order := o.shuffled()
		for _, m := range order {
			o.write(order...)
			o.addCommand("cp -r %s copy-%d", m.dir, m.id)
		}
		o.stop(order...)
		for i, m := range order {
			m.dir = fmt.Sprint("copy-", m.id)
			o.start(m)
			if i == 1 {
				o.wait()
				o.write(m)
			}
		}
	}},
	{name: "try one node alone before the cluster starts", begins: true, do: func(o *operator) {
		m := o.members[0]
		o.addCommand("raftexample --cluster %s --port %d & n1=$!", m.url(), m.port+1)
		o.wait()
		o.write(m)
		o.stop(m)
		o.start(o.members[1:]...)
		o.wait()
		o.start(m)
	}},
	{name: "use an old trial copy in a new trial", do: func(o *operator) {
		o.stop(o.members...)
		for _, m := range o.members {
			o.addCommand("cp -r %s old-%d", m.dir, m.id)
		}
		trial := &operator{Rand: o.Rand, names: o.names, keys: o.keys}
		for _, m := range o.members {
			trial.members = append(trial.members, &node{id: m.id, port: trial.newPort(), dir: fmt.Sprint("old-", m.id), flags: " --new-addresses"})
		}
		trial.start(trial.members...)
		trial.wait()
		trial.write(trial.members...)
		trial.stop(trial.members...)
		forgotten := trial.randomMember()
		for _, m := range trial.others(forgotten) {
			trial.addCommand("rm -r old-%d", m.id)
			trial.addCommand("cp -r %s old-%d", o.members[slices.Index(trial.members, m)].dir, m.id)
			trial.start(m)
		}
		trial.wait()
		trial.write(trial.others(forgotten)[0])
		trial.start(forgotten)
		o.script = append(o.script, trial.script...)
	}},
	{name: "start a new member without --join after a move", do: func(o *operator) {
		o.stop(o.members...)
		added := &node{id: 50, port: o.newPort(), dir: "raftexample-50"}
		first := o.members[0]
		o.members = append(o.members, added)
		for _, m := range o.members[:len(o.members)-1] {
			m.port, m.flags = o.newPort(), " --new-addresses"
		}
		o.start(o.members[:len(o.members)-1]...)
		o.wait()
		o.addCommand("curl '%s/-/members/50?learner' -XPOST -d %s", o.client(first), added.url())
		o.start(added)
	}},
	{name: "move all members, and then move them back", do: func(o *operator) {
		before := map[*node]int{}
		for _, m := range o.members {
			before[m] = m.port
			m.port, m.flags = o.newPort(), " --new-addresses"
		}
		o.stop(o.members...)
		o.start(o.members...)
		o.wait()
		o.stop(o.members...)
		for _, m := range o.members {
			m.port = before[m]
		}
		o.start(o.members...)
	}},
	{name: "move two members, and lose the third", do: func(o *operator) {
		o.stop(o.members...)
		left := o.others(o.randomMember())
		for _, m := range left {
			m.port, m.flags = o.newPort(), " --new-addresses"
		}
		o.start(left...)
	}},
	{name: "correct a typo in --cluster after the first start", begins: true, do: func(o *operator) {
		m, typo := o.randomMember(), o.randomMember()
		port := typo.port
		typo.port += 5
		o.start(m)
		o.wait()
		o.stop(m)
		typo.port = port
		o.start(o.shuffled()...)
	}},
	{name: "use --force-new-cluster after a move", do: func(o *operator) {
		o.stop(o.members...)
		for _, m := range o.members {
			m.port, m.flags = o.newPort(), " --new-addresses"
		}
		o.start(o.members...)
		o.wait()
		o.stop(o.members...)
		m := o.randomMember()
		m.flags = " --force-new-cluster"
		o.members = []*node{m}
		o.start(m)
	}},
	{name: "use --force-new-cluster with a backup while the old cluster is running", do: func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("cp -r %s backup", m.dir)
		o.write(o.others(m)[0])
		forced := *m
		forced.dir, forced.flags = "backup", " --force-new-cluster"
		o.startAlone(forced)
	}},
	{name: "start over with two of three directories deleted", do: func(o *operator) {
		kept := o.randomMember()
		o.stop(o.members...)
		for _, m := range o.others(kept) {
			o.addCommand("rm -r %s", m.dir)
			m.flags = ""
		}
		o.start(o.others(kept)...)
		o.wait()
		o.start(kept)
	}},
	{name: "lose two of three disks, and start the third member first", do: func(o *operator) {
		kept := o.randomMember()
		o.stop(o.members...)
		for _, m := range o.others(kept) {
			o.addCommand("rm -r %s", m.dir)
		}
		o.start(kept)
		o.wait()
		o.start(o.others(kept)...)
	}},
	{name: "delete the data directory of a running node", alone: true, do: func(o *operator) {
		for _, m := range o.members {
			o.addCommand("rm -r %s", m.dir)
			m.flags = "" // because there is no cluster left to join
		}
		o.addCommand("sleep 10")
		o.write(o.randomMember())
		o.stop(o.members...)
		o.start(o.members...)
	}},
	{name: "restore one member from an old copy", do: func(o *operator) {
		m := o.randomMember()
		others := o.others(m)
		up, down := others[0], others[1]
		o.stop(m)
		o.addCommand("cp -r %s backup", m.dir)
		o.start(m)
		o.wait()
		o.stop(down)
		o.write(up)
		o.stop(up, m)
		o.addCommand("rm -r %s", m.dir)
		o.addCommand("mv backup %s", m.dir)
		o.start(m, down)
		o.wait()
		o.write(m)
		o.start(up)
	}},
	{name: "restore one member from a copy that was made while it was running", do: func(o *operator) {
		m := o.randomMember()
		others := o.others(m)
		o.addCommand("cp -r %s backup", m.dir)
		o.addCommand("sleep 700")
		o.stop(others[1])
		o.write(others[0])
		o.stop(others[0], m)
		o.addCommand("rm -r %s", m.dir)
		o.addCommand("mv backup %s", m.dir)
		o.start(m, others[1])
		o.wait()
		o.write(m)
		o.start(others[0])
	}},
	{name: "use --force-new-cluster, and then restart the lost members", do: func(o *operator) {
		m := o.randomMember()
		o.stop(o.members...)
		forced := *m
		forced.flags = " --force-new-cluster"
		o.startAlone(forced)
		o.wait()
		o.write(m)
		o.start(o.others(m)...)
	}},
	{name: "use --force-new-cluster with --join left in the service file", do: func(o *operator) {
		m := o.randomMember()
		o.replace(m)
		o.stop(o.members...)
		m.flags += " --force-new-cluster"
		o.members = []*node{m}
		o.start(m)
	}},
	{name: "copy a member to another machine, and leave the old member running", do: func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("cp -r %s copy", m.dir)
		o.start(m)
		o.wait()
		m.port, m.dir = o.newPort(), "copy"
		o.addCommand("%s", strings.Replace(o.command(m), "& n", "& copy", 1))
	}},
	{name: "copy a running member to another machine, and start the copy", do: func(o *operator) {
		m := o.randomMember()
		o.addCommand("cp -r %s copy", m.dir)
		o.write(m)
		m.port, m.dir = o.newPort(), "copy"
		o.addCommand("%s", strings.Replace(o.command(m), "& n", "& copy", 1))
	}},
	{name: "move a member to another machine, but also start it on the old machine", do: func(o *operator) {
		m := o.randomMember()
		old := *m
		before := &operator{members: slices.Clone(o.members)}
		before.members[slices.Index(o.members, m)] = &old
		o.stop(m)
		o.addCommand("cp -r %s copy", m.dir)
		m.port, m.dir = o.newPort(), "copy"
		o.addCommand("curl %s/-/members/%d -XPUT -d %s", o.client(o.others(m)[0]), m.id, m.url())
		o.start(m)
		o.wait()
		o.addCommand("%s", strings.Replace(before.command(&old), "& n", "& old", 1))
	}},
	{name: "lose the disk of one of two members", do: func(o *operator) {
		m := o.randomMember()
		o.addCommand("curl %s/-/members/%d -XDELETE", o.client(m), o.others(m)[0].id)
		o.stop(m)
		o.addCommand("rm -r %s", m.dir)
		o.start(m)
	}},
	{name: "start all members of a new cluster with --join", begins: true, do: func(o *operator) {
		for _, m := range o.members {
			m.flags = " --join"
		}
		o.start(o.members...)
	}},
	{name: "start a new member with --force-new-cluster", begins: true, alone: true, do: func(o *operator) {
		o.members[0].flags = " --force-new-cluster"
		o.start(o.members...)
	}},
	{name: "use --new-addresses with a directory from another cluster", do: func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("raftexample --id %d --cluster %d=http://127.0.0.1:%d --port %d --data-dir other & other=$!", m.id, m.id, o.newPort(), m.port+1)
		o.wait()
		o.write(m)
		o.addCommand("kill $other; wait $other")
		m.dir, m.flags = "other", " --new-addresses"
		o.start(m)
	}},
	{name: "start a late founder with --new-addresses and a directory from another cluster", begins: true, do: func(o *operator) {
		m := o.randomMember()
		o.addCommand("raftexample --id %d --cluster %d=http://127.0.0.1:%d --port %d & other=$!", m.id, m.id, o.newPort(), m.port+1)
		o.wait()
		o.write(m)
		o.addCommand("kill $other; wait $other")
		o.start(o.others(m)...)
		o.wait()
		o.write(slices.Repeat(o.others(m)[:1], 3)...)
		m.flags = " --new-addresses"
		o.start(m)
	}},
	{name: "start a node before its disk is mounted", alone: true, do: func(o *operator) {
		o.stop(o.members...)
		for _, m := range o.members {
			o.addCommand("mv %s unmounted-%d", m.dir, m.id)
		}
		o.start(o.members...)
	}},
}
