package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// holdShared reserves k for reading, as a View does, until release is called.
func holdShared(t *testing.T, e *Engine, k Key) (release func()) {
	lease, _ := e.Lease(context.Background())
	require.NoError(t, lease.Begin([]Key{k}, true))
	return func() {
		_, _ = lease.Rollback()
		lease.End()
	}
}

// recordOf returns the record of a transaction that sets the named keys.
func recordOf(t *testing.T, names ...string) Record {
	e := newEngine(t, Options{})
	log := new(recorder)
	e.Attach(e.Tap(log.sink))
	change(t, e, func(tx *Tx) error {
		for _, name := range names {
			require.NoError(t, tx.PutString(key("%s", name), []byte("v"), 0))
		}
		return nil
	})
	return log.records[0]
}

func TestReplicationWaitsHonorContext(t *testing.T) {
	calls := map[string]func(context.Context, *testing.T, *Engine) error{
		"first key of a record": func(ctx context.Context, t *testing.T, e *Engine) error {
			return NewApplier(e).ApplyCtx(ctx, recordOf(t, "held", "other"))
		},
		"later key of a record": func(ctx context.Context, t *testing.T, e *Engine) error {
			return NewApplier(e).ApplyCtx(ctx, recordOf(t, "other", "held"))
		},
		"libraries": func(ctx context.Context, _ *testing.T, e *Engine) error {
			return e.mergeLibraries(ctx, Libraries{{Name: "lib"}}, false)
		},
		"pause": func(ctx context.Context, _ *testing.T, e *Engine) error {
			release, _ := e.PauseWrites(context.Background())
			time.AfterFunc(time.Minute, release)
			_, err := e.PauseWrites(ctx)
			return err
		},
	}
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newEngine(t, Options{})
				time.AfterFunc(time.Minute, holdShared(t, e, key("held")))
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				require.ErrorIs(t, call(ctx, t, e), context.DeadlineExceeded)

				time.Sleep(time.Hour)
				require.Zero(t, e.Position())
				require.Empty(t, e.Dump())
			})
		})
	}
}

func TestSwapDataUnlocksAfterPanic(t *testing.T) {
	e := newEngine(t, Options{})
	put(t, e, "old")
	src := e.NewTemp()
	require.Panics(t, func() {
		_ = e.SwapData(t.Context(), src, func(*Tx) (int64, error) { panic("bug") })
	})
	require.True(t, exists(t, e, key("old")))
	require.NoError(t, e.SwapData(context.Background(), src, nil))
}

func TestWaitHookRunsOnlyForWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Options{Stripes: 1})
		var waits []time.Duration
		ctx := WithWaitHook(t.Context(), func(ctx context.Context, wait func(context.Context) error) error {
			start := time.Now()
			err := wait(ctx)
			waits = append(waits, time.Since(start))
			return err
		})
		time.AfterFunc(time.Minute, holdShared(t, e, key("held")))

		require.NoError(t, NewApplier(e).ApplyCtx(ctx, recordOf(t, "a", "b")))
		require.Empty(t, waits)
		require.NoError(t, NewApplier(e).ApplyCtx(ctx, recordOf(t, "a", "held")))
		require.NoError(t, e.SwapData(ctx, e.NewTemp(), nil))
		require.Equal(t, []time.Duration{time.Minute}, waits)
	})
}
