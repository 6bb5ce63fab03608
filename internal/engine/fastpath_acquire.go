package engine

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/engine/bravo"
)

// ReadGuard holds a stripe's lock, shared or exclusive, while the caller reads a value without a Tx. Release
// unlocks it. It has only four words, because the compiler copies a larger struct through memory.
type ReadGuard struct {
	stripe  *stripe
	readers *bravo.Readers // nil if the lock is exclusive
	readAccess
}

// readAccess is part of ReadGuard. It is a separate struct for the same reason as guardFlags.
type readAccess struct {
	entry  *Entry // nil if the key does not exist
	second uint32 // the access time to record in entry, or 0 to record no access
	isCopy bool   // entry belongs to the workingCopy of a packed collection
}

// freeCopy frees the working copy, and makes l refer to the packed entry. l.isCopy must be set.
func (l *ReadGuard) freeCopy() {
	w := (*workingCopy)(unsafe.Pointer(l.entry))
	l.entry = w.origin
	l.isCopy = false
	w.free()
}

// Acquire is the fast path for reading a few elements of a collection. If ok is true, it has locked the key's stripe,
// the caller must call Release promptly, and coll is nil if the key does not exist. Otherwise the caller must use a
// transaction. second is the Unix time to record as the key's last access. If it is 0, an access is recorded only if the
// eviction policy needs it.
func (e *Engine) Acquire(
	ctx context.Context, k *Key, kind Kind, second uint32,
) (guard ReadGuard, coll Collection, ok bool) {
	if ctxDone(ctx) {
		return ReadGuard{}, nil, false
	}
	if e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return ReadGuard{}, nil, false
	}

	// The time is read before locking, because a custom clock that panicked would leave the stripe locked.
	if second == 0 && e.config.Load().Policy.tracksReads() {
		second = max(uint32(e.coarseNow()/1000), 1)
	}

	// A shared reader need not check for leases: the gate opens only while the stripe has no reservations, and a
	// lease closes it in order to make one.
	s := e.stripe(k.Hash)
	var readers *bravo.Readers
	if s.gate.IsOpen() {
		readers = s.gate.TryRLock()
	}
	if readers == nil {
		if !s.gate.TryLockRaw() {
			return ReadGuard{}, nil, false
		}

		// Both conditions are stable only under the mutex. If the gate is open, the mutex is not an exclusive lock.
		// If the key is reserved for writing, it may hold uncommitted changes.
		if s.gate.IsOpen() || s.isReserved(k.Hash, true) {
			s.gate.Unlock()
			return ReadGuard{}, nil, false
		}
	}

	var ent *Entry
	if sp := s.space(k.DB); sp != nil {
		ent = sp.keys.get(k)
	}
	switch {
	case ent == nil:
		// A key that is missing from a partial copy, or is too long, may call for an error instead of a miss.
		if !e.Partial() && len(k.B) <= MaxString {
			if k.Elems != nil {
				k.Elems.IsChecked = true
			}
			return ReadGuard{s, readers, readAccess{nil, second, false}}, nil, true
		}
	case kind == anyValue: // AcquireString checks the entry
		return ReadGuard{s, readers, readAccess{ent, second, false}}, nil, true
	case ent.flags == entryFlags(kind):
		// An object that is not in the expiry heap has neither a TTL nor field TTLs, so the clock need not be read.
		if obj := ent.asObject(); obj.heapPos == 0 || e.readable(obj.dueAt()) {
			if k.Elems != nil {
				k.Elems.IsChecked = obj.isChecked(k.Elems.Type)
			}
			return ReadGuard{s, readers, readAccess{ent, second, false}}, obj.coll, true
		}
	case ent.flags&^expiryBit == entryFlags(kind)|packedBit && kind != String:
		if at := ent.Deadline(); at == 0 || e.readable(at) {
			if k.Elems != nil {
				k.Elems.IsChecked = false
			}
			w := newWorkingCopy(kind, ent.Bytes(), true)
			w.origin = ent
			return ReadGuard{s, readers, readAccess{&w.Entry, second, true}}, w.coll, true
		}
	}

	// Expired data and a wrong type are left to a transaction, which can delete the former and report the latter.
	declined := ReadGuard{stripe: s, readers: readers}
	declined.Cancel()
	return ReadGuard{}, nil, false
}

// AcquireString is like Acquire for a string. It declines one that is too long to be packed, unless long is set.
func (e *Engine) AcquireString(
	ctx context.Context, k *Key, second uint32, long bool,
) (guard ReadGuard, value []byte, ok bool) {
	guard, _, _ = e.Acquire(ctx, k, anyValue, second)
	ent := guard.entry
	if ent == nil {
		return guard, nil, guard.stripe != nil
	}

	if ent.Kind() == String && (long || ent.packed()) {
		if at := ent.Deadline(); at == 0 || e.readable(at) {
			return guard, ent.Bytes(), true
		}
	}
	guard.Cancel()
	return guard, nil, false
}

// readable reports whether a key with the given expiration time is known to be live. Like fastWritable, it reads only
// the system clock.
func (e *Engine) readable(deadline int64) bool { return e.systemClock && e.liveAt(deadline, 0) }

// Cancel releases the lock without counting a hit or a miss. It does nothing after Release, so it can be deferred to
// unlock the stripe in a panic.
func (l *ReadGuard) Cancel() {
	if l.stripe == nil {
		return
	}
	if l.isCopy {
		l.freeCopy()
	}
	if l.readers != nil {
		l.readers.RUnlock(&l.stripe.gate, 0, 0)
	} else {
		l.stripe.gate.Unlock()
	}
	l.stripe = nil
}

// Release records the access, counts a hit or a miss, and unlocks. If position is not 0, it is the sequence
// number of a commit that may not be durable yet, and the caller must wait for it with [Engine.AwaitCommit] before
// it exposes the value that it read.
func (l *ReadGuard) Release() (position int64) {
	if l.isCopy {
		l.freeCopy()
	}
	s := l.stripe
	hits := int64(1)
	var misses int64
	if l.entry == nil {
		hits = 0
		misses = 1
	} else if l.second != 0 && l.second != l.entry.loadAccess() { // they are equal for a hot key under LRU
		l.recordAccess()
	}

	// The lock guards s.seq. Clearing l.stripe keeps a deferred Cancel from unlocking a second time.
	position = s.seq
	l.stripe = nil
	if l.readers != nil {
		// Shared readers would race on s.stats. The next exclusive holder collects their counts.
		l.readers.RUnlock(&s.gate, hits, misses)
		return position
	}
	s.stats.hits += hits
	s.stats.misses += misses
	s.gate.Unlock()
	return position
}
