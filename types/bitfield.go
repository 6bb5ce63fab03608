package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A BitField is an integer of any width at an offset in a Bitmap, most significant bit first. It lets many small
// numbers share one key. To change several fields atomically, use a transaction.
type BitField struct {
	bitmap Bitmap
	offset int64
	width  int
	signed bool
	rule   command.Overflow
}

// Int returns the signed field of the given width, from 1 to 64 bits, that starts at a bit offset.
func (b Bitmap) Int(offset int64, bits int) BitField {
	return BitField{bitmap: b, offset: offset, width: bits, signed: true}
}

// Uint returns the unsigned field of the given width, from 1 to 63 bits, that starts at a bit offset.
func (b Bitmap) Uint(offset int64, bits int) BitField {
	return BitField{bitmap: b, offset: offset, width: bits}
}

// Saturating returns a copy of the field that clamps a result to its range. By default results wrap around, as Go's
// integers do.
func (f BitField) Saturating() BitField {
	f.rule = command.Saturate
	return f
}

// Checked returns a copy of the field that fails with ErrOverflow, and writes nothing, if a result does not fit. By
// default results wrap around, as Go's integers do.
func (f BitField) Checked() BitField {
	f.rule = command.Fail
	return f
}

// Get returns the field's value. Bits that were never written are 0. Like Set and Add, it returns ErrWidth for an
// invalid width, ErrOffset for a negative offset, and ErrTooLong if the field would extend beyond 2^32 bits. O(1).
//
// Redis: BITFIELD GET, BITFIELD_RO
func (f BitField) Get(ctx context.Context) (int64, error) {
	n, _, err := runBitField(ctx, f, command.BitFieldRO, command.GetInt, 0)
	return n, err
}

// Set sets the field to n and returns its previous value. If the field is Checked and n does not fit, it returns
// ErrOverflow. O(1), plus O(n) in the number of bytes by which the bitmap grows.
//
// Redis: BITFIELD SET
func (f BitField) Set(ctx context.Context, n int64) (old int64, err error) {
	return f.change(ctx, command.SetInt, n)
}

// Add adds n, which may be negative, to the field and returns the result. If the field is Checked and the result
// does not fit, it returns ErrOverflow. O(1), plus O(n) in the number of bytes by which the bitmap grows.
//
// Redis: BITFIELD INCRBY
func (f BitField) Add(ctx context.Context, n int64) (sum int64, err error) {
	return f.change(ctx, command.AddInt, n)
}

func (f BitField) change(ctx context.Context, do command.IntOpKind, n int64) (int64, error) {
	r, ok, err := runBitField(ctx, f, command.BitField, do, n)
	if err == nil && !ok {
		err = store.ErrOverflow
	}
	return r, err
}

func runBitField(
	ctx context.Context, f BitField, def *command.Def[command.BitFieldArgs, []command.MaybeInt],
	do command.IntOpKind, n int64,
) (r int64, ok bool, err error) {
	switch {
	case f.width < 1 || int64(f.width) > command.MaxWidth(f.signed):
		return 0, false, store.ErrWidth
	case f.offset < 0:
		return 0, false, store.ErrOffset
	case f.offset > command.MaxBit+1-int64(f.width):
		return 0, false, store.ErrTooLong
	}
	k := f.bitmap.raw.key()
	op := command.IntOp{Kind: do, Signed: f.signed, Overflow: f.rule, Width: uint8(f.width), Offset: f.offset, Value: n}
	err = command.Do(ctx, f.bitmap.raw.tgt, def, k, command.BitFieldArgs{Key: k, Ops: []command.IntOp{op}}, func(replies []command.MaybeInt) error {
		r = replies[0].N
		ok = replies[0].OK
		return nil
	})
	return r, ok, err
}
