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
	errOtherWords = asynclog.Errorf("the stream is for another version of Redis now")
	errReplaced   = asynclog.Errorf("the content was replaced")
	errRenamed    = asynclog.Errorf("the stream has a new id or another source")
)

// mark says that who has the stream up to an offset has the records up to a position.
type mark struct{ offset, position int64 }

// barrier says that what stands before an offset is not for replicas older than a version.
type barrier struct {
	version propagate.Version
	offset  int64
}

// begin begins a stream at an offset. The transaction holds the whole store; mu is not held.
func (r *Relay) begin(tx *engine.Tx, line lineage, offset int64, db int) {
	tx.SetRelaying(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	line.Idle = false
	r.on, r.line, r.db, r.renamed = true, line, db, true
	r.log, r.last, r.barriers = backlog{first: offset, end: offset}, mark{offset, tx.Position()}, nil
	r.words.Forget()
	r.eng.SetKeyFilter(line.Part.filter())
	r.watch()
}

// rest ends the stream. The transaction holds the whole store; mu is not held.
func (r *Relay) rest(tx *engine.Tx) {
	tx.SetRelaying(false)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.on, r.line.Part, r.line.Idle, r.line.Source, r.upstream = false, Part{}, true, "", nil
	r.breakOff(nil)
	r.eng.SetKeyFilter(nil)
}

// speaks reports whether there is a stream, and it is the store's own. mu is held.
func (r *Relay) speaks() bool { return r.on && !r.eng.Replica() }

// breakOff begins a history into which no replica can go on. mu is held.
func (r *Relay) breakOff(why error) {
	r.dropWhere(why, (*Replica).placed)
	r.line.Strayed = true
	r.line.branch(r.log.end)
	r.log = backlog{first: r.log.end, end: r.log.end}
	r.noteLine()
}

// Record is engine.Relay's.
func (r *Relay) Record(rec engine.Record, obeyed, wrote bool) {
	r.mu.Lock()
	switch l := r.link; {
	case !r.eng.Replica():
		if words, err := r.say(rec.Effects); err != nil {
			r.breakOff(err)
		} else {
			r.add(words)
		}
	case l != nil && obeyed && l.doing != nil:
		_, _ = r.say(rec.Effects) // for the barriers
		l.pass()
	case l == nil || !r.config.Writable:
		r.stray()
		wrote = false
	default: // a writable replica's own write is not in the stream
		wrote = false
	}
	if wrote {
		r.wrote()
	}
	r.last = mark{r.log.end, rec.Seq}
	r.mu.Unlock()
}

// Put is engine.Relay's.
func (r *Relay) Put(seq int64, db int, key, value []byte) {
	r.mu.Lock()
	r.scratch = r.words.AppendSet(r.scratch[:0], db, key, value)
	r.add(r.scratch)
	r.wrote()
	r.last = mark{r.log.end, seq}
	r.mu.Unlock()
}

// wrote records that the stream ends with a write. mu is held.
func (r *Relay) wrote() { r.line.Wrote = Write{r.line.ID, r.log.end} }

// stray notes that a replica has something which its primary has not told it. mu is held.
func (r *Relay) stray() {
	r.line.Strayed = true
	r.noteLine()
	r.dropAll(ErrStrayed)
}

// say puts effects into words, borrowed until the next call: into those of a newer Redis if it has to, which
// older replicas do not get. mu is held.
func (r *Relay) say(effects []byte) ([]byte, error) {
	r.words.Version, r.words.LeaveOut = r.config.Version, r.config.LeaveOut && r.link == nil
	words, err := r.words.Append(r.scratch[:0], effects)
	if err != nil {
		return r.sayNewer(effects, err)
	}
	r.keep(words)
	return words, nil
}

// keep keeps memory for the next words, unless it is much.
func (r *Relay) keep(words []byte) {
	if cap(words) > cap(r.scratch) && cap(words) <= sendBytes {
		r.scratch = words
	}
}

func (r *Relay) sayNewer(effects []byte, why error) ([]byte, error) {
	for _, v := range []propagate.Version{propagate.Redis70, propagate.Redis74} {
		if v <= r.config.Version {
			continue
		}
		r.words.Version = v
		if words, err := r.words.Append(r.scratch[:0], effects); err == nil {
			r.barriers = slices.DeleteFunc(r.barriers, func(b barrier) bool { return b.version <= v })
			r.barriers = append(r.barriers, barrier{v, r.log.end + 1})
			r.dropWhere(why, func(p *Replica) bool { return p.placed() && p.version() < v })
			return words, nil
		}
	}
	return nil, why
}

// Publish is engine.Relay's.
func (r *Relay) Publish(m pubsub.Message) {
	name := []byte("SPUBLISH")
	if m.Kind != pubsub.Shard {
		name = name[1:]
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	words := propagate.AppendCommand(r.scratch[:0], name, m.Channel, m.Payload)
	r.keep(words)
	r.remark(words)
}

// remark adds a command that changes nothing, if the stream is the store's own. mu is held.
func (r *Relay) remark(command []byte) {
	if r.speaks() && !r.behind && !r.closed {
		r.add(command)
		r.noteSoon()
	}
}

// add appends to the stream. mu is held.
func (r *Relay) add(b []byte) {
	if r.log.add(b) {
		r.dropWhere(errOutput, (*Replica).overHardLimit)
		r.trim()
	}
	for _, p := range r.replicas {
		if p.idle {
			p.rouse()
		}
	}
}

// trim drops what neither the backlog nor a replica needs. mu is held.
func (r *Relay) trim() {
	before := r.log.end - r.config.Backlog
	for _, p := range r.replicas {
		if p.placed() {
			before = min(before, p.sent)
		}
	}
	r.log.trim(before)
}
