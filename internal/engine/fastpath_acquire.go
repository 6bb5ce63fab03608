package engine

import (
	"context"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine/bravo"
)

// ReadGuard is a value that somebody reads without a Tx, beside others or alone, until Return.
type ReadGuard struct {
	s       *stripe
	readers *bravo.Readers // nil for who is alone
	miss    bool           // there is none
}

// Acquire lends the collection of a key to who looks at a few elements and gives it back at
// once; nil if the command has to be run: the stripe is in use, there is no such collection, it
// or some of it may expire, or uses are counted. The key is marked as used in a unix second,
// unless that is 0.
func (e *Engine) Acquire(ctx context.Context, k *Key, kind Kind, second uint32) (l ReadGuard, coll Collection) {
	l, ent := e.acquire(ctx, k)
	if ent != nil && ent.Kind() == kind && kind != String {
		if b := ent.asObject(); b.heapPos == 0 { // nothing of it is ever due
			ent.touch(second)
			return l, b.coll
		}
	}
	l.cancel()
	return l, nil
}

// AcquireString is Acquire for a short string, and marks it as used in a unix second, unless that
// is 0. The value is nil if there is no such key.
func (e *Engine) AcquireString(ctx context.Context, k *Key, second uint32) (l ReadGuard, value []byte, ok bool) {
	l, ent := e.acquire(ctx, k)
	switch {
	case l.s == nil:
		return l, nil, false
	case ent == nil && !e.Partial():
		l.miss = true
		return l, nil, true
	case ent == nil, ent.flags&(packedBit|expiryBit) != packedBit:
		l.cancel()
		return l, nil, false
	}
	ent.touch(second)
	return l, ent.Bytes(), true
}

// touch marks an entry as used that others may mark at the same time.
func (e *Entry) touch(second uint32) {
	if second != 0 && e.loadAccess() != second {
		atomic.StoreUint32(&e.access, second)
	}
}

// acquire locks the stripe of a key, unless that takes long, and finds the entry.
func (e *Engine) acquire(ctx context.Context, k *Key) (l ReadGuard, ent *Entry) {
	if ctxDone(ctx) || e.slowPath.Load() != 0 || e.config.Load().Policy.TracksUse() {
		return l, nil
	}
	s := e.stripe(k.Hash)
	in := s.gate.TryRLock()
	if in == nil {
		if !s.gate.TryLockRaw() {
			return l, nil
		}
		if s.gate.IsOpen() || e.slowPath.Load() != 0 { // somebody may have a lease since
			s.gate.Unlock()
			return l, nil
		}
	}
	if sp := s.space(k.DB); sp != nil {
		_, ent = sp.keys.find(k.B, k.Hash)
	}
	return ReadGuard{s: s, readers: in}, ent
}

// cancel gives back what is not read, so that it does not count.
func (l *ReadGuard) cancel() {
	switch {
	case l.s == nil:
	case l.readers != nil:
		l.readers.RUnlock(&l.s.gate, 0, 0)
	default:
		l.s.gate.Unlock()
	}
	l.s = nil
}

// Release gives the value back. What was read may be shown when the position is settled,
// unless that is 0.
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

// Cancel releases the value without counting a lookup. It does nothing after Return, so it
// can be deferred to release the stripe in a panic.
func (l *ReadGuard) Cancel() { l.cancel() }
