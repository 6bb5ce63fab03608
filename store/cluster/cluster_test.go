package cluster_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/internal/testcluster"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

func numberedKey(s *store.Store, i int) types.String[int] {
	return types.NewString[int](s, "key:"+strconv.Itoa(i))
}

// forEachKey calls f concurrently for the numbers below n.
func forEachKey(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	errs := make([]error, 200)
	var callers sync.WaitGroup
	for c := range errs {
		callers.Go(func() {
			for i := c; i < n && errs[c] == nil; i += len(errs) {
				errs[c] = f(i)
			}
		})
	}
	callers.Wait()
	require.NoError(t, cmp.Or(errs...))
}

func writeKeys(t *testing.T, s *store.Store, n int) {
	t.Helper()
	forEachKey(t, n, func(i int) error { return numberedKey(s, i).Set(t.Context(), i) })
}

func requireKeys(t *testing.T, s *store.Store, n int) {
	t.Helper()
	forEachKey(t, n, func(i int) error {
		v, ok, err := numberedKey(s, i).Get(t.Context())
		if err == nil && (!ok || v != i) {
			err = fmt.Errorf("key %d: got %d, %t", i, v, ok)
		}
		return err
	})
}

// steady is for tests that tolerate no election, even on an overloaded machine.
func steady(o *cluster.Options) { o.Timeout = 2 * time.Second }

func TestFailoverAndReplacement(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, func(o *cluster.Options) { o.ReplaceAfter = time.Second })
	keys := testenv.Short(1000, 200)
	writeKeys(t, c.Nodes[0].Store(), keys)
	for i := range 3 {
		c.Kill(i)
		requireKeys(t, c.Running()[0].Store(), keys)
		c.Add()
		c.AwaitReady()
	}
	requireKeys(t, c.Running()[0].Local(), keys)
}

func TestEndlessScriptIsStoppedAndNotRetried(t *testing.T) {
	testenv.SkipShort(t, "runs a script for 15 seconds")
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	s := c.Nodes[(c.Leader(0)+1)%3].Store()
	writeKeys(t, s, 1)
	_, err := script.New[int](`redis.call('DEL', KEYS[1]) while true do end`).Run(t.Context(), s, []string{"key:0"})
	require.ErrorContains(t, err, "stopped and rolled back")
	requireKeys(t, s, 1)
	c.Await(func(s cluster.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "a script did not end") })
}

// incrementOn increments counters through a node until stop is called, and adds their number to total.
func incrementOn(t *testing.T, node *cluster.Node, total *atomic.Int64) (stop func()) {
	var stopped atomic.Bool
	var callers sync.WaitGroup
	for i := range 4 {
		callers.Go(func() {
			for pace := time.Tick(2 * time.Millisecond); !stopped.Load(); <-pace {
				if _, err := numberedCounter(node, i).Incr(t.Context()); err != nil {
					t.Error(err)
					return
				}
				total.Add(1)
			}
		})
	}
	return func() { stopped.Store(true); callers.Wait() }
}

func numberedCounter(node *cluster.Node, i int) types.Counter {
	return types.NewCounter(node.Store(), "counter:"+strconv.Itoa(i))
}

func TestRollingRestartFailsNoCall(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, func(o *cluster.Options) { steady(o); o.Shards = 2 })
	keys := testenv.Short(10000, 500)
	writeKeys(t, c.Nodes[0].Store(), keys)
	var total atomic.Int64
	var stops []func()
	for _, node := range c.Nodes {
		stops = append(stops, incrementOn(t, node, &total))
	}
	for i := range c.Nodes {
		stops[i]()
		require.NoError(t, c.Nodes[i].Close())
		c.Open(i)
		stops[i] = incrementOn(t, c.Nodes[i], &total)
		c.AwaitReady()
	}
	for _, stop := range stops {
		stop()
	}
	for i := range 4 {
		n, _, err := numberedCounter(c.Nodes[0], i).Get(t.Context())
		require.NoError(t, err)
		total.Add(-n)
	}
	require.Zero(t, total.Load())
	requireKeys(t, c.Nodes[0].Store(), keys)
}

func TestDataIsDivided(t *testing.T) {
	t.Parallel()
	const keys = 3000
	c := testcluster.Start(t, 6, func(o *cluster.Options) { steady(o); o.Size, o.Shards = 4, 6 })
	writeKeys(t, c.Nodes[0].Store(), keys)
	c.Await(func(s cluster.Status) bool {
		var stored int64
		for _, n := range s.Nodes {
			if n.Leads == 1 {
				stored += n.Keys
			}
		}
		return stored == 3*keys
	})
	for _, n := range c.Nodes[0].Status().Nodes {
		require.InEpsilon(t, keys/2, n.Keys, 0.05)
	}
}

func TestRestartOfAllNodesAtNewAddresses(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, func(o *cluster.Options) { steady(o); o.Dir, o.Shards = t.TempDir(), 2 })
	keys := testenv.Short(1000, 200)
	writeKeys(t, c.Nodes[0].Store(), keys)
	c.Close()
	c.Open(0, 2)
	requireKeys(t, c.Nodes[2].Store(), keys)
}

func TestLeave(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	leaver := c.Nodes[c.Leader(0)]
	writeKeys(t, leaver.Store(), 100)
	require.ErrorIs(t, leaver.Leave(t.Context()), cluster.ErrNoSpare)
	require.True(t, leaver.Ready())

	c.Add()
	c.AwaitReady()
	require.NoError(t, leaver.Leave(t.Context()))
	require.False(t, leaver.Ready())
	requireKeys(t, leaver.Local(), 100)
	require.NoError(t, leaver.Close())
	require.ErrorIs(t, leaver.Err(), store.ErrClosed)
	require.ErrorIs(t, numberedKey(leaver.Store(), 0).Set(t.Context(), 1), store.ErrClosed)
	c.Await(func(s cluster.Status) bool { return len(s.Nodes) == 3 && len(s.Problems) == 0 })
}

// A hookedContext calls a function in Done.
type hookedContext struct {
	context.Context
	onDone func()
}

func (c hookedContext) Done() <-chan struct{} {
	c.onDone()
	return c.Context.Done()
}

func TestNodeStaysAfterPanicInLeave(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	c.Add()
	c.AwaitReady()
	c.Await(func(s cluster.Status) bool { return len(s.Nodes) == 4 && len(s.Problems) == 0 })
	leaver := c.Nodes[c.Leader(0)]
	ctx := hookedContext{t.Context(), func() {
		require.Eventually(t, func() bool { return !leaver.Ready() }, testenv.HangTimeout, time.Millisecond)
		panic("broken context")
	}}
	require.Panics(t, func() { _ = leaver.Leave(ctx) })
	c.AwaitReady()
}

func TestLostMajorityAndRecover(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	i := c.Leader(0)
	survivor := c.Nodes[i]
	writeKeys(t, survivor.Store(), 100)
	c.Kill((i + 1) % 3)
	c.Kill((i + 2) % 3)
	c.Open((i+1)%3, (i+2)%3)
	c.Await(func(s cluster.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "no majority: 1 of 3") })

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := numberedKey(survivor.Store(), 0).Set(ctx, 1)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
	require.ErrorContains(t, err, "no majority")
	require.ErrorIs(t, survivor.Backup(t.Context(), io.Discard), cluster.ErrUnavailable)
	requireKeys(t, survivor.Local(), 100)

	shards, err := c.Nodes[(i+1)%3].Recover(t.Context())
	require.NoError(t, err)
	require.Equal(t, []cluster.RecoveredShard{{From: survivor.Status().Self}}, shards)
	c.AwaitReady()
	c.Kill(i)
	requireKeys(t, c.Running()[0].Store(), 100)
}

func TestEvictionSkipsProtectedKeys(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, func(o *cluster.Options) {
		o.Shards, o.MaxMemory, o.Eviction, o.NoEvict = 2, 10<<10, store.AllKeysRandom, []string{"kept:*"}
	})
	s := c.Nodes[0].Store()
	kept := types.NewString[int](s, "kept:1")
	require.NoError(t, kept.Set(t.Context(), 1))
	writeKeys(t, s, testenv.Short(4000, 1500))
	_, ok, err := kept.Get(t.Context())
	require.NoError(t, err)
	require.True(t, ok, "a protected key must not be evicted")
}

func TestEvictionReachesAllCopies(t *testing.T) {
	t.Parallel()
	const limit = 40 << 10
	c := testcluster.Start(t, 3, func(o *cluster.Options) { o.Shards, o.MaxMemory, o.Eviction = 2, limit, store.AllKeysLRU })
	writeKeys(t, c.Nodes[0].Store(), 4000)
	keys, err := c.Nodes[0].Store().Len(t.Context())
	require.NoError(t, err)
	require.Less(t, keys, int64(2000))
	c.Await(func(s cluster.Status) bool {
		return !slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.Memory < limit*9/10 || n.Memory > limit*11/10 })
	})
}

// TestLocalViewDelaysNothing checks that a View on a node's copies holds up neither the application of entries nor a
// change of leader.
func TestLocalViewDelaysNothing(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, nil)
	writeKeys(t, c.Nodes[0].Store(), 1)
	var views sync.WaitGroup
	defer views.Wait()
	held, release := context.WithCancel(t.Context())
	defer release()
	for _, node := range c.Nodes {
		read := make(chan struct{})
		signal := sync.OnceFunc(func() { close(read) })
		views.Go(func() {
			_ = node.Local().View(held, func(ctx context.Context, tx *store.Tx) error {
				_, _, err := types.NewString[int](tx, "key:0").Get(ctx)
				signal()
				<-held.Done()
				return err
			}, "key:0")
		})
		<-read
	}

	c.Kill(c.Leader(0))
	next := c.Nodes[c.Leader(0)] // on Windows, a write before the election could go to the closed connection
	require.NoError(t, numberedKey(next.Store(), 0).Set(t.Context(), 7))
	for _, node := range c.Running() {
		require.Eventually(t, func() bool {
			n, _, _ := numberedKey(node.Local(), 0).Get(t.Context())
			return n == 7
		}, testenv.HangTimeout, time.Millisecond)
	}
}
