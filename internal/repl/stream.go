package repl

import (
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/redisver"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl/propagate"
)

// Control commands of the stream, which change no data.
const (
	ping   = "*1\r\n$4\r\nPING\r\n"
	getAck = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"
)

// Reasons for making replicas reconnect.
var (
	errVersionChanged = asynclog.Errorf("full sync required: repl-replica-version, repl-replica-modules or repl-leave-out-newer has changed")
	errReplaced       = asynclog.Errorf("full sync required: the store's data was replaced")
	errTooDeep        = asynclog.Errorf("full sync required: a JSON document is nested more deeply than Redis accepts")
	errRenamed        = asynclog.Errorf("replica must reconnect: the replication ID or the primary has changed")
)

// errModules is the reason for disconnecting or refusing a replica that could silently skip commands.
var errModules = asynclog.Errorf("Can't SYNC: the data has JSON documents or Bloom filters, which the replica may lack " +
	"(upgrade a Reside replica; set repl-replica-modules yes if all Redis replicas have both modules)")

// A mark maps a stream offset to a position: a replica that has reached offset has all records up to position.
type mark struct{ offset, position int64 }

// A barrier marks that the stream before offset contains commands that replicas older than version do not support.
type barrier struct {
	version redisver.Version
	offset  int64
}

// startStream starts the replication stream at offset, with the given IDs and an empty backlog. tx must lock the
// whole store, and n.mu must not be held.
func (n *Node) startStream(tx *engine.Tx, ids replIDs, offset int64, db int) {
	// SetPropagating takes the journal's lock, and a commit takes n.mu while it holds that lock. Calling it under n.mu
	// would invert that order.
	tx.SetPropagating(true)

	n.mu.Lock()
	defer n.mu.Unlock()
	ids.Idle = false
	n.on = true
	n.ids = ids
	n.db = db

	// Records carry only the offset unless renamed is set, and recovery would pair it with the previous ID.
	n.renamed = true

	n.log = backlog{first: offset, end: offset}
	n.last = mark{offset, tx.Position()}
	n.barriers = nil
	n.moduleBarrier = 0
	n.depthBarrier = 0
	n.writer.ResetDB()
	n.eng.SetKeyFilter(ids.Part.filter())
	n.scheduleTick()
}

// stopStream stops the replication stream and frees the backlog. tx must lock the whole store, and n.mu must not be
// held.
func (n *Node) stopStream(tx *engine.Tx) {
	// This precedes n.mu for the same reason as in startStream.
	tx.SetPropagating(false)

	n.mu.Lock()
	defer n.mu.Unlock()
	n.on = false
	n.ids.Part = Part{}
	n.ids.Idle = true
	n.ids.Source = ""
	n.upstream = nil

	// From now on writes do not advance the offset, so a replica that resumed from it would miss them.
	n.resetHistory(nil)
	n.eng.SetKeyFilter(nil)
}

// ownsStream reports whether the store is a primary with an active replication stream. n.mu must be held.
func (n *Node) ownsStream() bool { return n.on && !n.eng.Replica() }

// resetHistory disconnects the attached replicas, empties the backlog and generates a new replication ID, so that
// every replica needs a full sync. n.mu must be held.
func (n *Node) resetHistory(why error) {
	// Replicas that still wait for their snapshot have no offset yet, and can stay.
	n.dropWhere(why, (*Replica).attached)

	// Strayed must be set before branch, which otherwise lets replicas resume from the old ID.
	n.ids.Strayed = true
	n.ids.branch(n.log.end)
	n.log = backlog{first: n.log.end, end: n.log.end}
	n.markIDsChanged()
}

// Record implements engine.Propagator. On a primary it adds rec to the replication stream as Redis commands. On a
// replica it instead adds the primary's original commands that produced rec. replayed is true if rec came from such
// commands. wrote is false if rec only removes expired or evicted data.
func (n *Node) Record(rec engine.Record, replayed, wrote bool) {
	n.mu.Lock()
	switch l := n.link; {
	case !n.eng.Replica():
		switch commands, gaps, err := n.encode(&rec); {
		case err != nil:
			// The transaction cannot be undone, and the replicas would diverge without it. Only a full sync can bring
			// them the change.
			n.resetHistory(err)
		case rec.Large():
			n.addLarge(commands, gaps)
		default:
			n.add(commands)
		}
	case l != nil && replayed && l.applying != nil:
		// The primary's own bytes are forwarded, so that offsets agree on all nodes. encode comes first, because it
		// places the barriers at the offset before these commands.
		if !n.writer.Portable(rec.Effects) {
			_, _, _ = n.encode(&rec) // only to update the version barriers
		}
		l.forward()
	case l == nil || !n.config.Writable:
		// The data has changed outside the primary's stream, so the offset no longer describes it.
		n.markDiverged()
		wrote = false
	default: // a writable replica's own write is not in the stream
		wrote = false
	}

	// Both marks need the offset after the commands. With the one before them, the guard would not miss this write,
	// and WAIT would count a replica that lacks it.
	if wrote {
		n.markWrite()
	}
	n.last = mark{n.log.end, rec.Seq}
	n.mu.Unlock()
}

// markWrite records the current offset as the end of the last write, for the data-loss guard. n.mu must be held.
func (n *Node) markWrite() { n.ids.Wrote = Write{n.ids.ID, n.log.end} }

// markDiverged records that the replica's data no longer matches its primary's stream, and disconnects its own
// replicas. n.mu must be held.
func (n *Node) markDiverged() {
	// The flag is persisted, because the replica would otherwise resume with the wrong data after a restart.
	n.ids.Strayed = true
	n.markIDsChanged()
	n.dropAll(ErrDiverged)
}

// encode translates rec into Redis commands, as translate does. If the commands of the configured Redis version cannot
// express its effects, encode uses those of a newer version, and disconnects the replicas that are too old for them.
// n.mu must be held.
func (n *Node) encode(rec *engine.Record) ([]byte, []propagate.Gap, error) {
	n.writer.Version = n.config.Version

	// A replica forwards its primary's bytes and cannot omit anything, so it needs the barriers for all commands.
	n.writer.LeaveOut = n.config.LeaveOut && n.link == nil
	commands, gaps, err := n.translate(rec)
	if err != nil {
		commands, gaps, err = n.encodeNewer(rec, err)
	}

	// The caller has not added the commands yet. The barrier lies one byte into them, so that it also stops a replica
	// that is exactly at their start.
	if n.writer.Modules {
		n.moduleBarrier = n.log.end + 1
		n.dropWhere(errModules, func(p *Replica) bool { return p.attached() && !p.hasModules() })
	}
	if n.writer.TooDeep {
		n.depthBarrier = n.log.end + 1
		n.dropWhere(errTooDeep, func(p *Replica) bool { return p.attached() && p.Name == "" })
	}
	return commands, gaps, err
}

// translate returns the commands for rec. Those of a large record are in a new buffer and may have gaps. Others are
// valid until the next call.
func (n *Node) translate(rec *engine.Record) ([]byte, []propagate.Gap, error) {
	if rec.Large() {
		return n.writer.AppendShared(nil, rec.Effects)
	}
	commands, err := n.writer.Append(n.scratch[:0], rec.Effects)
	n.retainScratch(commands)
	return commands, nil, err
}

// retainScratch saves the buffer of commands for reuse, unless it is too large.
func (n *Node) retainScratch(commands []byte) {
	if cap(commands) > cap(n.scratch) && cap(commands) <= sendBytes {
		n.scratch = commands
	}
}

func (n *Node) encodeNewer(rec *engine.Record, why error) ([]byte, []propagate.Gap, error) {
	// The oldest version is tried first, so that as few replicas as possible are dropped.
	for _, v := range []redisver.Version{propagate.Redis70, propagate.Redis74} {
		if v <= n.config.Version {
			continue
		}
		n.writer.Version = v
		if commands, gaps, err := n.translate(rec); err == nil {
			// The new barrier stops every replica that an earlier one of the same or an older version would stop.
			n.barriers = slices.DeleteFunc(n.barriers, func(b barrier) bool { return b.version <= v })
			n.barriers = append(n.barriers, barrier{v, n.log.end + 1})
			n.dropWhere(why, func(p *Replica) bool { return p.attached() && p.version() < v })
			return commands, gaps, nil
		}
	}
	return nil, nil, why
}

// Publish implements engine.Propagator. It adds m to the stream as PUBLISH or SPUBLISH.
func (n *Node) Publish(m pubsub.Message) {
	name := []byte("SPUBLISH")
	if m.Kind != pubsub.Shard {
		name = name[1:]
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	commands := propagate.AppendCommand(n.scratch[:0], name, m.Channel, m.Payload)
	n.retainScratch(commands)
	n.addControl(commands)
}

// addControl adds a command that changes no data, such as PING, to the stream. It does nothing unless the store is
// a primary with an active stream. n.mu must be held.
func (n *Node) addControl(command []byte) {
	// On a replica, any byte of its own would make its offsets differ from the primary's.
	if n.ownsStream() && !n.behind && !n.closed {
		n.add(command)

		// No record carries this offset. If it were not persisted, the replicas would be ahead after a restart and
		// need a full sync.
		n.schedulePersist()
	}
}

// add appends b to the stream and wakes the idle replicas. It drops replicas that exceed the hard output limit.
// n.mu must be held.
func (n *Node) add(b []byte) { n.added(n.log.add(b)) }

// addLarge is like add for the commands of a large record. The backlog shares their memory, because all writers would
// wait for a copy. The oldest record in the backlog therefore stays in memory until all of it has been trimmed.
func (n *Node) addLarge(commands []byte, gaps []propagate.Gap) {
	from := 0
	for _, gap := range gaps {
		n.log.share(commands[from:gap.Offset])
		n.log.share(gap.Bytes)
		from = gap.Offset
	}
	n.log.share(commands[from:])
	n.added(true)
}

// added completes add. grown says whether the backlog may have a new block.
func (n *Node) added(grown bool) {
	// Memory grows only with a new block, so the limits are not checked for every command.
	if grown {
		n.dropWhere(errOutput, (*Replica).overHardLimit)
		n.trim()
	}
	for _, p := range n.replicas {
		if p.idle {
			p.wakeUp()
		}
	}
}

// trim drops the backlog data that exceeds the configured size and has been sent to all replicas. n.mu must be
// held.
func (n *Node) trim() {
	before := n.log.end - n.config.Backlog

	// A replica that is still receiving its snapshot counts too, because it needs the whole stream since then.
	for _, p := range n.replicas {
		if p.attached() {
			before = min(before, p.sent)
		}
	}
	n.log.trim(before)
}
