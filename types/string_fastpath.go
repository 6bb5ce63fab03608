package types

import (
	"context"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
)

// getFast reads a value of a plain format into *dst without locking. *dst is valid only if handled is true and err is
// nil.
func getFast(ctx context.Context, h rawHandle, dst unsafe.Pointer) (ok, handled bool, err error) {
	d := h.descriptor()
	if !d.isPlain() || !h.readsOptimistically() {
		return false, false, nil
	}
	value, at, version, seen := h.tgt.Engine.ReadOptimistic(ctx, h.tgt.DB, h.name(), h.hash)
	switch {
	case seen == engine.NeedsLock:
		return false, false, nil
	case d.format() == formatString:
		*(*string)(dst) = strings.Clone(value)
	case seen == engine.Present && !decodeUnvalidated(d, unsafeBytes(value), dst):
		return false, false, nil // the slow path reports the error, if the value is really invalid
	}
	position, ok := h.tgt.Engine.Validate(at, version, seen)
	if !ok {
		return false, false, nil
	}
	if position != 0 || h.tgt.Engine.Observed() { // finishRead is not inlined
		err = h.finishRead(ctx, position)
	}
	return seen == engine.Present, true, err
}

// readsOptimistically reports whether Get should try Engine.ReadOptimistic.
func (h *rawHandle) readsOptimistically() bool {
	return h.tgt.Tx == nil && (engine.OptimisticReads || h.tgt.Remote != nil)
}

// decodeUnvalidated is like decodePlain for bytes that a writer may be changing concurrently.
func decodeUnvalidated(d descriptor, b []byte, dst unsafe.Pointer) bool {
	switch d.format() {
	case formatBytes:
		return decodePlain(d, b, dst)
	case formatInt:
		if n, ok := engine.ParseShortInt(b); ok && fitsInt(d, n) {
			storeInt(d, n, dst)
			return true
		}
	case formatBool:
		if string(b) == "0" || string(b) == "1" {
			*(*bool)(dst) = b[0] == '1'
			return true
		}
	}
	// The parsers of the standard library may assume that their input does not change.
	var stable [maxScalarSize]byte
	n := copy(stable[:], b)
	return n == len(b) && decodePlain(d, stable[:n], dst)
}

// getCopyFast passes the value of k to d without a transaction. It handles most of the calls that getFast declines.
func getCopyFast(ctx context.Context, h *rawHandle, k *engine.Key, d *decoder) (handled bool, err error) {
	if !d.codec.isPlain() && h.readsOptimistically() {
		value, at, version, seen := h.tgt.Engine.ReadOptimistic(ctx, h.tgt.DB, h.name(), h.hash)
		if seen != engine.NeedsLock {
			_ = d.take(optimisticBytes(value, seen)) // the copy is decoded only if it proves consistent
			if ok, err := h.validateRead(ctx, at, version, seen); ok {
				return true, err
			}
		}
	}
	if h.tgt.Tx != nil || h.tgt.Remote != nil {
		return false, nil
	}
	guard, value, ok := h.tgt.Engine.AcquireString(ctx, k, 0, true)
	if !ok {
		return false, nil
	}
	_ = d.take(value)
	return true, h.finishRead(ctx, guard.Release())
}

// optimisticBytes returns the value of an optimistic read as a slice that is nil only if the key is missing.
func optimisticBytes(value string, seen engine.ReadResult) []byte {
	switch {
	case seen != engine.Present:
		return nil
	case value == "":
		return []byte{}
	}
	return unsafeBytes(value)
}

func setFast(ctx context.Context, h *rawHandle, value unsafe.Pointer) (handled bool, err error) {
	b, ok := h.fastBytes(h.descriptor(), value, new(numberBuffer))
	if !ok {
		return false, nil
	}
	call := h.tgt.Engine.StartFastWrite()
	m, ok := h.tgt.Engine.SetFast(ctx, h.keyAt(new(engine.Key)), b, 0, 0)
	if !ok {
		return false, nil
	}
	return true, h.finishWrite(ctx, call, m)
}

// validateRead reports whether an optimistic (lock-free) read saw a consistent value, that is, whether no writer
// interfered. The last three parameters are results of that read. If the value is consistent, validateRead also
// waits until the write that produced it is as durable as the sync policy requires. An error means that this wait
// failed, and the caller must then not return the value to the user.
func (h *rawHandle) validateRead(ctx context.Context, at *engine.Seqlock, version uint64, seen engine.ReadResult) (ok bool, err error) {
	position, ok := h.tgt.Engine.Validate(at, version, seen)
	if !ok {
		return false, nil
	}
	return true, h.finishRead(ctx, position)
}

// multiKey holds the reusable buffers of GetMany and SetMany.
type multiKey struct {
	keys   []engine.Key
	reads  []engine.OptimisticRead
	values [][]byte
	buf    []byte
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
	clear(m.values)
	m.reads = m.reads[:0]
	m.values = m.values[:0]
	multiKeyPool.Put(m)
}

// mgetFast reads m.keys without locking, and passes the values to take, which decodes them as d specifies. It may call
// take even if handled is false.
func mgetFast(ctx context.Context, e *engine.Engine, m *multiKey, d descriptor, take func([][]byte) error) (handled bool, err error) {
	m.reads = slices.Grow(m.reads, len(m.keys))[:len(m.keys)]
	if !e.ReadOptimisticMany(ctx, m.keys, m.reads) {
		return false, nil
	}
	for i := range m.reads {
		m.values = append(m.values, optimisticBytes(m.reads[i].Value, m.reads[i].Result))
	}
	// Writers may be changing the values, so they must be copied before the validation, and parsed after it. take
	// parses scalars, and copies everything else.
	if !d.isScalar() {
		_ = take(m.values)
	} else if !m.copyScalars() {
		return false, nil
	}
	position, ok := e.ValidateMany(m.reads)
	if !ok {
		return false, nil
	}
	if d.isScalar() {
		_ = take(m.values)
	}
	return true, e.FinishFastRead(ctx, &m.keys[0], position)
}

// copyScalars replaces m.values with copies in m.buf. It returns false if that would cost more than locking the keys.
func (m *multiKey) copyScalars() bool {
	m.buf = m.buf[:0]
	for i, b := range m.values {
		start := len(m.buf)
		if start+len(b) > maxPooledBytes {
			return false
		}
		if len(b) > 0 {
			m.buf = append(m.buf, b...)
			m.values[i] = m.buf[start:]
		}
	}
	return true
}
