package types_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// peeked returns the cached value of the key 1, or 0 if there is none.
func peeked(t *testing.T, c *types.Cache[int, int]) int {
	v, _, err := c.Peek(t.Context(), 1)
	require.NoError(t, err)
	return v
}

func TestCacheRefreshDuringCompute(t *testing.T) {
	const old, refreshed = 10, 20
	load := func(context.Context, int) (int, bool, error) { return refreshed, true, nil }
	for op, want := range map[types.ComputeOp]int{types.ComputeKeep: refreshed, types.ComputeSet: 0, types.ComputeDelete: 0} {
		c, ctx := cacheOn(t, newStore(t), intOptions{Load: load}), t.Context()
		require.NoError(t, c.Set(ctx, 1, old, 0))
		_, _, err := c.Compute(ctx, 1, 0, func(v int, _ bool) (int, types.ComputeOp) {
			_, _, err := c.Refresh(ctx, 1)
			require.NoError(t, err)
			require.Equal(t, refreshed, peeked(t, c))
			return v, op
		})
		require.NoError(t, err)
		require.Equal(t, want, peeked(t, c), "op %d", op)
	}
}

func TestCacheOverlappingRefreshes(t *testing.T) {
	// A step ends the load with the given number. A negative one makes it fail, and 0 sets the key instead.
	type step struct{ load, want int }
	const old, set = 10, 20
	for _, steps := range [][]step{
		{{1, 1}, {2, 2}, {3, 3}},
		{{3, 3}, {2, 3}, {1, 3}},
		{{2, 2}, {1, 2}, {-3, 2}},
		{{-3, old}, {-2, old}, {1, 1}},
		{{-3, old}, {1, 1}, {2, 2}},
		{{-3, old}, {0, set}, {1, set}, {2, set}},
	} {
		loggedBy(t, func(t *testing.T, s *store.Store) {
			var loads atomic.Int32
			outcomes := []chan error{nil, make(chan error), make(chan error), make(chan error)}
			c := cacheOn(t, s, intOptions{Load: func(context.Context, int) (int, bool, error) {
				n := int(loads.Add(1))
				return n, true, <-outcomes[n]
			}})
			require.NoError(t, c.Set(t.Context(), 1, old, 0))
			for range 3 {
				go func() { _, _, _ = c.Refresh(t.Context(), 1) }()
				synctest.Wait()
			}
			for _, next := range steps {
				switch {
				case next.load > 0:
					outcomes[next.load] <- nil
				case next.load < 0:
					outcomes[-next.load] <- errNo
				default:
					require.NoError(t, c.Set(t.Context(), 1, set, 0))
				}
				synctest.Wait()
				require.Equal(t, next.want, peeked(t, c), "%v", steps)
			}
		})
	}
}

// A panickingTracer panics once, at the start or at the end of a load.
type panickingTracer struct {
	tracing.Tracer
	tracing.Span
	atStart bool
	armed   atomic.Bool
}

func (p *panickingTracer) StartLoad(ctx context.Context, _ tracing.Load) (context.Context, tracing.Span) {
	if p.atStart {
		p.End(nil)
	}
	return ctx, p
}

func (p *panickingTracer) End(error) {
	if p.armed.Swap(false) {
		panic("tracer")
	}
}

func TestCacheLoadsAgainAfterPanicOutsideLoader(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	type cache = *types.Cache[int, int]
	for name, call := range map[string]func(context.Context, cache){
		"Get":     func(ctx context.Context, c cache) { _, _, _ = c.Get(ctx, 1) },
		"GetMany": func(ctx context.Context, c cache) { _, _ = c.GetMany(ctx, 1, 2) },
		"Refresh": func(ctx context.Context, c cache) { _, _, _ = c.Refresh(ctx, 1) },
		"stale": func(ctx context.Context, c cache) {
			_ = c.Set(ctx, 1, 1, time.Second)
			time.Sleep(time.Minute)
			_, _, _ = c.Get(ctx, 1)
		},
	} {
		for _, atStart := range []bool{true, false} {
			loggedBy(t, func(t *testing.T, s *store.Store) {
				tracer := &panickingTracer{atStart: atStart}
				tracer.armed.Store(true)
				bridge.Handles(s).SetTracer(tracer)
				load := func(context.Context, int) (int, bool, error) { return 7, true, nil }
				c := cacheOn(t, s, intOptions{Load: load, Stale: time.Hour, MaxRefreshes: 1})
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				func() {
					defer func() { _ = recover() }()
					call(ctx, c)
				}()
				synctest.Wait()
				require.False(t, tracer.armed.Load())

				_, _, err := c.Get(ctx, 1)
				require.NoError(t, err, name)
				synctest.Wait()
				require.Equal(t, 7, peeked(t, c), name)
			})
		}
	}
}

// A fragileContext panics in one call of its methods.
type fragileContext struct {
	context.Context
	callsLeft *atomic.Int64
}

func (c fragileContext) count() {
	if c.callsLeft.Add(-1) == -1 {
		panic("context")
	}
}

func (c fragileContext) Done() <-chan struct{} {
	c.count()
	return c.Context.Done()
}

func (c fragileContext) Err() error {
	c.count()
	return c.Context.Err()
}

func (c fragileContext) Value(key any) any {
	c.count()
	return c.Context.Value(key)
}

// TestCacheReleasesKeysAfterPanic makes each call of the context and of the clock panic in turn.
func TestCacheReleasesKeysAfterPanic(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	for name, call := range map[string]func(context.Context, *intCache){
		"Get":     func(ctx context.Context, c *intCache) { _, _, _ = c.Get(ctx, 2) },
		"stale":   func(ctx context.Context, c *intCache) { _, _, _ = c.Get(ctx, 1) },
		"GetMany": func(ctx context.Context, c *intCache) { _, _ = c.GetMany(ctx, 1, 2, 3) },
		"Refresh": func(ctx context.Context, c *intCache) { _, _, _ = c.Refresh(ctx, 1) },
		"Compute": func(ctx context.Context, c *intCache) { _, _, _ = c.Compute(ctx, 1, 0, increment) },
		"Set":     func(ctx context.Context, c *intCache) { _ = c.Set(ctx, 1, 0, time.Second) },
		"Expire":  func(ctx context.Context, c *intCache) { _, _ = c.Expire(ctx, 1, time.Second) },
		"Delete":  func(ctx context.Context, c *intCache) { _, _ = c.Delete(ctx, 1) },
	} {
		for survived, panicked := int64(0), true; panicked; survived++ {
			synctest.Test(t, func(t *testing.T) {
				clock := &fragileClock{fragileContext{t.Context(), new(atomic.Int64)}}
				clock.callsLeft.Store(-1)
				s := openStore(t, store.Options{Clock: clock, Logger: slog.New(slog.DiscardHandler)})
				load := func(context.Context, int) (int, bool, error) { return 7, true, nil }
				c := cacheOn(t, s, intOptions{Load: load, TTL: time.Second, Stale: time.Hour, MaxRefreshes: 1})
				require.NoError(t, c.Set(t.Context(), 1, 1, 0))
				time.Sleep(time.Minute)
				synctest.Wait()

				clock.callsLeft.Store(survived)
				func() {
					defer func() { _ = recover() }()
					call(clock.fragileContext, c)
				}()
				synctest.Wait()
				panicked = clock.callsLeft.Swap(-1) < 0

				time.Sleep(time.Minute)
				_, err := c.GetMany(t.Context(), 1, 2, 3)
				require.NoError(t, err, "%s after %d calls", name, survived)
				synctest.Wait()
				require.Equal(t, 7, peeked(t, c), "%s after %d calls", name, survived)
				_, _, err = c.Compute(t.Context(), 1, 0, increment)
				require.NoError(t, err)
				require.EqualValues(t, 3, c.Stats().Entries)
			})
		}
	}
}

// A fragileClock counts its calls together with those of a context.
type fragileClock struct{ fragileContext }

func (c *fragileClock) Now() time.Time {
	c.count()
	return time.Now()
}

func (c *fragileClock) AfterFunc(d time.Duration, f func()) store.Timer {
	c.count()
	return time.AfterFunc(d, f)
}

func TestCacheMissInUpdateNamesTheLoader(t *testing.T) {
	s := newStore(t)
	c := cacheOn(t, s, intOptions{Name: "prices", Load: func(ctx context.Context, _ int) (int, bool, error) {
		_, err := s.Exists(ctx, "key")
		return 7, true, err
	}})
	err := s.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
		_, _, err := c.Get(ctx, 1)
		return err
	})
	require.ErrorIs(t, err, store.ErrInTx)
	require.ErrorContains(t, err, `the loader of cache "prices"`)
	require.ErrorContains(t, err, "before the transaction")
}
