package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterRestartsKilledNode(t *testing.T) {
	t.Parallel()
	c := StartCluster(t, "", 1, 1)
	require.Equal(t, "OK", c.do(0, "SET", "k", "v").Text)
	c.Kill(1)
	require.Zero(t, c.do(1, "PING"))
	c.Start(1)
	c.AwaitStable()
	require.Equal(t, "1", c.do(1, "DBSIZE").Text)
}

// Without the reservation, 400 random choices among 10,000 ports would all differ in 1 of 3,000 runs.
func TestClusterPortsAreNotShared(t *testing.T) {
	reserved := map[int]bool{}
	for range 400 {
		port := reserveClusterPort(t)
		require.False(t, reserved[port], "port %d must be returned only once", port)
		reserved[port] = true
	}
}
