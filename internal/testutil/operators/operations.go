// What the simulated operators usually do, and how they follow advice.

package operators

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/raftexample/internal/member"
)

// operator writes a script. It keeps track of the members and their flags, and each habit adds commands for them.
type operator struct {
	*rand.Rand
	script  []string
	members []*node
	keys    int // number of keys written so far
	names   int // number of names, ports and IDs used so far
}

// node is a member with the settings that the operator uses for it.
type node struct {
	id, port int // port is the port for peers; clients use the next port
	dir      string
	flags    string // additional flags, which stay in the service file
}

// operation is a task of operators, with the commands that they type for it.
type operation struct {
	name string
	do   func(*operator)
}

// setups are ways to start a cluster.
var setups = []operation{
	{"start all members in any order", func(o *operator) {
		o.start(o.shuffled()...)
		o.wait()
	}},
	{"start one member long before the others", func(o *operator) {
		order := o.shuffled()
		o.start(order[0])
		o.addCommand("sleep 60")
		o.start(order[1:]...)
		o.wait()
	}},
	{"grow the cluster from one member", func(o *operator) {
		all := o.shuffled()
		o.members = all[:1]
		o.start(all[0])
		o.wait()
		for i, m := range all[1:] {
			o.write(o.members...)
			o.members = all[:i+2]
			o.join(m, all[o.IntN(i+1)])
		}
	}},
	{"try a node alone, in a directory of its own", func(o *operator) {
		m := o.randomMember()
		o.addCommand("raftexample --port %d --data-dir trial & trial=$!", m.port+1)
		o.wait()
		o.write(m)
		o.addCommand("kill $trial; wait $trial")
		o.start(o.shuffled()...)
		o.wait()
	}},
}

// operations are tasks that the program supports without any advice. In the end, all members are running.
var operations = []operation{
	{"do a rolling restart", func(o *operator) {
		for _, m := range o.shuffled() {
			o.stop(m)
			o.start(m)
			o.wait()
		}
	}},
	{"stop all members, and start them in another order", func(o *operator) {
		o.stop(o.shuffled()...)
		o.start(o.shuffled()...)
		o.wait()
	}},
	{"write while a member is down", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.write(o.others(m)...)
		o.start(m)
		o.wait()
	}},
	{"forget --id", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("raftexample --cluster %s --port %d & n%d=$!", o.list(), m.port+1, m.id)
		o.start(m)
		o.wait()
	}},
	{"start a member twice", func(o *operator) {
		m := o.randomMember()
		o.addCommand("%s", strings.Replace(o.command(m), fmt.Sprintf("& n%d=", m.id), "& again=", 1))
		o.addCommand("kill $again; wait $again")
	}},
	{"start a member with the directory of another member", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		wrong := *m
		wrong.dir = o.others(m)[0].dir
		o.start(&wrong)
		o.start(m)
		o.wait()
	}},
	{"move a stopped member's directory to a bigger disk", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.names++
		dir := fmt.Sprint("disk-", o.names)
		o.addCommand("mv %s %s", m.dir, dir)
		m.dir = dir
		o.start(m)
		o.wait()
	}},
	{"delete the directory of a member", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("rm -r %s", m.dir)
		o.replace(m)
	}},
	{"write while a disk is full", func(o *operator) {
		m := o.randomMember()
		o.addCommand("fill %s", m.dir)
		o.write(o.shuffled()...)
		o.addCommand("empty %s", m.dir)
	}},
	{"restart a member while its disk is full", func(o *operator) {
		m := o.randomMember()
		o.addCommand("fill %s", m.dir)
		o.stop(m)
		o.start(m)
		o.wait()
		o.write(o.others(m)...)
		o.addCommand("empty %s", m.dir)
		o.stop(m)
		o.start(m)
		o.wait()
	}},
	{"replace a member", func(o *operator) {
		m := o.randomMember()
		o.replace(m)
	}},
	{"move a member to another address", func(o *operator) {
		m := o.randomMember()
		m.port = o.newPort()
		o.addCommand("curl %s/-/members/%d -XPUT -d %s", o.client(o.others(m)[0]), m.id, m.url())
		o.stop(m)
		o.start(m)
		o.wait()
	}},
	{"leave a flag in the service file", func(o *operator) {
		m := o.randomMember()
		m.flags = []string{" --join", " --new-addresses"}[o.IntN(2)]
		o.stop(m)
		o.start(m)
		o.wait()
	}},
	{"try out a copy while the cluster is running", func(o *operator) {
		o.stop(o.members...)
		trial := &operator{Rand: o.Rand, names: o.names}
		for _, m := range o.members {
			o.names++
			copied := &node{id: m.id, port: o.newPort(), dir: fmt.Sprint("trial-", o.names), flags: " --new-addresses"}
			o.addCommand("cp -r %s %s", m.dir, copied.dir)
			trial.members = append(trial.members, copied)
		}
		o.start(o.members...)
		trial.names = o.names
		for _, m := range trial.members {
			trial.addCommand("%s", strings.Replace(trial.command(m), "& n", "& trial", 1))
		}
		o.script = append(o.script, trial.script...)
		o.wait()
		o.addCommand("curl %s/trial -XPUT -d 1", o.client(trial.members[0]))
		for _, m := range trial.members {
			o.addCommand("kill $trial%d; wait $trial%d", m.id, m.id)
		}
	}},
}

// finalOperations are tasks after which a member may stop with advice. The simulator follows this advice at the end.
var finalOperations = []operation{
	{"do nothing more", func(*operator) {}},
	{"start a member with an empty disk", func(o *operator) {
		m := o.randomMember()
		o.stop(m)
		o.addCommand("rm -r %s", m.dir)
		o.start(m)
	}},
	{"start a new member without --join", func(o *operator) {
		m := &node{id: 50, port: o.newPort(), dir: "raftexample-50"}
		o.members = append(o.members, m)
		o.start(m)
	}},
	{"start a new member before the cluster has added it", func(o *operator) {
		m := &node{id: 50, port: o.newPort(), dir: "raftexample-50", flags: " --join"}
		o.members = append(o.members, m)
		o.start(m)
	}},
	{"swap two directories", func(o *operator) {
		a := o.randomMember()
		b := o.others(a)[0]
		o.stop(a, b)
		o.addCommand("mv %s swapped", a.dir)
		o.addCommand("mv %s %s", b.dir, a.dir)
		o.addCommand("mv swapped %s", b.dir)
		o.start(a, b)
	}},
	{"move all members, and forget --new-addresses", func(o *operator) {
		o.stop(o.members...)
		for _, m := range o.members {
			m.port = o.newPort()
		}
		o.start(o.members...)
	}},
	{"lose the majority, and start a new cluster from the remaining member", func(o *operator) {
		m := o.randomMember()
		o.stop(o.members...)
		for _, lost := range o.others(m) {
			o.addCommand("rm -r %s", lost.dir)
		}
		o.members = []*node{m}
		m.flags = " --force-new-cluster"
		o.start(m)
		o.wait()
		o.write(m)
		o.stop(m)
		o.start(m)
		o.wait()
	}},
}

func (o *operator) addCommand(format string, args ...any) {
	o.script = append(o.script, fmt.Sprintf(format, args...))
}

func (o *operator) randomMember() *node { return o.members[o.IntN(len(o.members))] }

func (o *operator) shuffled() []*node {
	list := slices.Clone(o.members)
	o.Shuffle(len(list), func(i, k int) { list[i], list[k] = list[k], list[i] })
	return list
}

func (o *operator) others(than *node) []*node {
	return slices.DeleteFunc(o.shuffled(), func(m *node) bool { return m == than })
}

func (m *node) url() string { return fmt.Sprintf("http://127.0.0.1:%d", m.port) }

func (o *operator) client(m *node) string { return fmt.Sprintf("http://127.0.0.1:%d", m.port+1) }

// list returns the value of --cluster.
func (o *operator) list() string {
	var list []string
	for _, m := range o.members {
		list = append(list, fmt.Sprintf("%d=%s", m.id, m.url()))
	}
	return strings.Join(list, ",")
}

func (o *operator) newPort() int {
	o.names++
	return 20000 + 10*o.names
}

func (o *operator) command(m *node) string {
	return fmt.Sprintf("raftexample --id %d --cluster %s --port %d --data-dir %s%s & n%d=$!", m.id, o.list(), m.port+1, m.dir, m.flags, m.id)
}

func (o *operator) start(members ...*node) {
	for _, m := range members {
		o.addCommand("%s", o.command(m))
	}
}

// startAlone starts a member with only its own URL in --cluster.
func (o *operator) startAlone(m node) {
	o.addCommand("%s", (&operator{members: []*node{&m}}).command(&m))
}

func (o *operator) stop(members ...*node) {
	for _, m := range members {
		o.addCommand("kill %s$n%d; wait $n%d", []string{"", "-9 "}[o.IntN(2)], m.id, m.id)
	}
}

func (o *operator) wait() { o.addCommand("sleep 4") }

func (o *operator) write(through ...*node) {
	for _, m := range through {
		o.keys++
		o.addCommand("curl %s/k%d -XPUT -d %d", o.client(m), o.keys, o.keys)
	}
}

// replace removes a member, and adds a new member with another ID.
func (o *operator) replace(m *node) {
	other := o.others(m)[0]
	o.addCommand("curl %s/-/members/%d -XDELETE", o.client(other), m.id)
	o.stop(m)
	o.names++
	*m = node{id: 100 + o.names, port: o.newPort(), dir: fmt.Sprint("new-", o.names)}
	o.join(m, other)
}

// join adds a member through another one, starts it, and promotes it.
func (o *operator) join(m, other *node) {
	m.flags = " --join"
	o.addCommand("curl '%s/-/members/%d?learner' -XPOST -d %s", o.client(other), m.id, m.url())
	o.start(m)
	o.wait()
	o.addCommand("curl %s/-/members/%d -XPOST", o.client(other), m.id)
	o.wait()
}

// newOperator returns an operator with an empty script, for a cluster that has not started yet.
func newOperator(seed uint64, members int) *operator {
	o := &operator{Rand: rand.New(rand.NewPCG(seed, 0))}
	for id := 1; id <= members; id++ {
		o.members = append(o.members, &node{id: id, port: o.newPort(), dir: fmt.Sprint("raftexample-", id)})
	}
	return o
}

// randomScript returns a random script for a cluster of three members.
func randomScript(seed uint64) []string {
	o := newOperator(seed, 3)
	do := func(h operation) {
		o.addCommand("# %s", h.name)
		h.do(o)
	}
	oneOf := func(list []operation) operation { return list[o.IntN(len(list))] }
	last, begins := oneOf(finalOperations), false
	if o.IntN(2) == 0 {
		m := mistakes[o.IntN(len(mistakes))]
		last, begins = operation{m.name, m.do}, m.begins
	}
	if !begins {
		do(oneOf(setups))
		for range 4 {
			o.write(o.members...)
			do(oneOf(operations))
		}
		o.write(o.members...)
	}
	do(last)
	return o.script
}

// followAdvice runs the commands that the last messages of stopped members advise, until no more members stop.
func (s *shell) followAdvice() {
	for range 6 {
		time.Sleep(5 * time.Second)
		for _, p := range s.stopped() {
			commands := s.advice(p)
			if commands == nil {
				return
			}
			s.commands = append(s.commands, "# "+p.err.Error())
			for _, line := range commands {
				s.run(line)
			}
		}
	}
}

// advice returns the commands that a person would type after reading the section of docs/recovery.md that a member's last
// message names.
func (s *shell) advice(p *process) (commands []string) {
	if p.o == nil {
		return nil // the command line had a mistake, which the script itself corrects
	}
	id := strconv.FormatUint(p.o.ID, 10)
	var others []*process // the running members of the same cluster
	for _, q := range s.clusterOf(p, s.running()) {
		if q.o.ID != p.o.ID {
			others = append(others, q)
		}
	}
	client := "http://NODE:PORT"
	if len(others) > 0 {
		client = "http://" + others[0].o.Address()
	}
	add := func(id string) string {
		return "curl '" + client + "/-/members/" + id + "?learner' -XPOST -d " + p.o.URL()
	}
	promote := func(id string) string { return "curl " + client + "/-/members/" + id + " -XPOST" }

	without := func(flag string) []string {
		return slices.DeleteFunc(slices.Clone(p.args), func(arg string) bool { return arg == flag })
	}
	replace := func() []string {
		next := s.newID()
		list := next + "=" + p.o.URL()
		for _, q := range others {
			list += fmt.Sprintf(",%d=%s", q.o.ID, q.o.URL())
		}
		args := replaceFlag(replaceFlag(replaceFlag(p.args, "--id", next), "--cluster", list), "--data-dir", "raftexample-"+next)
		return []string{
			"curl " + client + "/-/members/" + id + " -XDELETE", "sleep 2", add(next),
			p.command(append(args, "--join")...), "sleep 5", promote(next),
		}
	}
	forceNew := func(left *process) []string {
		for _, q := range s.clusterOf(p, s.latest()) {
			if q != p {
				commands = append(commands, "kill $"+q.name+"; wait $"+q.name)
			}
		}
		args := replaceFlag(left.args, "--cluster", fmt.Sprintf("%d=%s", left.o.ID, left.o.URL()))
		return append(commands, left.command(append(args, "--force-new-cluster")...), "sleep 5")
	}

	switch problem, _ := errors.AsType[member.Problem](p.err); problem {
	case member.ErrWrongDirectory:
		return []string{p.command(replaceFlag(p.args, "--data-dir", cmp.Or(s.ownDirectory(p), p.o.DataDir+"-new"))...)}
	case member.ErrDataLost, member.ErrStaleCopy:
		switch {
		case problem == member.ErrStaleCopy && s.runsElsewhere(p) != nil:
			return []string{"kill $" + p.name + "; wait $" + p.name} // which leaves it stopped
		case len(others) > 0 && !s.hasLeader(others):
			return forceNew(s.newest(others))
		}
		return replace()
	case member.ErrDuplicate:
		if q := s.runsElsewhere(p); q != nil {
			commands = []string{"kill $" + q.name + "; wait $" + q.name, "rm -r " + p.o.DataDir, "cp -r " + q.o.DataDir + " " + p.o.DataDir}
		}
		return append(commands, "curl "+client+"/-/members/"+id+" -XPUT -d "+p.o.URL(), p.command(p.args...))
	case member.ErrTwoClusters:
		if !s.hasLeader(others) {
			return forceNew(p)
		}
		return []string{"mv " + p.o.DataDir + " " + p.o.DataDir + "-away", p.command(p.args...)}
	case member.ErrOtherAddresses:
		if !s.hasMoved(p) {
			return []string{p.command(replaceFlag(p.args, "--data-dir", p.o.DataDir+"-new")...)}
		}
		for _, q := range s.latest() {
			if q == p || !q.o.NewAddresses && slices.Contains(s.clusterOf(p, s.latest()), q) {
				if !q.hasEnded() {
					commands = append(commands, "kill $"+q.name+"; wait $"+q.name)
				}
				commands = append(commands, q.command(append(slices.Clone(q.args), "--new-addresses")...))
			}
		}
		return commands
	case member.ErrMissedMove:
		if len(others) > 0 {
			list := others[0].args[slices.Index(others[0].args, "--cluster")+1]
			return []string{p.command(append(replaceFlag(p.args, "--cluster", list), "--new-addresses")...)}
		}
	case member.ErrNotJoined:
		return []string{add(id), p.command(append(without("--join"), "--join")...), "sleep 5", promote(id)}
	case member.ErrNoResponse:
		if disk := "unmounted-" + id; s.machine.Dir(disk) != nil {
			return []string{"rm -r " + p.o.DataDir, "mv " + disk + " " + p.o.DataDir, p.command(p.args...)}
		}
		if len(s.writes) == 0 {
			return []string{p.command(without("--join")...)}
		}
		return []string{p.command(p.args...)}
	case member.ErrForceNewRejected:
		return []string{p.command(without("--force-new-cluster")...)}
	}
	return nil
}

// ownDirectory returns the path of another directory that a member has used before, or "".
func (s *shell) ownDirectory(p *process) string {
	for _, q := range slices.Backward(s.processes) {
		if q.o == nil || q.o.ID != p.o.ID || q.dir == nil || q.dir == p.dir {
			continue
		}
		for _, path := range slices.Sorted(maps.Keys(s.used)) {
			if s.machine.Dir(path) == q.dir {
				return path
			}
		}
	}
	return ""
}

// newest returns the node with the newest log.
func (s *shell) newest(nodes []*process) *process {
	log := map[*process][]uint64{}
	for _, p := range nodes {
		status, answer := s.request("GET", "http://"+p.o.Address()+"/-/status", "")
		if status == 0 {
			continue // it has just stopped
		}
		var st member.Status
		if err := json.Unmarshal([]byte(answer), &st); err != nil {
			s.t.Errorf("%s returns %s as its status: %v", p.name, answer, err)
		}
		log[p] = []uint64{st.LastTerm, st.LastIndex}
	}
	return slices.MaxFunc(nodes, func(p, q *process) int { return slices.Compare(log[p], log[q]) })
}

// runsElsewhere returns another process that runs as the same member, or nil.
func (s *shell) runsElsewhere(p *process) *process {
	for _, q := range s.clusterOf(p, s.running()) {
		if q != p && q.o.ID == p.o.ID {
			return q
		}
	}
	return nil
}

// hasLeader reports whether one of these nodes has a leader. Without a leader, no member can be removed.
func (s *shell) hasLeader(nodes []*process) bool {
	return slices.ContainsFunc(nodes, func(p *process) bool {
		status, _ := s.request("GET", "http://"+p.o.Address()+"/-/leader", "")
		return status == 200
	})
}

// hasMoved reports whether the operator has changed the URL of a member.
func (s *shell) hasMoved(p *process) bool {
	return slices.ContainsFunc(s.processes, func(q *process) bool {
		return q.o != nil && q.o.ID == p.o.ID && q.o.DataDir == p.o.DataDir && q.o.URL() != p.o.URL()
	})
}

// newID returns an ID that no member has had.
func (s *shell) newID() string {
	id := uint64(0)
	for _, p := range s.processes {
		if p.o != nil {
			id = max(id, p.o.ID)
		}
	}
	return strconv.FormatUint(id+1, 10)
}

// command returns the command that starts a node with other flags.
func (p *process) command(args ...string) string {
	return "raftexample " + strings.Join(args, " ") + " & " + p.name + "=$!"
}

// replaceFlag returns args with another value for a flag.
func replaceFlag(args []string, name, value string) []string {
	args = slices.Clone(args)
	if i := slices.Index(args, name); i >= 0 {
		args[i+1] = value
		return args
	}
	return append(args, name, value)
}
