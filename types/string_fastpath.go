package types

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
)

// readsOptimistically reports whether Get should try Engine.ReadOptimistic.
func (h *rawHandle) readsOptimistically() bool {
	return h.tgt.Tx == nil && (engine.OptimisticReads || h.tgt.Remote != nil)
}

// decodeUnvalidated is like decodePlain for bytes that a writer may be changing concurrently.
func decodeUnvalidated(d descriptor, b []byte, dst unsafe.Pointer) bool {
	switch d.format() {
	case marshal.Bytes:
		return decodePlain(d, b, dst)
	case marshal.Int:
		if marshal.DecodeShortInt(d.size(), b, dst) {
			return true
		}
	case marshal.Bool:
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

// getFast passes the key's value to d without a transaction. Get has already tried to read plain formats without
// a lock.
func getFast(ctx context.Context, h *rawHandle, d *decoder) (handled bool, err error) {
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
	guard, value, ok := h.tgt.Engine.AcquireString(ctx, h.keyAt(new(engine.Key)), 0, true)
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

// validateRead reports whether an optimistic (lock-free) read saw a consistent value, that is, whether no writer
// interfered. The last three parameters are results of that read. If the value is consistent, validateRead also
// waits until the write that produced it is as durable as the sync policy requires. An error means that this wait
// failed, and the caller must then not return the value to the user.
func (h *rawHandle) validateRead(
	ctx context.Context, at *engine.Seqlock, version uint64, seen engine.ReadResult,
) (ok bool, err error) {
	position, ok := h.tgt.Engine.Validate(at, version, seen)
	if !ok {
		return false, nil
	}
	return true, h.finishRead(ctx, position)
}
