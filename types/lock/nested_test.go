package lock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/lock"
)

func TestNestedWaitFails(t *testing.T) {
	for name, tt := range map[string]struct {
		detach, timeout, otherLock bool
		want                       error
	}{
		"same context":                 {want: lock.ErrNested},
		"with timeout":                 {timeout: true, want: lock.ErrNested},
		"inside another lock":          {otherLock: true, want: lock.ErrNested},
		"detached":                     {detach: true},
		"detached with timeout":        {detach: true, timeout: true},
		"detached inside another lock": {detach: true, otherLock: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := store.New(store.Options{})
				defer func() { _ = s.Close() }()
				do := func(ctx context.Context, key string, f func(context.Context) error) error {
					return lock.New(s, key, lock.Options{}).Do(ctx, func(ctx context.Context, _ int64) error { return f(ctx) })
				}
				again := func(ctx context.Context) error { return do(ctx, "k", func(context.Context) error { return nil }) }
				inner := func(ctx context.Context) error {
					if tt.detach {
						ctx = context.WithoutCancel(ctx)
					}
					if tt.timeout {
						var cancel context.CancelFunc
						ctx, cancel = context.WithTimeout(ctx, time.Hour)
						defer cancel()
					}
					if tt.otherLock {
						return do(ctx, "other", again)
					}
					return again(ctx)
				}

				result := make(chan error, 1)
				require.NoError(t, do(t.Context(), "k", func(ctx context.Context) error {
					go func() { result <- inner(ctx) }()
					synctest.Wait()
					return nil
				}))
				require.ErrorIs(t, <-result, tt.want)
			})
		})
	}
}

func TestWaitWithContextOfLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.New(store.Options{})
		defer func() { _ = s.Close() }()
		lease := mustTry(t, s, "k")
		ctx, cancel := context.WithTimeout(lease.Context(), time.Second)
		defer cancel()
		_, err := lock.New(s, "k", lock.Options{}).Wait(ctx)
		require.ErrorIs(t, err, lock.ErrNested)

		mustTry(t, s.Select(1), "k")
		_, err = lock.New(s.Select(1), "k", lock.Options{}).Wait(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded, "expected to wait for the lock of another database")
	})
}
