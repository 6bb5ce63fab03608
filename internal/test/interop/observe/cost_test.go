package observe

import (
	"context"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/metrics/oteltrace"
	"github.com/residedb/reside/types"
)

// instant is a server that answers every call with 1, so that only the client's own work is measured.
type instant struct{ command.Remote }

func (instant) Near(engine.Key) bool { return false }

func (instant) Do(context.Context, *command.Request) (reply.Value, error) {
	return reply.Value{Kind: reply.Integer, N: 1}, nil
}

// operations are the kinds of work that can have spans. Each prepares a store, and returns a function that does the
// work once.
var operations = []struct {
	name    string
	allocs  float64 // without a tracer
	prepare func(testing.TB) (*store.Store, func(context.Context))
}{
	{"call", 0, func(testing.TB) (*store.Store, func(context.Context)) {
		s := store.New(bridge.WithRemote(store.Options{}, command.Target{Engine: engine.New(engine.Options{}), Remote: instant{}}))
		l := types.NewList[int](s, "k")
		return s, func(ctx context.Context) { _, _ = l.Len(ctx) }
	}},
	{"update", 1, func(t testing.TB) (*store.Store, func(context.Context)) {
		s := localStore(t)
		return s, func(ctx context.Context) {
			_ = s.Update(ctx, func(context.Context, *store.Tx) error { return nil }, "k")
		}
	}},
	{"load", 13, func(t testing.TB) (*store.Store, func(context.Context)) {
		s := localStore(t)
		c, err := types.NewCache(s, types.CacheOptions[int, int]{
			Load: func(context.Context, int) (int, bool, error) { return 0, false, nil },
		})
		require.NoError(t, err)
		return s, func(ctx context.Context) { _, _, _ = c.Get(ctx, 1) }
	}},
}

func TestUntracedAllocations(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag adds allocations")
	}
	for _, op := range operations {
		_, run := op.prepare(t)
		fewest := math.Inf(1)
		for range 100 { // under the race detector, sync.Pool drops items at random
			fewest = min(fewest, testing.AllocsPerRun(1, func() { run(t.Context()) }))
		}
		require.LessOrEqual(t, fewest, op.allocs, op.name)
	}
}

func BenchmarkTracing(b *testing.B) {
	provider := sdktrace.NewTracerProvider()
	for _, op := range operations {
		for _, tracer := range []string{"none", "sampled"} {
			b.Run("op="+op.name+"/tracer="+tracer, func(b *testing.B) {
				s, run := op.prepare(b)
				if tracer != "none" {
					oteltrace.Instrument(s, oteltrace.Options{TracerProvider: provider})
				}
				ctx, span := provider.Tracer("test").Start(b.Context(), "request")
				defer span.End()
				b.ReportAllocs()
				for b.Loop() {
					run(ctx)
				}
			})
		}
	}
}
