package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// What is here takes the stored bytes of a String for a row of bits. Bit 0 is the highest
// bit of the first byte.

// SetBit sets or clears a bit and returns what it was; the value grows as needed, with
// zeros. ErrTooLong beyond 512 MiB, ErrOffset for a negative offset. O(1), and O(n) of the
// bytes by which the value grows.
//
// Redis: SETBIT
func (s String[T]) SetBit(ctx context.Context, offset int64, bit bool) (was bool, err error) {
	switch {
	case offset < 0:
		return false, store.ErrOffset
	case offset > command.MaxBit:
		return false, store.ErrTooLong
	}
	a := command.SetBitArgs{Key: s.key(), Offset: offset}
	if bit {
		a.Bit = 1
	}
	return command.Value(ctx, s.tgt, command.SetBit, s.key(), a)
}

// CountBits is how many bits are set from the first to the last, both included; negative
// numbers count from the end, -1 is the last bit. 0 if the key is missing. O(n) of the
// bytes in the range.
//
// Redis: BITCOUNT with BIT
func (s String[T]) CountBits(ctx context.Context, first, last int64) (int64, error) {
	return s.countBits(ctx, first, last, command.Bits)
}

// CountBitsInBytes is CountBits for a range of bytes, as ReadBytes has it.
//
// Redis: BITCOUNT
func (s String[T]) CountBitsInBytes(ctx context.Context, first, last int64) (int64, error) {
	return s.countBits(ctx, first, last, command.Bytes)
}

func (s String[T]) countBits(ctx context.Context, first, last int64, unit command.BitUnit) (int64, error) {
	a := command.BitCountArgs{Key: s.key(), Ranged: true, Start: first, Stop: last, Unit: unit}
	return command.Value(ctx, s.tgt, command.BitCount, s.key(), a)
}
