package types_test

import (
	"context"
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
