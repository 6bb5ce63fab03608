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
func (r *Node) startStream(tx *engine.Tx, ids replIDs, offset int64, db int) {
	tx.SetRelaying(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	ids.Idle = false
	r.on, r.ids, r.db, r.renamed = true, ids, db, true
	r.log, r.last, r.barriers = backlog{first: offset, end: offset}, mark{offset, tx.Position()}, nil
	r.writer.ResetDB()
	r.eng.SetKeyFilter(ids.Part.filter())
	r.scheduleTick()
}

// stopStream ends the stream. The transaction holds the whole store; mu is not held.
func (r *Node) stopStream(tx *engine.Tx) {
	tx.SetRelaying(false)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.on, r.ids.Part, r.ids.Idle, r.ids.Source, r.upstream = false, Part{}, true, "", nil
	r.resetHistory(nil)
	r.eng.SetKeyFilter(nil)
}

// ownsStream reports whether there is a stream, and it is the store's own. mu is held.
func (r *Node) ownsStream() bool { return r.on && !r.eng.Replica() }

// resetHistory begins a history into which no replica can go on. mu is held.
func (r *Node) resetHistory(why error) {
	r.dropWhere(why, (*Replica).attached)
	r.ids.Strayed = true
	r.ids.branch(r.log.end)
	r.log = backlog{first: r.log.end, end: r.log.end}
	r.markIDsChanged()
}

// Record is engine.Relay's.
func (r *Node) Record(rec engine.Record, replayed, wrote bool) {
	r.mu.Lock()
	switch l := r.link; {
	case !r.eng.Replica():
		if commands, err := r.encode(rec.Effects); err != nil {
			r.resetHistory(err)
		} else {
			r.add(commands)
		}
	case l != nil && replayed && l.applying != nil:
		_, _ = r.encode(rec.Effects) // for the barriers
		l.forward()
	case l == nil || !r.config.Writable:
		r.markDiverged()
		wrote = false
	default: // a writable replica's own write is not in the stream
		wrote = false
	}
	if wrote {
		r.markWrite()
	}
	r.last = mark{r.log.end, rec.Seq}
	r.mu.Unlock()
}

// Put is engine.Relay's.
func (r *Node) Put(seq int64, db int, key, value []byte) {
	r.mu.Lock()
	r.scratch = r.writer.AppendSet(r.scratch[:0], db, key, value)
	r.add(r.scratch)
	r.markWrite()
	r.last = mark{r.log.end, seq}
	r.mu.Unlock()
}

// markWrite records that the stream ends with a write. mu is held.
func (r *Node) markWrite() { r.ids.Wrote = Write{r.ids.ID, r.log.end} }

// markDiverged notes that a replica has something which its primary has not told it. mu is held.
func (r *Node) markDiverged() {
	r.ids.Strayed = true
	r.markIDsChanged()
	r.dropAll(ErrDiverged)
}

// encode puts effects into words, borrowed until the next call: into those of a newer Redis if it has to, which
// older replicas do not get. mu is held.
func (r *Node) encode(effects []byte) ([]byte, error) {
	r.writer.Version, r.writer.LeaveOut = r.config.Version, r.config.LeaveOut && r.link == nil
	commands, err := r.writer.Append(r.scratch[:0], effects)
	if err != nil {
		return r.encodeNewer(effects, err)
	}
	r.retainScratch(commands)
	return commands, nil
}

// retainScratch keeps memory for the next words, unless it is much.
func (r *Node) retainScratch(commands []byte) {
	if cap(commands) > cap(r.scratch) && cap(commands) <= sendBytes {
		r.scratch = commands
	}
}

func (r *Node) encodeNewer(effects []byte, why error) ([]byte, error) {
	for _, v := range []propagate.Version{propagate.Redis70, propagate.Redis74} {
		if v <= r.config.Version {
			continue
		}
		r.writer.Version = v
		if commands, err := r.writer.Append(r.scratch[:0], effects); err == nil {
			r.barriers = slices.DeleteFunc(r.barriers, func(b barrier) bool { return b.version <= v })
			r.barriers = append(r.barriers, barrier{v, r.log.end + 1})
			r.dropWhere(why, func(p *Replica) bool { return p.attached() && p.version() < v })
			return commands, nil
		}
	}
	return nil, why
}

// Publish is engine.Relay's.
func (r *Node) Publish(m pubsub.Message) {
	name := []byte("SPUBLISH")
	if m.Kind != pubsub.Shard {
		name = name[1:]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	commands := propagate.AppendCommand(r.scratch[:0], name, m.Channel, m.Payload)
	r.retainScratch(commands)
	r.addControl(commands)
}

// addControl adds a command that changes nothing, if the stream is the store's own. mu is held.
func (r *Node) addControl(command []byte) {
	if r.ownsStream() && !r.behind && !r.closed {
		r.add(command)
		r.schedulePersist()
	}
}

// add appends to the stream. mu is held.
func (r *Node) add(b []byte) {
	if r.log.add(b) {
		r.dropWhere(errOutput, (*Replica).overHardLimit)
		r.trim()
	}
	for _, p := range r.replicas {
		if p.idle {
			p.wakeUp()
		}
	}
}

// trim drops what neither the backlog nor a replica needs. mu is held.
func (r *Node) trim() {
	before := r.log.end - r.config.Backlog
	for _, p := range r.replicas {
		if p.attached() {
			before = min(before, p.sent)
		}
	}
	r.log.trim(before)
}
