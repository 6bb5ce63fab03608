package protocol

import (
	"math"
	"slices"
)

// An Extension holds the fields that protocol version 2 adds to a report. It is encoded as one byte string, whose
// unknown end is ignored, so later versions can append fields without a new kind of message.
type Extension struct {
	Extended    bool // false in a report of version 1, whose other fields here are zero
	NonVoter    bool
	AutoRecover bool
	Young       bool     // the node joined after the bootstrap, and has started only recently
	Added       bool     // it is young, and has started without data
	WasReady    bool     // it has been ready since it started
	Unreliable  bool     // it has stalled as a leader, so balancing gives it no leadership
	Stall       string   // the reason why it has recently given up leadership, or empty
	Level       uint64   // the highest feature level of its copies
	Published   uint64   // the sequence number of its last published message
	Departing   []NodeID // the reachable nodes that it knows to be closing or leaving

	// Revision counts the groups of fields that were appended later. Those that the sender lacks are zero.
	Revision int

	// These need revision 1.
	Version   string // of the sender's module, for operators
	HasBackup bool   // the node is configured to bootstrap its cluster from a backup
	Restoring bool   // it is loading that backup, or waits for a majority to store it
	Empty     bool   // it has no directory, has never been ready, and would lose nothing by a restart
	Younger   uint64 // with AutoRecover, the ID of a younger cluster among its seeds, or 0
}

// Revision is the newest revision of an Extension.
const Revision = 1

// A CopyExtension holds the fields that protocol version 2 adds to a Copy.
type CopyExtension struct {
	Corruption string // the reason why the member no longer takes part in Raft, or empty
	Routed     bool   // the node reaches a leader of the shard
	Sent       uint64 // on a leader, the bytes of snapshots that it has sent, not counting repetitions

	// These need revision 1.
	Probation bool   // on a leader, Incoming has caught up, and gets its vote when its probation ends
	Level     uint64 // the feature level of the copy

	Diverged      bool     // the copy is quarantined, and is retained until an operator recovers the shard
	ChecksumStart uint64   // see History.Start; 0 if the checksum is unknown
	Checksum      Checksum // may lag behind Applied
}

func (r *Report) walkExtension(c *codec) {
	c.section(func(c *codec) {
		for _, p := range [...]*bool{&r.Extended, &r.NonVoter, &r.AutoRecover, &r.Young, &r.Added, &r.WasReady, &r.Unreliable} {
			c.flag(p)
		}
		c.text(&r.Stall)
		bounded(c, &r.Level, 0, math.MaxInt32)
		c.numbers(&r.Published)
		list(c, &r.Departing, MaxNodes, func(id *NodeID) { bounded(c, id, 1, MaxNodeID) })
		for i := range r.Copies {
			p := &r.Copies[i]
			c.text(&p.Corruption)
			c.flag(&p.Routed)
			c.numbers(&p.Sent)
		}

		// Revision 0 ends here, without a number.
		if r.Revision > 0 || (c.decoding && len(c.buf) > 0) {
			bounded(c, &r.Revision, 1, math.MaxInt32)
			r.walkRevision1(c)
		}
	})
}

func (r *Report) walkRevision1(c *codec) {
	c.text(&r.Version)
	c.flag(&r.HasBackup)
	c.flag(&r.Restoring)
	c.flag(&r.Empty)
	c.numbers(&r.Younger)
	for i := range r.Copies {
		p := &r.Copies[i]
		c.flag(&p.Probation)
		bounded(c, &p.Level, 0, math.MaxInt32)
		c.flag(&p.Diverged)
		c.numbers(&p.ChecksumStart)
		p.Checksum.walk(c)
	}
}

// Version1 returns the report that makes a node of protocol version 1 treat the sender as nearly as possible as r asks.
func (r *Report) Version1() *Report {
	old := *r
	if r.NonVoter && r.State == Up {
		// In this state, the node is given no votes.
		old.State = Closing
		old.Joining = false
	}
	if i := slices.IndexFunc(r.Copies, func(c Copy) bool { return c.Corruption != "" }); i >= 0 && r.Fault == "" {
		old.Fault = r.Copies[i].Corruption
	}
	return &old
}
