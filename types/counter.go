package types

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Counter is a handle for a key that holds a number. It is a String[int64] with atomic arithmetic.
type Counter struct{ String[int64] }

// NewCounter returns a handle for the given key in db, which is a store or a transaction.
func NewCounter(db store.DB, key string) Counter { return Counter{NewString[int64](db, key)} }

// In returns a copy of the handle that operates inside the transaction tx.
func (c Counter) In(tx store.DB) Counter { return Counter{c.String.In(tx)} }

// Add adds n, which may be negative, to the counter and returns the result. A missing key counts as 0. Add returns
// ErrNotInteger if the stored string is not an integer, and ErrOverflow if the result does not fit in an int64.
// O(1).
//
// Redis: INCRBY, DECRBY
func (c Counter) Add(ctx context.Context, n int64) (int64, error) {
	k := c.raw.keyAt(new(engine.Key))
	if c.raw.tgt.Tx == nil {
		call := c.raw.tgt.Engine.StartFastWrite()
		if sum, m, ok := c.raw.tgt.Engine.IncrByFast(ctx, k, n, 0); ok {
			return sum, c.raw.finishWrite(ctx, call, m)
		}
	}
	return command.Value(ctx, c.raw.tgt, command.IncrBy, *k, command.AddArgs{Key: *k, By: n})
}

// AddFor is like Add, but also sets a TTL of d if the key has none, in one atomic step. Later calls do not extend the
// TTL, so the counter covers a fixed window that begins with its first call. AddFor returns ErrExpiry unless d is
// positive. A remote store runs a Lua script. O(1).
//
// Redis: INCRBY, PEXPIRE with NX
func (c Counter) AddFor(ctx context.Context, n int64, d time.Duration) (int64, error) {
	a := command.AddForArgs{Key: c.raw.key(), By: n, TTL: command.MillisOf(d)}
	return command.Value(ctx, c.raw.tgt, command.IncrByFor, a.Key, a)
}

// Incr adds 1 to the counter, as Add does. O(1).
//
// Redis: INCR
func (c Counter) Incr(ctx context.Context) (int64, error) { return c.Add(ctx, 1) }

// Decr subtracts 1 from the counter, as Add does. O(1).
//
// Redis: DECR
func (c Counter) Decr(ctx context.Context) (int64, error) { return c.Add(ctx, -1) }

// AddFloat adds f to the counter and returns the result. It returns ErrNotFloat if the stored string is not a
// number, and ErrInfinite if the result would be infinite or NaN. O(1).
//
// Redis: INCRBYFLOAT
func (c Counter) AddFloat(ctx context.Context, f float64) (sum float64, err error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, store.ErrInfinite
	}
	by := strconv.AppendFloat(make([]byte, 0, 32), f, 'g', -1, 64)
	err = command.Do(ctx, c.raw.tgt, command.IncrByFloat, c.raw.key(), command.AddFloatArgs{Key: c.raw.key(), By: by}, func(b []byte) error {
		sum, err = strconv.ParseFloat(string(b), 64)
		return err
	})
	return sum, err
}

// GetFloat returns the counter as a floating-point number. ok is false if the key does not exist. O(1).
//
// Redis: GET
func (c Counter) GetFloat(ctx context.Context) (f float64, ok bool, err error) {
	return String[float64]{c.raw.withDescriptor(describe[float64]())}.Get(ctx)
}
