package protocol

import (
	"math"
)

// An Extension holds the second part of a report. It is encoded as one byte string, whose unknown end is ignored, so
// later versions can append fields without a new kind of message.
type Extension struct {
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

	Version   string // of the sender's module, for operators
	HasBackup bool   // the node is configured to bootstrap its cluster from a backup
	Restoring bool   // it is loading that backup, or waits for a majority to store it
	Empty     bool   // it has no directory, has never been ready, and would lose nothing by a restart
	Younger   uint64 // with AutoRecover, the ID of a younger cluster among its seeds, or 0
}

// A CopyExtension holds the fields of a Copy that are encoded in the Extension.
type CopyExtension struct {
	Corruption string // the reason why the member no longer takes part in Raft, or empty
	Routed     bool   // the node reaches a leader of the shard
	Sent       uint64 // on a leader, the bytes of snapshots that it has sent, not counting repetitions

	Probation bool   // on a leader, Incoming has caught up, and gets its vote when its probation ends
	Level     uint64 // the feature level of the copy

	Diverged      bool     // the copy is quarantined, and is retained until an operator recovers the shard
	ChecksumStart uint64   // see History.Start; 0 if the checksum is unknown
	Checksum      Checksum // may lag behind Applied
}

func (r *Report) walkExtension(c *codec) {
	c.section(func(c *codec) {
		reserved := true
		for _, p := range [...]*bool{&reserved, &r.NonVoter, &r.AutoRecover, &r.Young, &r.Added, &r.WasReady, &r.Unreliable} {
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

		// The revision counts the groups of fields that follow.
		revision := 1
		bounded(c, &revision, 1, math.MaxInt32)
		r.walkRevision1(c)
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
