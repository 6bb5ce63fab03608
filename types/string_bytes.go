package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// The methods in this file operate on the stored bytes of a String, whatever its type parameter.

// Size returns the length of the encoded value in bytes, or 0 if the key does not exist. O(1).
//
// Redis: STRLEN
func (s String[T]) Size(ctx context.Context) (int64, error) {
	return readLen(ctx, &s.raw, command.StrLen)
}

// AppendTo appends the encoded value to dst and returns the extended slice. It does not allocate if dst has enough
// capacity. ok is false if the key does not exist. O(n) in the size of the value.
//
// Redis: GET
func (s String[T]) AppendTo(ctx context.Context, dst []byte) (b []byte, ok bool, err error) {
	return appendTo(ctx, s.raw, dst)
}

func appendTo(ctx context.Context, h rawHandle, dst []byte) (b []byte, ok bool, err error) {
	if engine.OptimisticReads && h.tgt.Tx == nil {
		if value, at, version, seen := h.tgt.Engine.ReadOptimistic(ctx, h.tgt.DB, h.name(), h.hash); seen != engine.NeedsLock {
			to := append(dst, value...) //nolint:gocritic // dst must stay unchanged for the slow path
			ok, err = h.validateRead(ctx, at, version, seen)
			if ok {
				return to, seen == engine.Present && err == nil, err
			}
		}
	}
	return appendToLocked(ctx, &h, dst)
}

func appendToLocked(ctx context.Context, h *rawHandle, dst []byte) (b []byte, ok bool, err error) {
	if h.tgt.Tx == nil && h.tgt.Remote == nil {
		if l, value, handled := h.tgt.Engine.AcquireString(ctx, h.keyAt(new(engine.Key)), 0, true); handled {
			dst = append(dst, value...)
			err = h.finishRead(ctx, l.Release())
			return dst, value != nil && err == nil, err
		}
	}
	b = dst
	err = command.Do(ctx, h.tgt, command.Get, h.key(), command.KeyArgs{Key: h.key()}, func(value []byte) error {
		b = append(b, value...)
		ok = value != nil
		return nil
	})
	return b, ok, err
}

// AppendBytes appends b to the stored bytes, creating the key if necessary, and returns the new length. It returns
// ErrTooLong if the value would exceed 512 MiB. Amortized O(1).
//
// Redis: APPEND
func (s String[T]) AppendBytes(ctx context.Context, b []byte) (int64, error) {
	return appendBytes(ctx, &s.raw, b)
}

func appendBytes(ctx context.Context, h *rawHandle, b []byte) (int64, error) {
	if len(b) > engine.MaxString {
		return 0, store.ErrTooLong
	}
	return command.Value(ctx, h.tgt, command.Append, h.key(), command.ValueArgs{Key: h.key(), Value: b})
}

// ReadBytes returns the stored bytes from offset first to offset last, inclusive. Negative offsets count from the
// end: -1 is the last byte. O(n) in the size of the result.
//
// Redis: GETRANGE, SUBSTR
func (s String[T]) ReadBytes(ctx context.Context, first, last int64) (part []byte, err error) {
	return getrange(ctx, &s.raw, first, last)
}

func getrange(ctx context.Context, h *rawHandle, first, last int64) (part []byte, err error) {
	a := command.RangeArgs{Key: h.key(), Start: first, Stop: last}
	err = command.Do(ctx, h.tgt, command.GetRange, h.key(), a, func(b []byte) error {
		part = append([]byte{}, b...)
		return nil
	})
	return part, err
}

// WriteBytes overwrites the stored bytes at offset with b and returns the new length. The value is extended with
// zero bytes as needed. WriteBytes returns ErrOffset if offset is negative, and ErrTooLong if the value would
// exceed 512 MiB. O(n) in the size of b.
//
// Redis: SETRANGE
func (s String[T]) WriteBytes(ctx context.Context, offset int64, b []byte) (int64, error) {
	return setrange(ctx, &s.raw, offset, b)
}

func setrange(ctx context.Context, h *rawHandle, offset int64, b []byte) (int64, error) {
	if offset < 0 {
		return 0, store.ErrOffset
	}
	return command.Value(ctx, h.tgt, command.SetRange, h.key(), command.SetRangeArgs{Key: h.key(), Offset: offset, Value: b})
}

// A Match is a contiguous run of bytes that two values have in common. A and B hold the offsets of its first and
// last byte in the first and second value.
type Match struct{ A, B [2]int }

// Common is a longest common subsequence of two values, as returned by LCS.
type Common struct {
	Bytes   []byte  // the subsequence itself
	Matches []Match // the runs that form it, from last to first
}

// LCS returns a longest common subsequence of the stored bytes of a and b. A missing key counts as empty. O(n*m) in
// time and memory.
//
// Redis: LCS
func LCS[T any](ctx context.Context, a, b String[T]) (Common, error) {
	return lcs(ctx, &a.raw, &b.raw)
}

func lcs(ctx context.Context, a, b *rawHandle) (Common, error) {
	args := command.LCSArgs{A: a.key(), B: b.key(), Idx: true}
	r, err := command.ValueKeys(ctx, a.tgt.With(b.tgt), command.LCS, []engine.Key{a.key(), b.key()}, args)
	if err != nil {
		return Common{}, err
	}
	c := Common{Bytes: r.Text}
	for _, m := range r.Matches {
		c.Matches = append(c.Matches, Match(m))
	}
	return c, nil
}
