package engine

import (
	"context"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine/bravo"
)

// ReadGuard holds a stripe's lock, shared or exclusive, while the caller reads a value without a Tx. Release
// unlocks it.
type ReadGuard struct {
	s       *stripe
	readers *bravo.Readers // nil if the lock is exclusive
	miss    bool           // the key does not exist
}

// Acquire is the fast path for reading a few elements of a collection. It locks the key's stripe and returns the
// collection, and the caller must call Release promptly. The parameter second is the Unix time to record as the
// key's last access, or 0 for none.
//
// Acquire returns a nil collection, with nothing locked, if the caller must use a transaction instead: the stripe
// is busy, the key does not hold a collection of this kind, the key has expired, a field has a TTL, or the eviction
// policy tracks accesses.
func (e *Engine) Acquire(ctx context.Context, k *Key, kind Kind, second uint32) (l ReadGuard, coll Collection) {
	l, ent := e.acquire(ctx, k, false)
	if ent != nil && ent.flags == entryFlags(kind) {
		if b := ent.asObject(); b.heapPos == 0 || !b.fieldTTL && e.readable(b.deadline) {
			ent.touch(second)
			return l, b.coll
		}
	}
	l.Cancel()
	return l, nil
}

// AcquireString is the fast path for reading a packed (short) string under its stripe's lock. If ok
// is true, the caller must release l, and value is nil if the key does not exist. If ok is false, the caller must
// use a transaction. The parameter second is as for Acquire.
func (e *Engine) AcquireString(ctx context.Context, k *Key, second uint32) (l ReadGuard, value []byte, ok bool) {
	l, ent := e.acquire(ctx, k, false)
	switch {
	case l.s == nil:
		return l, nil, false
	case ent == nil && !e.Partial():
		l.miss = true
		return l, nil, true
	case ent == nil, !ent.packed(), ent.flags&expiryBit != 0 && !e.readable(ent.Deadline()):
		l.Cancel()
		return l, nil, false
	}
	ent.touch(second)
	return l, ent.Bytes(), true
}

// ReadLocked replaces ReadOptimistic in builds without optimistic reads. Its results are those of AcquireString, but it
// reads strings of any length, and records the access as ReadOptimistic does.
func (e *Engine) ReadLocked(ctx context.Context, k *Key) (l ReadGuard, value []byte, ok bool) {
	l, ent := e.acquire(ctx, k, true)
	if l.miss = l.s != nil && ent == nil && !e.Partial(); l.miss {
		return l, nil, true
	}
	if ent == nil || ent.Kind() != String || ent.Deadline() != 0 && !e.readable(ent.Deadline()) {
		l.Cancel()
		return l, nil, false
	}
	if c := e.config.Load(); c.Policy.TracksUse() {
		// A custom clock must not run under this lock. A shared lock does not count hits in the stripe, which LFU needs.
		if !e.systemClock || l.readers != nil {
			l.Cancel()
			return l, nil, false
		}
		old := ent.loadAccess()
		if is := e.accessAfterRead(c, l.s, old, l.s.stats.hits); is != old {
			atomic.StoreUint32(&ent.access, is)
		}
	}
	return l, ent.Bytes(), true
}

// readable reports whether a key with the given expiration time is known to be live. Like fastWritable, it reads only
// the system clock.
func (e *Engine) readable(deadline int64) bool { return e.systemClock && e.liveAt(deadline, 0) }

// touch atomically sets the entry's access time to the given Unix second. It does nothing if second is 0.
func (e *Entry) touch(second uint32) {
	if second != 0 && e.loadAccess() != second {
		atomic.StoreUint32(&e.access, second)
	}
}

// acquire tries to lock the stripe of k without blocking, and looks up the entry. If the fast path does not apply,
// it returns the zero ReadGuard. touches reports whether the caller records the access for the eviction policy.
func (e *Engine) acquire(ctx context.Context, k *Key, touches bool) (l ReadGuard, ent *Entry) {
	if ctxDone(ctx) || e.slowPath.Load() != 0 && e.needsTx(ctx) || !touches && e.config.Load().Policy.TracksUse() {
		return l, nil
	}
	s := e.stripe(k.Hash)
	var in *bravo.Readers
	if s.gate.IsOpen() {
		in = s.gate.TryRLock()
	}
	if in == nil {
		if !s.gate.TryLockRaw() {
			return l, nil
		}
		if s.gate.IsOpen() || s.lease.Load() != nil {
			s.gate.Unlock()
			return l, nil
		}
	}
	if sp := s.space(k.DB); sp != nil {
		_, ent = sp.keys.find(k.B, k.Hash)
	}
	return ReadGuard{s: s, readers: in}, ent
}

// Cancel releases the lock without counting a hit or a miss. It does nothing after Release, so it can be deferred to
// unlock the stripe in a panic.
func (l *ReadGuard) Cancel() {
	switch {
	case l.s == nil:
	case l.readers != nil:
		l.readers.RUnlock(&l.s.gate, 0, 0)
	default:
		l.s.gate.Unlock()
	}
	l.s = nil
}

// Release unlocks the stripe and counts the lookup as a hit or a miss. If position is not 0, it is the sequence
// number of a commit that may not be durable yet, and the caller must wait for it with [Engine.AwaitCommit] before
// it exposes the value that it read.
func (l *ReadGuard) Release() (position int64) {
	s, hits, misses := l.s, int64(1), int64(0)
	l.s = nil
	if l.miss {
		hits, misses = 0, 1
	}
	position = s.seq
	if l.readers != nil {
		l.readers.RUnlock(&s.gate, hits, misses)
		return position
	}
	s.stats.hits += hits
	s.stats.misses += misses
	s.gate.Unlock()
	return position
}
