package testenv_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// failureCounter counts failures instead of reporting them.
type failureCounter struct {
	testing.TB
	failures int
}

func (c *failureCounter) Fail() { c.failures++ }

func TestTimeSensitiveRepeatsWithLongerDurations(t *testing.T) {
	var tried []time.Duration
	testenv.TimeSensitive(t, time.Millisecond, func(t testing.TB, d time.Duration) {
		tried = append(tried, d)
		require.Greater(t, d, 5*time.Millisecond)
	})
	require.Equal(t, []time.Duration{time.Millisecond, 5 * time.Millisecond, 25 * time.Millisecond}, tried)
}

func TestTimeSensitiveReportsLastAttempt(t *testing.T) {
	for name, test := range map[string]func(testing.TB, time.Duration){
		"in the test":    func(t testing.TB, _ time.Duration) { t.Fail() },
		"in its cleanup": func(t testing.TB, _ time.Duration) { t.Cleanup(t.Fail) },
	} {
		var c failureCounter
		t.Run(name, func(t *testing.T) {
			c.TB = t
			testenv.TimeSensitive(&c, time.Millisecond, test)
		})
		require.Equal(t, 1, c.failures, name)
	}
}
