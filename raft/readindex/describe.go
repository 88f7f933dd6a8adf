package readindex

import (
	"fmt"

	"example.com/raftexample/raft"
	pb "example.com/raftexample/raft/raftpb"
)

// DescribeMessage does the same as [raft.DescribeMessage], but describes the messages of a read by their meaning. Their fields would
// mislead, because this package uses them for other purposes.
func DescribeMessage(m pb.Message, f raft.EntryFormatter) string {
	c, isCheck := decodeCheck(m)
	switch {
	case m.Type == pb.MsgReadIndexResp:
		return fmt.Sprintf("%x->%x %v Term:%d (the read may proceed once entry %d is applied)", m.From, m.To, m.Type, m.Term, m.Index)
	case m.Type != pb.MsgReadIndex:
		return raft.DescribeMessage(m, f)
	case !isCheck:
		return fmt.Sprintf("%x->%x %v (asks for the commit index, on behalf of a read)", m.From, m.To, m.Type)
	}
	leader, voter := c.leader, c.voter
	from, meaning := voter, fmt.Sprintf("confirms that %x follows %x", voter, leader)
	if m.To == voter {
		from, meaning = leader, fmt.Sprintf("asks whether %x still follows %x", voter, leader)
	} else if m.To != leader {
		meaning = fmt.Sprintf("does not confirm %x, because %x follows %x", leader, voter, m.To)
	}
	return fmt.Sprintf("%x->%x %v Term:%d Round:%d (%s)", from, m.To, m.Type, c.term, c.round, meaning)
}
