package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKilledNodeComesBack(t *testing.T) {
	t.Parallel()
	c := StartCluster(t, "", 1, 1)
	require.Equal(t, "OK", c.ask(0, "SET", "k", "v").Text)
	c.Kill(1)
	require.Zero(t, c.ask(1, "PING"))
	c.Start(1)
	c.Settle()
	require.Equal(t, "1", c.ask(1, "DBSIZE").Text)
}
