package clustertest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/types"
)

func TestExample(test *testing.T) {
	test.Parallel()
	t = test
	Example()
}

// set repeats a write until it succeeds, because a busy machine can cause an election at any time.
func set(t *testing.T, node *cluster.Node, v int64) {
	k := types.NewCounter(node.Store(), "k")
	require.Eventually(t, func() bool { return k.Set(t.Context(), v) == nil }, testenv.HangTimeout, time.Millisecond)
}

func get(t *testing.T, node *cluster.Node) int64 {
	v, _, err := types.NewCounter(node.Store(), "k").Get(t.Context())
	require.NoError(t, err)
	return v
}

func TestIsolateAndHeal(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 3, func(_ int, o *cluster.Options) { o.Shards = 3 })
	old := c.Leader("k")
	c.Isolate(old)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := c.Node(old).Store().Exists(ctx, "k")
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotEqual(t, old, c.Leader("k"))
	set(t, c.Node(c.Leader("k")), 7)
	c.Heal()
	c.AwaitHealthy()
	require.EqualValues(t, 7, get(t, c.Node(old)))
}

func TestRollingKillsKeepDataInMemory(t *testing.T) {
	testenv.SkipShort(t, "waits for three replacements")
	t.Parallel()
	c := clustertest.Start(t, 3, nil)
	set(t, c.Node(0), 7)
	for node := range 3 {
		c.Kill(node)
		c.Restart(node)
		c.AwaitHealthy()
	}
	require.EqualValues(t, 7, get(t, c.Node(0)))
}

func TestRestartKeepsDirectories(t *testing.T) {
	t.Parallel()
	var configured []int
	c := clustertest.Start(t, 3, func(node int, o *cluster.Options) { o.Dir, configured = t.TempDir(), append(configured, node) })
	set(t, c.Node(0), 7)
	c.Stop(0)
	c.Kill(1)
	c.Kill(2)
	c.Restart(0, 1, 2)
	c.AwaitHealthy()
	require.EqualValues(t, 7, get(t, c.Node(0)))
	require.Equal(t, []int{0, 1, 2}, configured)
}

// panickingTB turns a fatal failure into a panic.
type panickingTB struct{ testing.TB }

func (panickingTB) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (panickingTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestMisuseFailsTest(t *testing.T) {
	t.Parallel()
	require.PanicsWithValue(t, "clustertest: cannot start 0 nodes: a cluster needs at least one",
		func() { clustertest.Start(panickingTB{t}, 0, nil) })
	c := clustertest.Start(panickingTB{t}, 1, nil)
	c.AwaitHealthy()
	require.PanicsWithValue(t, "clustertest: cannot restart node 0 while it is running: call Stop or Kill first",
		func() { c.Restart(0) })
	c.Kill(0)
	require.PanicsWithValue(t, "the cluster has no leader: all nodes are stopped or isolated", func() { c.Leader("k") })
}
