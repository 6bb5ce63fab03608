package types

import (
	"context"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/engine"
)

// multiKey holds the reusable buffers of GetMany and SetMany.
type multiKey struct {
	keys  []engine.Key
	reads []engine.OptimisticRead
}

var multiKeyPool = sync.Pool{New: func() any { return new(multiKey) }}

// newMultiKey returns a multiKey with n zero keys. The caller must free it.
func newMultiKey(n int) *multiKey {
	m := multiKeyPool.Get().(*multiKey)
	m.keys = slices.Grow(m.keys[:0], n)[:n]
	return m
}

func (m *multiKey) free() {
	// These refer to the memory of the caller and the store.
	clear(m.keys)
	clear(m.reads)
	m.reads = m.reads[:0]
	multiKeyPool.Put(m)
}

// mgetFast is like mget, but reads m.keys without locking. Writers may be changing the values meanwhile, so they are
// copied before the validation, and decoded after it.
func mgetFast(
	ctx context.Context, e *engine.Engine, m *multiKey, take func([][]byte) error, onlyCopies bool,
) (handled bool, err error) {
	m.reads = slices.Grow(m.reads, len(m.keys))[:len(m.keys)]
	if !e.ReadOptimisticMany(ctx, m.keys, m.reads) {
		return false, nil
	}
	values := newOperands()
	defer values.free()
	if onlyCopies {
		aliasReads(values, m.reads)
		_ = take(values.parts)
	} else if !copyReads(values, m.reads) {
		return false, nil
	}
	position, ok := e.ValidateMany(m.reads)
	if !ok {
		return false, nil
	}
	if !onlyCopies {
		_ = take(values.parts)
	}
	return true, e.FinishFastRead(ctx, &m.keys[0], position)
}

// aliasReads adds each value to dst without copying it, or nil for a missing one.
func aliasReads(dst *operands, reads []engine.OptimisticRead) {
	dst.parts = slices.Grow(dst.parts, len(reads))[:len(reads)]
	for i := range reads {
		switch r := &reads[i]; {
		case r.Result != engine.Present:
			dst.parts[i] = nil
		case r.Value == "":
			dst.parts[i] = []byte{}
		default:
			dst.parts[i] = unsafeBytes(r.Value)
		}
	}
}

// copyReads adds a copy of each value to dst, or nil for a missing one. It returns false if the copies would cost more
// than locking the keys.
func copyReads(dst *operands, reads []engine.OptimisticRead) bool {
	size := 1 // so that an empty value is not nil
	for i := range reads {
		size += len(reads[i].Value)
	}
	if size > maxPooledBytes {
		return false
	}
	dst.buf = slices.Grow(dst.buf, size)
	for i := range reads {
		if reads[i].Result == engine.Present {
			dst.addAppended(append(dst.buf, reads[i].Value...), nil)
		} else {
			dst.addPart(nil)
		}
	}
	return true
}
