package repl

import (
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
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
	errRenamed        = asynclog.Errorf("replica must reconnect: the replication ID or the primary has changed")
)

// errModules is the reason for disconnecting or refusing a replica that could silently skip commands.
var errModules = asynclog.Errorf("Can't SYNC: the data has JSON documents or Bloom filters, which the replica may lack " +
	"(upgrade a Reside replica; set repl-replica-modules yes if all Redis replicas have both modules)")

// A mark maps a stream offset to a position: a replica that has reached offset has all records up to position.
type mark struct{ offset, position int64 }

// A barrier marks that the stream before offset contains commands that replicas older than version do not support.
type barrier struct {
	version propagate.Version
	offset  int64
}

// startStream starts the replication stream at offset, with the given IDs and an empty backlog. tx must lock the
// whole store, and n.mu must not be held.
func (n *Node) startStream(tx *engine.Tx, ids replIDs, offset int64, db int) {
	tx.SetPropagating(true)
	n.mu.Lock()
	defer n.mu.Unlock()
	ids.Idle = false
	n.on = true
	n.ids = ids
	n.db = db
	n.renamed = true
	n.log = backlog{first: offset, end: offset}
	n.last = mark{offset, tx.Position()}
	n.barriers = nil
	n.moduleBarrier = 0
	n.writer.ResetDB()
	n.eng.SetKeyFilter(ids.Part.filter())
	n.scheduleTick()
}

// stopStream stops the replication stream and frees the backlog. tx must lock the whole store, and n.mu must not be
// held.
func (n *Node) stopStream(tx *engine.Tx) {
	tx.SetPropagating(false)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.on = false
	n.ids.Part = Part{}
	n.ids.Idle = true
	n.ids.Source = ""
	n.upstream = nil
	n.resetHistory(nil)
	n.eng.SetKeyFilter(nil)
}

// ownsStream reports whether the store is a primary with an active replication stream. n.mu must be held.
func (n *Node) ownsStream() bool { return n.on && !n.eng.Replica() }

// resetHistory disconnects the attached replicas, empties the backlog and generates a new replication ID, so that
// every replica needs a full sync. n.mu must be held.
func (n *Node) resetHistory(why error) {
	n.dropWhere(why, (*Replica).attached)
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
		if commands, err := n.encode(rec.Effects); err != nil {
			n.resetHistory(err)
		} else {
			n.add(commands)
		}
	case l != nil && replayed && l.applying != nil:
		_, _ = n.encode(rec.Effects) // only to update the version barriers
		l.forward()
	case l == nil || !n.config.Writable:
		n.markDiverged()
		wrote = false
	default: // a writable replica's own write is not in the stream
		wrote = false
	}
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
	n.ids.Strayed = true
	n.markIDsChanged()
	n.dropAll(ErrDiverged)
}

// encode translates effects into Redis commands, which are valid until the next call. If the commands of the
// configured Redis version cannot express the effects, encode uses those of a newer version, and disconnects the
// replicas that are too old for them. n.mu must be held.
func (n *Node) encode(effects []byte) ([]byte, error) {
	n.writer.Version = n.config.Version
	n.writer.LeaveOut = n.config.LeaveOut && n.link == nil
	commands, err := n.writer.Append(n.scratch[:0], effects)
	if err != nil {
		commands, err = n.encodeNewer(effects, err)
	}
	if n.writer.Modules {
		n.moduleBarrier = n.log.end + 1
		n.dropWhere(errModules, func(p *Replica) bool { return p.attached() && !p.hasModules() })
	}
	n.retainScratch(commands)
	return commands, err
}

// retainScratch saves the buffer of commands for reuse, unless it is too large.
func (n *Node) retainScratch(commands []byte) {
	if cap(commands) > cap(n.scratch) && cap(commands) <= sendBytes {
		n.scratch = commands
	}
}

func (n *Node) encodeNewer(effects []byte, why error) ([]byte, error) {
	for _, v := range []propagate.Version{propagate.Redis70, propagate.Redis74} {
		if v <= n.config.Version {
			continue
		}
		n.writer.Version = v
		if commands, err := n.writer.Append(n.scratch[:0], effects); err == nil {
			n.barriers = slices.DeleteFunc(n.barriers, func(b barrier) bool { return b.version <= v })
			n.barriers = append(n.barriers, barrier{v, n.log.end + 1})
			n.dropWhere(why, func(p *Replica) bool { return p.attached() && p.version() < v })
			return commands, nil
		}
	}
	return nil, why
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
	if n.ownsStream() && !n.behind && !n.closed {
		n.add(command)
		n.schedulePersist()
	}
}

// add appends b to the stream and wakes the idle replicas. It drops replicas that exceed the hard output limit.
// n.mu must be held.
func (n *Node) add(b []byte) {
	if n.log.add(b) {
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
	for _, p := range n.replicas {
		if p.attached() {
			before = min(before, p.sent)
		}
	}
	n.log.trim(before)
}
