//go:build linux

package kubernetes

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// hangTimeout bounds every wait. The rollout of a StatefulSet takes up to four minutes even on an idle machine.
const hangTimeout = 4*time.Minute + testenv.HangTimeout

// await calls check until it succeeds.
func await(t *testing.T, goal string, check func(context.Context) error) {
	t.Helper()
	require.NoError(t, retry(t.Context(), check), "expected %s", goal)
}

// retry calls f until it succeeds or hangTimeout has passed, and returns its last error.
func retry(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, hangTimeout)
	defer cancel()
	err := f(ctx)
	for err != nil && pause(ctx, time.Second) {
		err = f(ctx)
	}
	return err
}

// pause waits until d has passed or ctx is done, and reports whether ctx is still active.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
