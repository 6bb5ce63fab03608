package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTinyMaxMemoryRejectsWrites checks the usual way to provoke OOM errors: a limit of one byte on an empty store.
func TestTinyMaxMemoryRejectsWrites(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		for _, policy := range []string{"noeviction", "allkeys-lru", "volatile-lru"} {
			c.do("CONFIG SET maxmemory 1 maxmemory-policy "+policy, "+OK\r\n")
			for _, line := range []string{"SET k v", "MSET k v", "HSET k f v", `EVAL "redis.call('INCR', 'k')" 0`} {
				require.Contains(t, c.ask(line), "OOM command not allowed", "%s under %s", line, policy)
			}
			c.do("DEL k\r\nDBSIZE", ":0\r\n:0\r\n")
		}
		c.do("CONFIG SET maxmemory 0\r\nSET k v", "+OK\r\n+OK\r\n")
	})
}
