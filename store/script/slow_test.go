package script_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// stripeOf returns the stripe of a key in a store with the default 64.
func stripeOf(key string) uint64 { return engine.HashOf([]byte(key)) >> 58 }

// keyInStripe returns a key in the given stripe.
func keyInStripe(stripe uint64) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); stripeOf(key) == stripe {
			return key
		}
	}
}

// TestCallsBesideEndlessScript checks that calls on other stripes proceed while a script loops. A call that wrongly
// waits for the script hangs the test.
func TestCallsBesideEndlessScript(t *testing.T) {
	slowKey, otherKey := keyInStripe(63), keyInStripe(0)
	alone := func(ctx context.Context, s *store.Store, code *script.Script[any]) error {
		_, err := code.Run(ctx, s, []string{slowKey})
		return err
	}
	inUpdate := func(ctx context.Context, s *store.Store, code *script.Script[any]) error {
		return s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			_, err := code.Run(ctx, tx, []string{slowKey})
			return err
		}, slowKey)
	}
	for _, loop := range []string{"", "redis.call('get', KEYS[1])"} {
		for _, run := range []func(context.Context, *store.Store, *script.Script[any]) error{alone, inUpdate} {
			s := store.New(store.Options{})
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 2)
			go func() {
				ended <- run(ctx, s, script.New[any]("redis.call('set', KEYS[1], 1) while true do "+loop+" end"))
			}()
			for s.Stats().Memory == 0 {
				runtime.Gosched()
			}

			brief, stop := context.WithTimeout(t.Context(), 20*time.Millisecond)
			_, err := types.NewCounter(s, slowKey).Incr(brief)
			stop()
			require.ErrorIs(t, err, context.DeadlineExceeded)

			// A backup needs all stripes, but must not hold the others while it waits.
			go func() { _, err := s.Backup(t.Context(), io.Discard); ended <- err }()
			for began := time.Now(); time.Since(began) < 50*time.Millisecond; {
				if _, failed := types.NewCounter(s, otherKey).Incr(t.Context()); failed != nil {
					t.Fatal(failed)
				}
			}

			cancel()
			require.ErrorIs(t, errors.Join(<-ended, <-ended), context.Canceled)
			require.NoError(t, s.Close())
		}
	}
}
