package engine

import (
	"math"

	"github.com/residedb/reside/internal/ds/slab"
)

// never is the next expiration time when no key has a TTL.
const never = int64(math.MaxInt64)

// expiryBatch is the number of keys and fields that active expiration deletes per lock acquisition. The fields of
// the last hash can add up to the same number again.
const expiryBatch = 32

// hasFieldTTL is implemented by collections whose elements can expire.
type hasFieldTTL interface{ NextDeadline() int64 }

// schedule updates the expiry heap after a change to the TTL or field TTLs of obj, and arms the timer if obj expires
// next. It leaves obj in place if its time in the heap is early enough.
func (s *stripe) schedule(obj *object) {
	if hasTTL := obj.deadline != 0; hasTTL != obj.volatile {
		obj.countVolatile(hasTTL)
		obj.space.noteEntry(&obj.Entry)
		s.noteEvictable()
	}

	// The flag must be updated before dueAt, which ignores the fields of an object without it.
	fields, ok := obj.coll.(hasFieldTTL)
	obj.countFieldTTL(ok && fields.NextDeadline() != 0)

	at := obj.dueAt()
	scheduled := obj.space.expiryOf(&obj.Entry)
	if at == scheduled {
		return
	}
	if scheduled != 0 && at > scheduled {
		return // expireEntry moves the entry when the earlier time has passed
	}

	obj.space.setExpiry(&obj.Entry, objectRef+slab.Ref(obj.slot), at)
	if at != 0 {
		s.eng.timer.arm(at)
	}
}

// dueAt returns the earliest expiration time of the key or any of its fields, or 0 if none has a TTL.
func (e *Entry) dueAt() int64 {
	at := e.Deadline()
	if e.packed() || !e.asObject().fieldTTL {
		return at
	}
	if f := e.asObject().coll.(hasFieldTTL).NextDeadline(); f != 0 && (at == 0 || f < at) {
		return f
	}
	return at
}

// ExpireDue synchronously deletes all expired keys and fields, which otherwise happens in the background. It does
// nothing on a replica.
func (e *Engine) ExpireDue() {
	if !e.replica.Load() {
		e.expire()
	}
}

// expire deletes all expired keys and fields, and returns the next expiration time.
func (e *Engine) expire() int64 {
	next := never
	for i := range e.stripes {
		// Each call releases the lock, so that other callers can use the stripe between batches.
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

// expire deletes up to one batch of expired keys and fields. It returns the stripe's next expiration time, and
// reports whether expired entries remain. It skips reserved keys, and then returns a time in the past.
func (s *stripe) expire() (next int64, more bool) {
	s.lock()
	tx := s.begin()
	defer tx.End()

	// The state is checked for each batch and under the lock, because it can change during a run. A demoted engine
	// that went on deleting would diverge from its primary. Each of these states rearms the timer when it ends.
	next = never
	if s.eng.timer.off.Load() || s.eng.expiryPaused.Load() > 0 || s.eng.demoted {
		return next, false
	}

	// The end of a lease does not arm the timer, so the result must make it try again.
	if s.wholeHolder() != nil {
		return tx.Now(), false
	}

	left := expiryBatch
	for _, sp := range s.spaces {
		if sp == nil {
			continue
		}
		at, done := tx.expireSpace(s, sp, left)
		next = min(next, at)
		left -= done
		if left <= 0 {
			return next, true
		}
	}
	return next, false
}

// expireSpace deletes expired keys and fields of sp until it has processed limit of them. It returns the next
// expiration time, and the number processed.
func (tx *Tx) expireSpace(s *stripe, sp *space, limit int) (next int64, done int) {
	var reserved []*Entry
	e, next := sp.nextExpiry()
	for e != nil && next < tx.expiryCutoff() && done < limit {
		if s.reserved != nil && s.isReserved(e.KeyHash(), false) {
			// The lease may have seen the key, which must then stay until it ends. The entry is moved to the end of
			// the heap for now, because at the top it would hide all other expired entries.
			reserved = append(reserved, e)
			sp.setExpiry(e, 0, never)
		} else {
			done += tx.expireEntry(s, sp, e)
		}
		e, next = sp.nextExpiry()
	}

	// The reserved entries need their times back, or active expiration would never find them again. The pointers are
	// still valid, because deletions move no entries until the commit compacts the stripe.
	for _, e := range reserved {
		sp.setExpiry(e, 0, e.dueAt())
		next = min(next, e.dueAt())
	}
	return next, done
}

// expireEntry handles e, whose time in the expiry heap has passed, and returns the number of keys or fields that it
// processed. It moves e in the heap if its TTL has been extended, and deletes e if it has expired. Otherwise e is a
// hash, and expireEntry deletes a batch of its expired fields.
func (tx *Tx) expireEntry(s *stripe, sp *space, e *Entry) int {
	if at := e.dueAt(); at >= tx.expiryCutoff() {
		sp.setExpiry(e, 0, at)
		return 1
	}
	if at := e.Deadline(); at == 0 || tx.expiryCutoff() <= at {
		// A batch of large fields is shorter, but uses up the lock acquisition too.
		n := tx.expireFields(s, e)
		if e.linked() && tx.hasExpiredFields(e) {
			return expiryBatch
		}
		return n
	}

	// The key of a packed entry points into the block that the deletion frees.
	k := sp.keyOf(e)
	k.B = tx.Copy(k.B)
	tx.deleteExpired(s, k, e)
	return 1
}

// Overdue returns the number of keys that have expired but have not been deleted yet. It takes O(1) per key
// whose time in the expiry heap has passed.
func (e *Engine) Overdue() (n int64) {
	now := e.Now() + e.expiryOffset
	for i := range e.stripes {
		s := &e.stripes[i]
		s.lock()
		for _, sp := range s.spaces {
			if sp != nil {
				n += sp.overdue(0, now)
			}
		}
		s.unlock()
	}
	return n
}

// overdue counts the keys that expired before now in the subtree of the expiry heap rooted at index i.
func (sp *space) overdue(i int, now int64) (n int64) {
	// A time in the heap is only a lower bound. It can rule out a subtree, but the entry's own time decides the
	// count.
	if i >= len(sp.expiries.times) || sp.expiries.times[i] >= now {
		return 0
	}
	if e := sp.scheduled(i); e != nil && e.Deadline() != 0 && e.Deadline() < now {
		n++
	}
	for child := heapArity*i + 1; child <= heapArity*(i+1); child++ {
		n += sp.overdue(child, now)
	}
	return n
}
