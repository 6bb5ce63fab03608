package remote_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store/remote"
)

func TestEvictionWarnings(t *testing.T) {
	redis := func(t testing.TB) string { return oracle.StartRedis(t) }
	for name, tt := range map[string]struct {
		start  func(testing.TB) string
		config string
		queues int
	}{
		"Redis allkeys":  {redis, "maxmemory-policy allkeys-lru", 1},
		"Redis volatile": {redis, "maxmemory-policy volatile-lru", 0},
		"Reside":         {served, "maxmemory-policy allkeys-lru no-evict-keys lock:*", 0},
	} {
		t.Run(name, func(t *testing.T) {
			var log oracle.LogBuffer
			addr := tt.start(t)
			server := oracle.NodeAt(t, addr)
			server.Must("CONFIG SET maxmemory 1gb " + tt.config)
			server.Must("ACL SETUSER default -config")
			s := open(t, remote.Options{Logger: log.Logger()}, addr)
			use := func() {
				evictable.Warn(s, "queue", "mail", "queue:{mail}:ready", false)
				evictable.Warn(s, "lock", "first", "lock:a", true)
			}
			use()
			until(t, func() bool {
				evictable.Warn(s, "lock", "other", "other", true)
				return log.Count("lock's keys") > 0
			})
			require.Zero(t, testing.AllocsPerRun(100, use))
			require.EqualValues(t, 2, s.Stats().Remote.Calls)
			require.NoError(t, s.Close())
			require.Equal(t, tt.queues, log.Count("queue=mail"), log.String())
			require.Equal(t, 1, log.Count("lock's keys"))
			require.Equal(t, name == "Reside", log.Count("lock=other") == 1, log.String())
		})
	}
}

func TestEvictionWarningIsSilentIfInfoIsDenied(t *testing.T) {
	var log oracle.LogBuffer
	addr := served(t)
	server := oracle.NodeAt(t, addr)
	server.Must("CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru")
	server.Must("ACL SETUSER default -info")
	s := open(t, remote.Options{Logger: log.Logger()}, addr)
	evictable.Warn(s, "lock", "", "k", true)
	until(t, func() bool { return s.Stats().Remote.Calls > 0 })
	evictable.Warn(s, "lock", "", "k", true)
	require.NoError(t, s.Close())
	require.NotContains(t, log.String(), "WARN")
}
