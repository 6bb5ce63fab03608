package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/event"
)

// fastWritesHandled tries each write fast path on the missing key k, which it leaves missing.
func fastWritesHandled(t *testing.T, e *Engine, k Key) (ok [7]bool) {
	ctx, value := t.Context(), []byte("1")
	c, list := e.AcquireWrite(ctx, &k, List, event.RPush, true, 0)
	if ok[0] = list != nil; ok[0] {
		c.Release()
	}
	if c, _, _, ok[1] = e.AcquireSet(ctx, &k, 1, 0, 0); ok[1] {
		c.Release()
	}
	_, _, ok[2] = e.ExpireFast(ctx, &k, 1000, 0, nil)
	_, ok[3] = e.SetFast(ctx, &k, value, 0, 0)
	_, ok[4] = e.SetManyFast(ctx, []Pair{{key("first"), value}, {k, value}}, 0)
	_, _, ok[5] = e.IncrByFast(ctx, &k, 1, 0)
	_, _, ok[6] = e.DeleteFast(ctx, &k)
	return ok
}

// TestOnlyObservedKeysLeaveFastPath uses more keys than interest.counts has elements, so that keys share them.
func TestOnlyObservedKeysLeaveFastPath(t *testing.T) {
	if invariants.Enabled {
		t.Skip("the invariants tag disables the write fast path")
	}
	tracker := func(t *testing.T, e *Engine, x *testTracker) func() bool {
		return func() bool {
			change(t, e, func(tx *Tx) error { tx.Track(&x.Tracker, TrackMode{}); return nil })
			return len(x.drain()) > 0
		}
	}
	for name, observe := range map[string]func(t *testing.T, e *Engine, k Key) (stop func() (notified bool)){
		"watcher": func(t *testing.T, e *Engine, k Key) func() bool {
			w := new(Watch)
			require.NoError(t, e.Watch(t.Context(), w, k, k))
			return func() bool { defer e.Unwatch(w); return stale(t, e, w) }
		},
		"waiter": func(_ *testing.T, e *Engine, k Key) func() bool {
			w := park(e, k, k)
			return func() bool { return !e.Cancel(w) }
		},
		"tracker": func(t *testing.T, e *Engine, k Key) func() bool {
			x := listen(t, e, TrackMode{})
			x.read(e, k)
			return tracker(t, e, x)
		},
		"prefix tracker": func(t *testing.T, e *Engine, k Key) func() bool {
			return tracker(t, e, listen(t, e, TrackMode{Broadcast: true, Prefixes: []string{string(k.B)}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			e, stops := newEngine(t, Options{Stripes: 1}), make([]func() bool, 100)
			put(t, e, "first")
			for i := range stops {
				stops[i] = observe(t, e, key("%03d", i))
			}
			for i, stop := range stops {
				k := key("%03d", i)
				require.False(t, observe(t, e, k)(), "expected no notification without a write")
				require.NotContains(t, fastWritesHandled(t, e, key("other%d", i)), false, "expected the fast path for another key")
				require.NotContains(t, fastWritesHandled(t, e, k), true, "expected no fast path for an observed key")
				pushOne(t, e, k)
				require.True(t, stop(), "expected a notification")
				require.NoError(t, e.delete(k))
				require.NotContains(t, fastWritesHandled(t, e, k), false, "expected the fast path without the observer")
			}
		})
	}
}
