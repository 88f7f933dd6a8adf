// The room that the members have for data. Package quota has the rules.

package ops

import (
	"slices"

	"example.com/raftexample/internal/member"
	"example.com/raftexample/internal/quota"
)

// Growth returns how many bytes the data uses, and how many a command would add. It is nil for a command that needs no room.
type Growth func() (bytes, more int64)

// CheckRoom returns an error if the members lack the memory or the disk space for a command.
func (p *Ops) CheckRoom(growth Growth) error {
	if growth == nil {
		return nil
	}
	return p.Quota.Check(growth())
}

// updateQuota records how much memory and disk space each member has for data, according to the status of those peers that
// have responded. A leader that has no room then transfers its leadership.
func (p *Ops) updateQuota(peers []*member.Status) {
	var members []quota.Member
	own := p.cluster.Status()
	all := slices.Concat([]*member.Status{&own}, peers)
	for _, m := range p.cluster.List() {
		report := quota.Member{ID: m.ID, IsLearner: m.Learner, IsDown: true}
		if i := slices.IndexFunc(all, func(st *member.Status) bool { return st.ID == m.ID && st.Cluster == own.Cluster }); i >= 0 {
			disk := all[i].Disk
			report.IsDown, report.MemoryStatus = false, all[i].Memory
			report.DiskIsFull, report.DiskHangs, report.SnapshotFails = disk.Full, disk.Hangs, disk.SnapshotFails
		}
		members = append(members, report)
	}
	p.Quota.Update(members)
	if own.Leader == own.ID {
		p.transferIfOutOfRoom(members)
	}
}

// transferIfOutOfRoom transfers leadership if this leader lacks room, while another voter still has room.
// See quota.Member.LacksRoom.
func (p *Ops) transferIfOutOfRoom(members []quota.Member) {
	if !slices.ContainsFunc(members, func(m quota.Member) bool { return m.ID == p.self.ID && m.LacksRoom() }) {
		return
	}
	for _, m := range members {
		if !m.IsLearner && !m.IsDown && !m.LacksRoom() && !m.DiskHangs && p.cluster.TransferTo(p.ctx, m.ID) == nil {
			cause := "this node is short of memory, and its snapshots fail"
			if p.storage.IsFull() {
				cause = "this node's disk is almost full: free some space"
			}
			p.self.Logger.Warn("transferred leadership because "+cause, "node", p.self.ID, "leader", m.ID)
			return
		}
	}
}
