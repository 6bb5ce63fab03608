package engine

import (
	"context"

	"github.com/residedb/reside/internal/engine/bravo"
)

// ReadGuard holds a stripe's lock, shared or exclusive, while the caller reads a value without a Tx. Release
// unlocks it.
type ReadGuard struct {
	stripe  *stripe
	readers *bravo.Readers // nil if the lock is exclusive
	entry   *Entry         // nil if the key does not exist
	second  uint32         // the access time to record in entry, or 0 to record no access
}

// Acquire is the fast path for reading a few elements of a collection. If ok is true, it has locked the key's stripe,
// the caller must call Release promptly, and coll is nil if the key does not exist. Otherwise the caller must use a
// transaction. second is the Unix time to record as the key's last access. If it is 0, an access is recorded only if the
// eviction policy needs it.
func (e *Engine) Acquire(ctx context.Context, k *Key, kind Kind, second uint32) (l ReadGuard, coll Collection, ok bool) {
	l = e.acquire(ctx, k, second)
	if l.entry == nil {
		return l, nil, l.stripe != nil
	}
	if l.entry.flags == entryFlags(kind) {
		if b := l.entry.asObject(); b.heapPos == 0 || e.readable(b.dueAt()) {
			return l, b.coll, true
		}
	}
	l.Cancel()
	return l, nil, false
}

// AcquireString is like Acquire for a string. It declines one that is too long to be packed, unless long is set.
func (e *Engine) AcquireString(ctx context.Context, k *Key, second uint32, long bool) (l ReadGuard, value []byte, ok bool) {
	l = e.acquire(ctx, k, second)
	ent := l.entry
	if ent == nil {
		return l, nil, l.stripe != nil
	}
	if at := ent.Deadline(); (ent.packed() || long && ent.Kind() == String) && (at == 0 || e.readable(at)) {
		return l, ent.Bytes(), true
	}
	l.Cancel()
	return l, nil, false
}

// readable reports whether a key with the given expiration time is known to be live. Like fastWritable, it reads only
// the system clock.
func (e *Engine) readable(deadline int64) bool { return e.systemClock && e.liveAt(deadline, 0) }

// acquire tries to lock the stripe of k without blocking, and looks up the entry. If the fast path does not apply,
// it returns the zero ReadGuard.
func (e *Engine) acquire(ctx context.Context, k *Key, second uint32) ReadGuard {
	if ctxDone(ctx) || e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return ReadGuard{}
	}
	if second == 0 && e.config.Load().Policy.tracksReads() {
		second = max(uint32(e.coarseNow()/1000), 1) // a custom clock must not run under the lock
	}
	s := e.stripe(k.Hash)
	var in *bravo.Readers
	if s.gate.IsOpen() {
		in = s.gate.TryRLock()
	}
	if in == nil {
		if !s.gate.TryLockRaw() {
			return ReadGuard{}
		}
		if s.gate.IsOpen() || s.isReserved(k.Hash, true) {
			s.gate.Unlock()
			return ReadGuard{}
		}
	}
	var ent *Entry
	if sp := s.space(k.DB); sp != nil {
		_, ent = sp.keys.find(k.B, k.Hash)
	}
	if ent == nil && (e.Partial() || len(k.B) > MaxString) {
		(&ReadGuard{stripe: s, readers: in}).Cancel()
		return ReadGuard{}
	}
	return ReadGuard{s, in, ent, second}
}

// Cancel releases the lock without counting a hit or a miss. It does nothing after Release, so it can be deferred to
// unlock the stripe in a panic.
func (l *ReadGuard) Cancel() {
	switch {
	case l.stripe == nil:
	case l.readers != nil:
		l.readers.RUnlock(&l.stripe.gate, 0, 0)
	default:
		l.stripe.gate.Unlock()
	}
	l.stripe = nil
}

// Release records the access, counts a hit or a miss, and unlocks. If position is not 0, it is the sequence
// number of a commit that may not be durable yet, and the caller must wait for it with [Engine.AwaitCommit] before
// it exposes the value that it read.
func (l *ReadGuard) Release() (position int64) {
	s := l.stripe
	hits := int64(1)
	var misses int64
	if l.entry == nil {
		hits = 0
		misses = 1
	} else if l.second != 0 && l.second != l.entry.loadAccess() { // they are equal for a hot key under LRU
		l.recordAccess()
	}
	position = s.seq
	l.stripe = nil
	if l.readers != nil {
		l.readers.RUnlock(&s.gate, hits, misses)
		return position
	}
	s.stats.hits += hits
	s.stats.misses += misses
	s.gate.Unlock()
	return position
}
