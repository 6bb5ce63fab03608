package engine

import (
	"math"

	"github.com/residedb/reside/internal/ds/slab"
)

// never is the due time of an engine without deadlines.
const never = int64(math.MaxInt64)

// expiryBatch is how many keys and fields the background work deletes under one lock, but
// for the fields of the last hash, which may be as many again.
const expiryBatch = 32

// hasDue is implemented by collections whose elements have deadlines.
type hasDue interface{ NextDeadline() int64 }

// horizon is the earliest deadline that has not passed.
func (tx *Tx) horizon() int64 { return tx.Now() + tx.eng.early }

// schedule brings the due time of a box up to date and arms the timer if it is the
// next.
func (s *stripe) schedule(b *box) {
	b.countVolatile(b.deadline != 0)
	at := b.deadline
	if d, ok := b.obj.(hasDue); ok {
		f := d.NextDeadline()
		if f != 0 && (at == 0 || f < at) {
			at = f
		}
		b.countTimed(f != 0)
	}
	if at == b.space.dueAt(&b.Entry) {
		return
	}
	b.space.setDue(&b.Entry, boxRef+slab.Ref(b.slot), at)
	if at != 0 {
		s.eng.timer.arm(at)
	}
}

// ExpireDue deletes every key and field whose time has come, as the background work
// does in its own time.
func (e *Engine) ExpireDue() {
	if !e.replica.Load() {
		e.expire()
	}
}

// expire deletes every key whose time has come and returns the next deadline.
func (e *Engine) expire() int64 {
	next := never
	for i := range e.stripes {
		for {
			at, more := e.stripes[i].expire()
			if !more {
				next = min(next, at)
				break
			}
		}
	}
	return next
}

// expire deletes up to a batch of due entries; it reports the stripe's next
// deadline and whether one is due still.
func (s *stripe) expire() (next int64, more bool) {
	if !s.lockFree() {
		return s.eng.Now(), false // it is tried again soon
	}
	tx := s.begin()
	defer tx.End()
	next = never
	if s.eng.timer.off.Load() || s.eng.frozen.Load() > 0 || s.eng.demoted {
		return next, false
	}
	left := expiryBatch
	for _, sp := range s.spaces {
		if sp == nil {
			continue
		}
		for e, at := sp.min(); e != nil; e, at = sp.min() {
			if at >= tx.horizon() {
				next = min(next, at)
				break
			}
			if left <= 0 {
				return at, true
			}
			left -= tx.expireEntry(s, sp, e)
		}
	}
	return next, false
}

// expireEntry deletes an entry whose deadline has passed, or some of its fields, and
// returns how many.
func (tx *Tx) expireEntry(s *stripe, sp *space, e *Entry) int {
	if at := e.Deadline(); at == 0 || tx.horizon() <= at {
		return tx.expireFields(s, e)
	}
	k := sp.nameOf(e)
	k.B = tx.Keep(k.B)
	tx.drop(s, k, e)
	return 1
}

// Overdue counts the keys whose time has come and that are there still. O(1) for each.
func (e *Engine) Overdue() (n int64) {
	now := e.Now() + e.early
	for i := range e.stripes {
		s := &e.stripes[i]
		l := s.reach()
		for _, sp := range s.spaces {
			if sp != nil {
				n += sp.overdue(0, now)
			}
		}
		s.letGo(l)
	}
	return n
}

// overdue is Overdue of the heap's items from i down.
func (sp *space) overdue(i int, now int64) (n int64) {
	if i >= len(sp.due.times) || sp.due.times[i] >= now {
		return 0
	}
	if at := sp.keys.entry(sp.due.refs[i]).Deadline(); at != 0 && at < now {
		n++
	}
	for child := children*i + 1; child <= children*(i+1); child++ {
		n += sp.overdue(child, now)
	}
	return n
}
