package limiter

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// A comparison applies the same requests to the key "k" of two stores: one in Go, and one with takeScript.
type comparison struct {
	*rand.Rand
	t           *testing.T
	native, lua *Limiter
	fast, inTx  int // the number of requests that runFast and runInTx have handled
}

func newComparison(t *testing.T, clock store.Clock) *comparison {
	c := &comparison{Rand: testenv.Rand(t, 0), t: t, native: new(Limiter), lua: new(Limiter)}
	c.both(func(l *Limiter) error {
		l.store = store.New(store.Options{Clock: clock})
		t.Cleanup(func() { _ = l.store.Close() })
		return nil
	})
	return c
}

func (c *comparison) both(f func(*Limiter) error) {
	require.NoError(c.t, f(c.native))
	require.NoError(c.t, f(c.lua))
}

func oneOf[T any](c *comparison, values ...T) T { return values[c.IntN(len(values))] }

// take is like Limiter.take, but often calls one of its implementations directly, to count its uses.
func (c *comparison) take(q request) (state, bool, error) {
	ctx, e, k := c.t.Context(), bridge.Engine(c.native.store), engine.StringKey("k")
	switch c.IntN(3) {
	case 0:
		if d, _, ok := q.runFast(ctx, e, &k); ok {
			c.fast++
			return d.state, d.granted, nil
		}
	case 1:
		if d, _, ok := q.runInTx(ctx, e, k); ok {
			c.inTx++
			return d.state, d.granted, nil
		}
	}
	return c.native.take(ctx, "k", q)
}

// compare applies q to both stores, and compares the results, the stored bytes and the expiration times.
func (c *comparison) compare(q request) (after state, granted bool) {
	after, granted, err := c.lua.runScript(c.t.Context(), "k", q)
	require.Equal(c.t, fmt.Sprint(after, granted, err), fmt.Sprint(c.take(q)), "request %+v", q)
	require.Equal(c.t, bridge.Engine(c.lua.store).Dump(), bridge.Engine(c.native.store).Dump(), "request %+v", q)
	return after, granted
}

func (c *comparison) set(value []byte) {
	c.both(func(l *Limiter) error { return types.NewString[[]byte](l.store, "k").Set(c.t.Context(), value) })
}

// run makes random requests, reservations and refunds under changing limits. advance moves the clock.
func (c *comparison) run(advance func(time.Duration)) {
	for range 150 {
		rate := oneOf(c, 1, 3, 1+c.IntN(10_000), math.MaxInt32)
		per := oneOf(c, time.Millisecond+1, time.Second, time.Hour)
		l, err := New(nil, "", Limit{Rate: rate, Per: per, Burst: oneOf(c, 1, 5, rate)})
		require.NoError(c.t, err)
		for range 20 {
			n := oneOf(c, 0, 1, 1, l.burst, c.IntN(l.burst))
			q := request{l.interval.times(n), l.interval.times(l.burst - n), int64(l.interval.denom), l.layout}
			q.maxDebt.micros += oneOf(c, 0, 0, per, maxSpan).Microseconds()
			after, granted := c.compare(q)
			switch event := c.IntN(10); {
			case event == 0 && granted:
				r := reservation{after: after, before: state{after.at, l.interval.subtract(after.debt, q.cost)}}
				c.both(func(side *Limiter) error {
					side.layout = l.layout
					return side.refund(c.t.Context(), "k", r)
				})
			case event == 1: // as if the clock had gone back, which the system clock cannot do here
				c.set(l.layout.encode(nil, state{after.at + oneOf[int64](c, 1, 1e6), after.debt}))
			}
			debt := after.debt.minus(span{})
			step := oneOf(c, 0, 0, debt/3, debt, debt+time.Second, after.debt.minus(q.maxDebt), -per)
			advance(step + oneOf(c, 0, 0, 300, time.Microsecond, -time.Microsecond))
		}
	}
	require.Greater(c.t, c.inTx, 500, "expected runInTx to handle valid states")
}

func TestTakeMatchesScript(t *testing.T) {
	testenv.Sequential(t)
	t.Run("system clock", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := newComparison(t, nil)
			c.run(func(d time.Duration) { time.Sleep(d); synctest.Wait() })
			require.True(t, c.fast > 500 || invariants.Enabled, "expected runFast to handle valid states")
		})
	})
	t.Run("custom clock", func(t *testing.T) {
		clock := redistest.NewClock(time.Time{})
		c := newComparison(t, clock)
		c.run(func(d time.Duration) { clock.Set(clock.Now().Add(d)) })
		require.Zero(t, c.fast, "expected no fast path with a custom clock")
	})
}

func TestTakeMatchesScriptOnCorruptState(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		c, q := newComparison(t, nil), request{span{1000, 1}, span{5000, 0}, 3, layout{1, 6000, 1000 * intervalScale}}
		c.both(func(l *Limiter) error {
			_, err := types.NewList[int](l.store, "k").PushBack(t.Context(), 1)
			return err
		})
		_, granted := c.compare(q)
		require.False(t, granted, "expected no tokens from a list")
		for range 1000 {
			b := q.layout.encode(nil, state{time.Now().UnixMicro() + oneOf[int64](c, -10, 0, 10), span{2000, 2}})
			switch c.IntN(3) {
			case 0:
				b = append(b, make([]byte, 5000)...)[:oneOf(c, 0, stateSize-1, stateSize+1, 5000)]
			case 1:
				b[c.IntN(len(b))] ^= 1 << c.IntN(8)
			default:
				x := oneOf(c, -1, 0.5, math.Copysign(0, -1), 1<<53-1, 1<<53, 1<<63, math.Inf(1), math.NaN())
				binary.LittleEndian.PutUint64(b[2+8*c.IntN(3):], math.Float64bits(x))
			}
			c.set(b)
			c.compare(q)
		}
	})
}

func TestTakeMatchesScriptInFullStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, second := newComparison(t, nil), span{1e6, 0}
		f := layout{1, 2e6, 1e6 * intervalScale}
		c.compare(request{second, span{}, 1, f})
		for _, l := range []*Limiter{c.native, c.lua} {
			bridge.Engine(l.store).Configure(func(c *engine.Config) { c.MaxMemory = 1 })
		}
		after, _ := c.compare(request{second, span{}, 1, f})
		require.Equal(t, second, after.debt, "expected a denial to need no memory")
		_, granted := c.compare(request{second, second, 1, f})
		require.False(t, granted, "expected no tokens without memory")
	})
}
