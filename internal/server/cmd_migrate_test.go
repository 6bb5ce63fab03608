package server

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
)

// TestMigrateToClosedPort checks that a refused connection is reported as a failed write, as in Redis.
func TestMigrateToClosedPort(t *testing.T) {
	s, addr := start(t, Options{})
	require.NoError(t, s.Start(new(net.Dialer).DialContext))
	addrs := []string{oracle.StartRedis(t), addr}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	require.NoError(t, l.Close())
	for _, addr := range addrs {
		c := dial(t, addr)
		c.do("SET k v", "+OK\r\n")
		reply := c.ask("MIGRATE 127.0.0.1 " + port + " k 0 9000")
		require.Equal(t, "-IOERR error or timeout writing to target instance", reply)
		c.do("EXISTS k", ":1\r\n")
	}
}
