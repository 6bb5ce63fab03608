package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestLoweringMaxMemoryEvictsAtOnce checks that eviction does not wait for another command.
func TestLoweringMaxMemoryEvictsAtOnce(t *testing.T) {
	eachServer(t, func(t *testing.T, addr string) {
		c, sub := dial(t, addr), dial(t, addr)
		c.do("CONFIG SET notify-keyspace-events Ee maxmemory-policy allkeys-random", "+OK\r\n")
		sub.ask("SUBSCRIBE __keyevent@0__:evicted")
		for line, reply := range map[string]string{
			"CONFIG SET maxmemory 1":                  "+OK\r\n",
			"MULTI\r\nCONFIG SET maxmemory 1\r\nEXEC": "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n",
		} {
			c.do("CONFIG SET maxmemory 0\r\nSET k v", "+OK\r\n+OK\r\n")
			c.do(line, reply)
			require.Equal(t, `["message" "__keyevent@0__:evicted" "k"]`, sub.read())
		}
	})
}
