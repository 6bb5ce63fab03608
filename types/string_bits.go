package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// The methods in this file treat the stored bytes of a String as an array of bits. Bit 0 is the most significant
// bit of the first byte.

// SetBit sets or clears the bit at offset and returns its previous value. The value is extended with zero bytes as
// needed. SetBit returns ErrOffset if offset is negative, and ErrTooLong if the value would exceed 512 MiB. O(1),
// plus O(n) in the number of bytes by which the value grows.
//
// Redis: SETBIT
func (s String[T]) SetBit(ctx context.Context, offset int64, bit bool) (was bool, err error) {
	return setbit(ctx, &s.raw, offset, bit)
}

func setbit(ctx context.Context, h *rawHandle, offset int64, bit bool) (was bool, err error) {
	switch {
	case offset < 0:
		return false, store.ErrOffset
	case offset > command.MaxBit:
		return false, store.ErrTooLong
	}
	a := command.SetBitArgs{Key: h.key(), Offset: offset}
	if bit {
		a.Bit = 1
	}
	return command.Value(ctx, h.tgt, command.SetBit, h.key(), a)
}

// CountBits returns the number of set bits from bit first to bit last, inclusive, or 0 if the key does not exist.
// Negative offsets count from the end: -1 is the last bit. O(n) in the size of the range.
//
// Redis: BITCOUNT with BIT
func (s String[T]) CountBits(ctx context.Context, first, last int64) (int64, error) {
	return bitcount(ctx, &s.raw, first, last, command.Bits)
}

// CountBitsInBytes is like CountBits, but first and last are byte offsets, as in ReadBytes.
//
// Redis: BITCOUNT
func (s String[T]) CountBitsInBytes(ctx context.Context, first, last int64) (int64, error) {
	return bitcount(ctx, &s.raw, first, last, command.Bytes)
}

func bitcount(ctx context.Context, h *rawHandle, first, last int64, unit command.BitUnit) (int64, error) {
	a := command.BitCountArgs{Key: h.key(), Ranged: true, Start: first, Stop: last, Unit: unit}
	return command.Value(ctx, h.tgt, command.BitCount, h.key(), a)
}
