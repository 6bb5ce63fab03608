package lock_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/lock"
)

// A jobContext is a context type of the program.
type jobContext struct{ context.Context }

func (jobContext) String() string { panic("the description of a context must not be read") }

// A backgroundContext has only the values of its parent, as programs wrote before WithoutCancel existed.
type backgroundContext struct {
	context.Context
	values context.Context
}

func (c backgroundContext) Value(key any) any { return c.values.Value(key) }

func TestNestedWaitFails(t *testing.T) {
	for steps, want := range map[string]error{
		"":                            lock.ErrNested,
		"timeout":                     lock.ErrNested,
		"cancel value timeout cancel": lock.ErrNested,
		"job cancel job timeout job":  lock.ErrNested,
		"lock":                        lock.ErrNested,
		"cancel lock timeout":         lock.ErrNested,
		"detach":                      nil,
		"detach timeout":              nil,
		"detach timeout job":          nil,
		"timeout detach job cancel":   nil,
		"detach lock":                 nil,
		"background":                  nil,
		"background timeout":          nil,
		"lease":                       nil,
	} {
		t.Run(steps, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := store.New(store.Options{})
				defer func() { _ = s.Close() }()
				result := make(chan error, 1)
				require.NoError(t, lock.New(s, "k", lock.Options{}).Do(t.Context(), func(ctx context.Context, _ int64) error {
					go func() { result <- doAfterSteps(ctx, s, strings.Fields(steps)) }()
					synctest.Wait()
					return nil
				}))
				require.ErrorIs(t, <-result, want)
			})
		})
	}
}

// doAfterSteps derives a context from ctx, and takes the lock "k" with it.
func doAfterSteps(ctx context.Context, s *store.Store, steps []string) error {
	if len(steps) == 0 {
		return lock.New(s, "k", lock.Options{}).Do(ctx, func(context.Context, int64) error { return nil })
	}
	rest := func(ctx context.Context, _ int64) error { return doAfterSteps(ctx, s, steps[1:]) }
	switch steps[0] {
	case "timeout":
		ctx, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		return rest(ctx, 0)
	case "cancel": // as errgroup does
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		return rest(ctx, 0)
	case "value":
		return rest(context.WithValue(ctx, jobContext{}, jobContext{}), 0)
	case "job":
		return rest(jobContext{ctx}, 0)
	case "detach":
		return rest(context.WithoutCancel(ctx), 0)
	case "background":
		return rest(backgroundContext{context.Background(), ctx}, 0)
	case "lease": // its context does not end with ctx
		lease, err := lock.New(s, "other", lock.Options{}).Wait(ctx)
		if err != nil {
			return err
		}
		return errors.Join(rest(lease.Context(), 0), lease.Release(ctx))
	}
	return lock.New(s, "other", lock.Options{}).Do(ctx, rest)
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
