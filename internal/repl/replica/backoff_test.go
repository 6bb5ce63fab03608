package replica

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBackoff(t *testing.T) {
	const ms = time.Millisecond
	var (
		refused   = attempt{err: io.EOF}
		failed    = attempt{err: io.EOF, fullSync: true}
		synced    = attempt{err: io.EOF, fullSync: true, followed: true, id: "a"}
		restarted = attempt{err: io.EOF, fullSync: true, followed: true, id: "b"}
		unknown   = attempt{err: &CommandError{}, followed: true, id: "a"}
		garbage   = attempt{err: ErrProtocol, followed: true, id: "a"}
		healthy   = attempt{err: &CommandError{}, followed: true, id: "a", uptime: healthyUptime}
	)
	for name, c := range map[string]struct {
		attempts []attempt
		want     []time.Duration
	}{
		"primary is down":         {[]attempt{refused, refused, refused}, []time.Duration{10 * ms, 20 * ms, 40 * ms}},
		"full sync fails":         {[]attempt{failed, failed, refused, failed}, []time.Duration{500 * ms, 1000 * ms, 40 * ms, 2000 * ms}},
		"cut after each sync":     {[]attempt{synced, synced, synced}, []time.Duration{10 * ms, 500 * ms, 1000 * ms}},
		"primary restarts":        {[]attempt{synced, restarted}, []time.Duration{10 * ms, 10 * ms}},
		"stream is not RESP":      {[]attempt{garbage, garbage}, []time.Duration{500 * ms, 1000 * ms}},
		"reset by a healthy link": {[]attempt{unknown, unknown, healthy}, []time.Duration{500 * ms, 1000 * ms, 500 * ms}},
	} {
		var b backoff
		var got []time.Duration
		for _, a := range c.attempts {
			got = append(got, b.next(a))
		}
		require.Equal(t, c.want, got, name)
	}

	var b backoff
	for range 100 {
		b.next(failed)
	}
	require.Equal(t, time.Minute, b.next(failed))
	require.Equal(t, time.Second, b.next(refused))
}
