package repl

import (
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/internal/repl/propagate"
)

// Commands of the stream that change nothing.
const (
	ping   = "*1\r\n$4\r\nPING\r\n"
	getAck = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"
)

// Why replicas have to come again.
var (
	errVersionChanged = asynclog.Errorf("the stream is for another version of Redis now")
	errReplaced       = asynclog.Errorf("the content was replaced")
	errRenamed        = asynclog.Errorf("the stream has a new id or another source")
)

// mark says that who has the stream up to an offset has the records up to a position.
type mark struct{ offset, position int64 }

// barrier says that what stands before an offset is not for replicas older than a version.
type barrier struct {
	version propagate.Version
	offset  int64
}

// startStream begins a stream at an offset. The transaction holds the whole store; mu is not held.
func (n *Node) startStream(tx *engine.Tx, ids replIDs, offset int64, db int) {
	tx.SetRelaying(true)
	n.mu.Lock()
	defer n.mu.Unlock()
	ids.Idle = false
	n.on, n.ids, n.db, n.renamed = true, ids, db, true
	n.log, n.last, n.barriers = backlog{first: offset, end: offset}, mark{offset, tx.Position()}, nil
	n.writer.ResetDB()
	n.eng.SetKeyFilter(ids.Part.filter())
	n.scheduleTick()
}

// stopStream ends the stream. The transaction holds the whole store; mu is not held.
func (n *Node) stopStream(tx *engine.Tx) {
	tx.SetRelaying(false)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.on, n.ids.Part, n.ids.Idle, n.ids.Source, n.upstream = false, Part{}, true, "", nil
	n.resetHistory(nil)
	n.eng.SetKeyFilter(nil)
}

// ownsStream reports whether there is a stream, and it is the store's own. mu is held.
func (n *Node) ownsStream() bool { return n.on && !n.eng.Replica() }

// resetHistory begins a history into which no replica can go on. mu is held.
func (n *Node) resetHistory(why error) {
	n.dropWhere(why, (*Replica).attached)
	n.ids.Strayed = true
	n.ids.branch(n.log.end)
	n.log = backlog{first: n.log.end, end: n.log.end}
	n.markIDsChanged()
}

// Record is engine.Relay's.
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
		_, _ = n.encode(rec.Effects) // for the barriers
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

// Put is engine.Relay's.
func (n *Node) Put(seq int64, db int, key, value []byte) {
	n.mu.Lock()
	n.scratch = n.writer.AppendSet(n.scratch[:0], db, key, value)
	n.add(n.scratch)
	n.markWrite()
	n.last = mark{n.log.end, seq}
	n.mu.Unlock()
}

// markWrite records that the stream ends with a write. mu is held.
func (n *Node) markWrite() { n.ids.Wrote = Write{n.ids.ID, n.log.end} }

// markDiverged notes that a replica has something which its primary has not told it. mu is held.
func (n *Node) markDiverged() {
	n.ids.Strayed = true
	n.markIDsChanged()
	n.dropAll(ErrDiverged)
}

// encode puts effects into words, borrowed until the next call: into those of a newer Redis if it has to, which
// older replicas do not get. mu is held.
func (n *Node) encode(effects []byte) ([]byte, error) {
	n.writer.Version, n.writer.LeaveOut = n.config.Version, n.config.LeaveOut && n.link == nil
	commands, err := n.writer.Append(n.scratch[:0], effects)
	if err != nil {
		return n.encodeNewer(effects, err)
	}
	n.retainScratch(commands)
	return commands, nil
}

// retainScratch keeps memory for the next words, unless it is much.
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

// Publish is engine.Relay's.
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

// addControl adds a command that changes nothing, if the stream is the store's own. mu is held.
func (n *Node) addControl(command []byte) {
	if n.ownsStream() && !n.behind && !n.closed {
		n.add(command)
		n.schedulePersist()
	}
}

// add appends to the stream. mu is held.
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

// trim drops what neither the backlog nor a replica needs. mu is held.
func (n *Node) trim() {
	before := n.log.end - n.config.Backlog
	for _, p := range n.replicas {
		if p.attached() {
			before = min(before, p.sent)
		}
	}
	n.log.trim(before)
}
