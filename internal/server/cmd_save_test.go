package server

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
)

// startDurable starts a server whose store is persisted to in-memory backends, unless o specifies others.
func startDurable(t testing.TB, o durable.Options) (s *Server, addr string) {
	e := engine.New(engine.Options{})
	if o.Snapshots == nil {
		o.Snapshots = new(persist.MemorySnapshots)
	}
	if o.Log == nil {
		o.Log = new(persist.MemoryLog)
	}
	o.Config.GrowthPercent, o.Config.GrowthMinSize = 100, 64<<20
	k, err := durable.Open(t.Context(), e, o)
	require.NoError(t, err)
	t.Cleanup(func() {
		e.Close()
		require.NoError(t, k.Close())
	})
	return startOn(t, e, k, Options{Debug: true})
}

// TestSaveScripts runs the test scripts against a server with persistence.
func TestSaveScripts(t *testing.T) {
	oracle.RunAll(t, "testdata/*.script", func(t *testing.T) (string, func(*testing.T)) {
		_, addr := startDurable(t, durable.Options{LogOff: true})
		return addr, nil
	})
}

// TestInfoCountsKeysExpiredAtLoad checks that rdb_last_load_keys_expired and rdb_last_load_keys_loaded match Redis.
func TestInfoCountsKeysExpiredAtLoad(t *testing.T) {
	own := func(t *testing.T) string {
		_, addr := startDurable(t, durable.Options{LogOff: true})
		return addr
	}
	for name, start := range map[string]func(t *testing.T) string{"redis": func(t *testing.T) string { return oracle.StartRedis(t) }, "reside": own} {
		t.Run(name, func(t *testing.T) {
			p := dial(t, start(t))
			p.do("DEBUG SET-ACTIVE-EXPIRE 0", "+OK\r\n")
			for i := range 30 {
				// Not PEXPIRE, with which Redis 7.0 may delete the key at once.
				p.do(fmt.Sprintf("SET k%d v PX %d", i, 1+i%3*1_000_000), "+OK\r\n")
			}
			p.do("DEBUG SLEEP 0.01", "+OK\r\n")
			p.do("DEBUG RELOAD", "+OK\r\n")
			require.Contains(t, p.ask("INFO persistence"), `\r\nrdb_last_load_keys_expired:10\r\nrdb_last_load_keys_loaded:20\r\n`)
		})
	}
}
