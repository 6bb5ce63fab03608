package engine

import (
	"context"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine/bravo"
)

// Loan is a value that somebody reads without a Tx, beside others or alone, until Return.
type Loan struct {
	s    *stripe
	in   *bravo.Readers // nil for who is alone
	miss bool           // there is none
}

// Borrow lends the collection of a key to who looks at a few elements and gives it back at
// once; nil if the command has to be run: the stripe is in use, there is no such collection, it
// or some of it may expire, or uses are counted. The key is marked as used in a unix second,
// unless that is 0.
func (e *Engine) Borrow(ctx context.Context, k *Key, kind Kind, second uint32) (l Loan, obj Object) {
	l, ent := e.lend(ctx, k)
	if ent != nil && ent.Kind() == kind && kind != String {
		if b := ent.box(); b.heapPos == 0 { // nothing of it is ever due
			ent.mark(second)
			return l, b.obj
		}
	}
	l.cancel()
	return l, nil
}

// BorrowString is Borrow for a short string, and marks it as used in a unix second, unless that
// is 0. The value is nil if there is no such key.
func (e *Engine) BorrowString(ctx context.Context, k *Key, second uint32) (l Loan, value []byte, ok bool) {
	l, ent := e.lend(ctx, k)
	switch {
	case l.s == nil:
		return l, nil, false
	case ent == nil && !e.Partial():
		l.miss = true
		return l, nil, true
	case ent == nil, ent.marks&(packedBit|dueBit) != packedBit:
		l.cancel()
		return l, nil, false
	}
	ent.mark(second)
	return l, ent.Bytes(), true
}

// mark marks an entry as used that others may mark at the same time.
func (e *Entry) mark(second uint32) {
	if second != 0 && e.used() != second {
		atomic.StoreUint32(&e.access, second)
	}
}

// lend locks the stripe of a key, unless that takes long, and finds the entry.
func (e *Engine) lend(ctx context.Context, k *Key) (l Loan, ent *Entry) {
	if ended(ctx) || e.careful.Load() != 0 || e.config.Load().Policy.TracksUse() {
		return l, nil
	}
	s := e.stripe(k.Hash)
	in := s.gate.Enter()
	if in == nil {
		if !s.gate.Try() {
			return l, nil
		}
		if s.gate.IsOpen() || e.careful.Load() != 0 { // somebody may have a lease since
			s.gate.Unlock()
			return l, nil
		}
	}
	if sp := s.space(k.DB); sp != nil {
		_, ent = sp.keys.find(k.B, k.Hash)
	}
	return Loan{s: s, in: in}, ent
}

// cancel gives back what is not read, so that it does not count.
func (l *Loan) cancel() {
	switch {
	case l.s == nil:
	case l.in != nil:
		l.in.Leave(&l.s.gate, 0, 0)
	default:
		l.s.gate.Unlock()
	}
	l.s = nil
}

// Return gives the value back. What was read may be shown when the position is settled,
// unless that is 0.
func (l *Loan) Return() (position int64) {
	s, hits, misses := l.s, int64(1), int64(0)
	l.s = nil
	if l.miss {
		hits, misses = 0, 1
	}
	position = s.seq
	if l.in != nil {
		l.in.Leave(&s.gate, hits, misses)
		return position
	}
	s.stats.hits += hits
	s.stats.misses += misses
	s.gate.Unlock()
	return position
}

// Cancel releases the value without counting a lookup. It does nothing after Return, so it
// can be deferred to release the stripe in a panic.
func (l *Loan) Cancel() { l.cancel() }
