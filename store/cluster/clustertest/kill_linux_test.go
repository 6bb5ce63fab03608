package clustertest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/types"
)

func TestWriteAfterKillWaitsForNextLeader(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, func(_ int, o *cluster.Options) { o.Timeout = testenv.RealTimeout })
	leader := c.Leader("k")
	counter := types.NewCounter(c.Node((leader+1)%3).Store(), "k")
	ctx := context.Background() // with it, no goroutine reads the connection to the leader between calls
	require.NoError(t, counter.Set(ctx, 1))

	c.Kill(leader)
	n, err := counter.Incr(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 2, n)
}
