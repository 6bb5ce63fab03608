package testenv_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

func TestAllocatedCountsBytes(t *testing.T) {
	var b []byte
	allocated := testenv.Allocated(func() { b = make([]byte, 8<<20) })
	require.InEpsilon(t, len(b), allocated, 0.1)
}

func TestWakeupsCountsSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sleeps = 10_000
		wakeups := testenv.Wakeups(func() {
			for range sleeps {
				time.Sleep(time.Second)
			}
		})
		// The goroutine that advances the bubble's clock also wakes up.
		require.Greater(t, wakeups, int64(sleeps/2))
		require.Less(t, wakeups, int64(4*sleeps))
	})
}
