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
