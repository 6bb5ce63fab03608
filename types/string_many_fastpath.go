package types

import (
	"context"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
)

// multiKey holds the reusable buffers of GetMany and SetMany.
type multiKey struct {
	keys  []engine.Key
	reads []engine.OptimisticRead
	pairs []engine.Pair
}

var multiKeyPool batchPool

// newMultiKey returns a multiKey with n zero keys. The caller must free it.
func newMultiKey(n int) *multiKey {
	m, ok := multiKeyPool.get(n).(*multiKey)
	if !ok {
		m = new(multiKey)
	}
	m.keys = reserve(m.keys, n)[:n]
	return m
}

// setKey fills in key i. Assigning a whole Key would be slower, because it is built on the stack and then copied.
func (m *multiKey) setKey(i int, name []byte, db int) {
	k := &m.keys[i]
	k.B = name
	k.Hash = engine.HashOf(name)
	k.DB = db
}

func (m *multiKey) free() {
	// These refer to the memory of the caller and the store.
	clear(m.keys)
	clear(m.reads)
	clear(m.pairs)
	m.reads = m.reads[:0]
	m.pairs = m.pairs[:0]
	multiKeyPool.put(m, cap(m.keys))
}

// mgetFast is like mget, but reads m.keys without locking. Writers may be changing the values meanwhile, so they are
// copied before the validation, and decoded after it.
func mgetFast(
	ctx context.Context, e *engine.Engine, m *multiKey, take func([][]byte) error, takeReads func([]engine.OptimisticRead),
) (handled bool, err error) {
	m.reads = reserve(m.reads, len(m.keys))[:len(m.keys)]
	if !e.ReadOptimisticMany(ctx, m.keys, m.reads) {
		return false, nil
	}
	var copies *operands
	if takeReads != nil {
		takeReads(m.reads)
	} else {
		copies = newBatchOperands(len(m.reads))
		defer copies.free()
		if !copyReads(copies, m.reads) {
			return false, nil
		}
	}
	position, ok := e.ValidateMany(m.reads)
	if !ok {
		return false, nil
	}
	if copies != nil {
		_ = take(copies.parts)
	}
	return true, e.FinishFastRead(ctx, &m.keys[0], position)
}

// takeUnvalidated is like d.take for the results of optimistic reads.
func takeUnvalidated[T any](d *maybeDecoder[T], reads []engine.OptimisticRead) {
	d.list = make([]Maybe[T], len(reads))
	d.batch.begin(len(reads))
	for i := range reads {
		if reads[i].Result == engine.Present {
			d.list[i].OK = true
			d.batch.add(i, unsafeBytes(reads[i].Value), unsafe.Pointer(&d.list[i].V))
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
