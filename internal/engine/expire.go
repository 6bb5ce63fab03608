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

// hasFieldTTL is implemented by collections whose elements have deadlines.
type hasFieldTTL interface{ NextDeadline() int64 }

// expiryCutoff is the earliest deadline that has not passed.
func (tx *Tx) expiryCutoff() int64 { return tx.Now() + tx.eng.expiryOffset }

// schedule brings the due time of a box up to date and arms the timer if it is the
// next.
func (s *stripe) schedule(b *object) {
	b.countVolatile(b.deadline != 0)
	at := b.deadline
	if d, ok := b.coll.(hasFieldTTL); ok {
		f := d.NextDeadline()
		if f != 0 && (at == 0 || f < at) {
			at = f
		}
		b.countFieldTTL(f != 0)
	}
	if at == b.space.expiryOf(&b.Entry) {
		return
	}
	b.space.setExpiry(&b.Entry, objectRef+slab.Ref(b.slot), at)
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
	if !s.lockUnlessLeased() {
		return s.eng.Now(), false // it is tried again soon
	}
	tx := s.begin()
	defer tx.End()
	next = never
	if s.eng.timer.off.Load() || s.eng.expiryPaused.Load() > 0 || s.eng.demoted {
		return next, false
	}
	left := expiryBatch
	for _, sp := range s.spaces {
		if sp == nil {
			continue
		}
		for e, at := sp.nextExpiry(); e != nil; e, at = sp.nextExpiry() {
			if at >= tx.expiryCutoff() {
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
	if at := e.Deadline(); at == 0 || tx.expiryCutoff() <= at {
		return tx.expireFields(s, e)
	}
	k := sp.keyOf(e)
	k.B = tx.Copy(k.B)
	tx.deleteExpired(s, k, e)
	return 1
}

// Overdue counts the keys whose time has come and that are there still. O(1) for each.
func (e *Engine) Overdue() (n int64) {
	now := e.Now() + e.expiryOffset
	for i := range e.stripes {
		s := &e.stripes[i]
		l := s.lockMeta()
		for _, sp := range s.spaces {
			if sp != nil {
				n += sp.overdue(0, now)
			}
		}
		s.unlockMeta(l)
	}
	return n
}

// overdue is Overdue of the heap's items from i down.
func (sp *space) overdue(i int, now int64) (n int64) {
	if i >= len(sp.expiries.times) || sp.expiries.times[i] >= now {
		return 0
	}
	if at := sp.keys.entry(sp.expiries.refs[i]).Deadline(); at != 0 && at < now {
		n++
	}
	for child := heapArity*i + 1; child <= heapArity*(i+1); child++ {
		n += sp.overdue(child, now)
	}
	return n
}
