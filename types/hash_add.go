package types

import (
	"context"
	"math"
	"reflect"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// Add adds n, which may be negative, to the integer in a field and returns the result. A missing field counts as 0.
// Add returns ErrNotInteger if the field's value is not an integer, and ErrOverflow if the result does not fit in V or
// in an int64. It stores decimal text, so it returns ErrEncode unless V is a number or a string, or has a codec that
// reads such text. O(1).
//
// Redis: HINCRBY
func (h Hash[F, V]) Add(ctx context.Context, field F, n int64) (sum int64, err error) {
	within := command.AnyInt
	if d := h.raw.valueDescriptor(); d != int64Descriptor && d != stringDescriptor {
		within, err = integersOf[V](&h.raw)
		if err != nil {
			return 0, err
		}
	}
	if sum, handled, err := hincrbyFast(ctx, &h.raw, refTo(&field), n, within); handled {
		return sum, err
	}
	return hincrby(ctx, &h.raw, encode(codecOf[F](&h.raw), field), n, within)
}

func hincrby(ctx context.Context, h *rawHandle, field operand, n int64, within command.IntRange) (int64, error) {
	return withMember(ctx, h, engine.Hash, adds, field, func(at *command.Target) (int64, int, error) {
		a := command.HIncrByArgs{Key: h.keyFor(field.pooled), Field: field.name(), By: n, Within: within}
		if at.Remote != nil && at.Tx != nil && within.IsLimited() {
			// The transaction queues the plain command, and runs again if the field changes before the commit.
			if err := checkSum(ctx, at, a); err != nil {
				return 0, 0, err
			}
			a.Within = command.AnyInt
		}
		sum, err := command.Value(ctx, at, command.HIncrBy, h.key(), a)
		return sum, 0, err
	})
}

// checkSum returns ErrOverflow if the result of HINCRBY would be out of range.
func checkSum(ctx context.Context, at *command.Target, a command.HIncrByArgs) error {
	return command.Do(ctx, at, command.HGet, a.Key, command.FieldArgs{Key: a.Key, Field: a.Field}, func(b []byte) error {
		old, isInteger := arg.ParseInt(b)
		if (isInteger || b == nil) && !a.Within.HasSum(old, a.By) {
			return store.ErrOverflow
		}
		return nil
	})
}

// AddFloat adds x to the number in a field and returns the result. A missing field counts as 0. AddFloat returns
// ErrNotFloat if the field's value is not a number, and ErrInfinite if the result would be infinite or NaN. It returns
// ErrEncode unless V is a float or a string, or has a codec that reads decimal text. O(1).
//
// Redis: HINCRBYFLOAT
func (h Hash[F, V]) AddFloat(ctx context.Context, field F, x float64) (sum float64, err error) {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0, store.ErrInfinite
	}
	if !h.raw.valueDescriptor().readsFloats() {
		if err := checkNumberText[V](&h.raw, "0.5"); err != nil {
			return 0, err
		}
	}
	return hincrbyfloat(ctx, &h.raw, encode(codecOf[F](&h.raw), field), x)
}

func hincrbyfloat(ctx context.Context, h *rawHandle, field operand, x float64) (float64, error) {
	floats := codec{descriptor: describe[float64](), key: h.name()}
	by := encode(floats, x)
	defer by.free()
	return withMember(ctx, h, engine.Hash, adds, field, func(at *command.Target) (float64, int, error) {
		d := decoder{codec: floats}
		a := command.FieldValueArgs{Key: h.keyFor(field.pooled), Field: field.name(), Value: by.data}
		sum, _, err := decode[float64](&d, command.Do(ctx, at, command.HIncrByFloat, h.key(), a, d.take))
		return sum, 0, err
	})
}

// integersOf returns the range of the integers that the values of the hash can be.
func integersOf[V any](h *rawHandle) (command.IntRange, error) {
	if d := h.valueDescriptor(); d.readsIntegers() {
		return d.integerRange(), nil
	}
	return rangeOf(reflect.TypeFor[V]()), checkNumberText[V](h, "10")
}

var errNoNumberText = msgpack.Explain("the call stores a number as decimal text, which the handle would not read back; "+
	"use a handle whose values have a suitable type of number, or the codec types.Text", nil)

// checkNumberText returns an error unless the values of the hash include one that is stored as the number in text.
func checkNumberText[V any](h *rawHandle, text string) error {
	c := valueCodecOf[V](h)
	if v, err := decodeValue[V](c, []byte(text)); err == nil {
		if b, err := appendValue(c, nil, v); err == nil && string(b) == text {
			return nil
		}
	}
	return c.encodeError(reflect.TypeFor[V](), errNoNumberText)
}

func (d descriptor) readsFloats() bool { return d.isVerbatim() || d.format() == marshal.Float }

func (d descriptor) readsIntegers() bool {
	return d.format() == marshal.Int || d.format() == marshal.Uint || d.readsFloats()
}

// integerRange returns the integers that a plain format reads.
func (d descriptor) integerRange() command.IntRange {
	switch d.format() {
	case marshal.Int:
		return command.IntRange{Bits: uint8(d.width()) % 64}
	case marshal.Uint:
		return command.IntRange{Bits: uint8(d.width()) % 64, Unsigned: true}
	}
	return command.AnyInt
}

// rangeOf returns the range of t if it is an integer type, or a pointer to one.
func rangeOf(t reflect.Type) command.IntRange {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return describeType(t).integerRange()
}
