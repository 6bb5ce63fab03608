package remote_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

var kills = flag.Int("kills", 1, "how often TestFailover kills a primary")

// load pushes numbers to lists on all shards until stop is called. stop checks that the lists contain every
// acknowledged number exactly once.
func load(t *testing.T, s *store.Store) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	acked, unknown := make([][]int, 8), make([]int, 8)
	for w := range acked {
		work.Go(func() {
			l := types.NewList[int](s, fmt.Sprint("list", w))
			for i := 0; ctx.Err() == nil; i++ {
				if _, err := l.PushBack(context.WithoutCancel(ctx), i); errors.Is(err, remote.ErrUnknown) {
					unknown[w]++
				} else if _, failed := l.Len(context.WithoutCancel(ctx)); err != nil || failed != nil {
					t.Error(err, failed)
				} else {
					acked[w] = append(acked[w], i)
				}
				<-time.After(10 * time.Millisecond)
			}
		})
	}
	return func() {
		cancel()
		work.Wait()
		all, doubtful := 0, 0
		for w := range acked {
			have := must(types.NewList[int](s, fmt.Sprint("list", w)).Range(t.Context(), 0, -1))
			require.IsIncreasing(t, have)
			require.Empty(t, slices.DeleteFunc(slices.Clone(acked[w]), func(i int) bool { _, there := slices.BinarySearch(have, i); return there }))
			all, doubtful = all+len(acked[w]), doubtful+unknown[w]
		}
		require.Positive(t, all)
		t.Logf("%d writes were acknowledged, of %d the outcome was unknown", all, doubtful)
	}
}

func TestFailover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := oracle.StartCluster(t, valkeyOrRedis(t), 3, 1, "--appendonly", "yes", "--cluster-node-timeout", "1000")
	s := open(t, remote.Options{Wait: 1, RetryTimeout: time.Minute}, c.Addrs...)
	defer load(t, s)()
	r := testenv.Rand(t, 0)
	for killed := 0; killed < *kills; {
		<-time.After(200 * time.Millisecond)
		i := r.IntN(len(c.Addrs))
		_, port, ok := strings.Cut(oracle.NodeAt(t, c.Addrs[i]).Info("slave0"), "port=")
		if !ok {
			continue
		}
		port, _, _ = strings.Cut(port, ",")
		c.Kill(i)
		oracle.NodeAt(t, "127.0.0.1:"+port).Await("role", "master")
		c.Start(i)
		c.AwaitStable()
		killed++
	}
}

func TestAllNodesAreKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := oracle.StartCluster(t, valkeyOrRedis(t), 3, 1, "--appendonly", "yes", "--appendfsync", "always", "--cluster-node-timeout", "15000")
	s := open(t, remote.Options{RetryTimeout: time.Minute}, c.Addrs...)
	defer load(t, s)()
	until(t, func() bool { return must(types.NewList[int](s, "list0").Len(t.Context())) > 20 })
	for i := range c.Addrs {
		c.Kill(i)
	}
	for i := range c.Addrs {
		c.Start(i)
	}
}

func TestOnACluster(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := oracle.StartCluster(t, "", 3, 1)
	s, ctx := open(t, remote.Options{}, c.Addrs[0]), t.Context()
	t.Run("keys of several slots", func(t *testing.T) {
		var e *remote.SlotsError
		require.ErrorAs(t, s.Rename(ctx, "{user:1}:cart", "old"), &e)
		require.Equal(t, &remote.SlotsError{Keys: []string{"{user:1}:cart", "old"}, Tag: "{user:1}"}, e)
		require.ErrorAs(t, s.Rename(ctx, "old", "{user:1}:cart"), &e)
		require.Equal(t, "{user:1}", e.Tag)
		_, err := s.Watch(ctx, "a", "b")
		require.ErrorContains(t, err, `["a" "b"] are in different slots`)
		_, err = s.Select(1).Len(ctx)
		require.Error(t, err)
	})
	t.Run("reads from replicas", func(t *testing.T) {
		n := types.NewCounter(open(t, remote.Options{ReadFromReplicas: true, Wait: 1}, c.Addrs...), "n")
		require.Equal(t, must(n.Incr(ctx)), value(n.Get(ctx)))
		for _, addr := range c.Addrs {
			node := oracle.NodeAt(t, addr)
			require.False(t, node.Info("role") == "master" && strings.Contains(node.Must("INFO commandstats"), "cmdstat_get:"))
		}
		_, err := types.NewCounter(open(t, remote.Options{Wait: 2, Timeout: time.Second}, c.Addrs...), "n").Incr(ctx)
		require.ErrorIs(t, err, remote.ErrUnknown)
	})
	t.Run("a near cache", func(t *testing.T) {
		near := open(t, nearOptions(time.Hour), c.Addrs...)
		for i := range 20 {
			key := fmt.Sprint("near:", i/2)
			want := must(types.NewCounter(s, key).Incr(ctx))
			until(t, func() bool { return value(types.NewCounter(near, key).Get(ctx)) == want })
		}
		require.Positive(t, near.Stats().Memory)
	})
	t.Run("there and back", func(t *testing.T) {
		here, back := local(t), local(t)
		must(types.NewCounter(s, "left over").Incr(ctx))
		require.ErrorContains(t, remote.Copy(ctx, s, here, remote.CopyOptions{}), "set CopyOptions.Replace")
		copyWhileWritten(t, s, here)
		copyWhileWritten(t, back, s)
	})
}

func copyWhileWritten(t *testing.T, dst, src *store.Store) {
	ctx, stream := t.Context(), types.NewStream[int](src, "stream")
	for i := range testenv.Race(1000, 3000) {
		must(types.NewString[int](src, fmt.Sprint("k", i)).SetWith(ctx, i, types.SetOptions{Expiry: types.After(5 * time.Hour)}))
	}
	must(stream.Add(ctx, 1))
	must(stream.Group("g").Create(ctx, types.EntryID{}))
	message := must(firstOf(stream.Group("g").Messages(ctx, "ada")))
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() {
		r := testenv.Rand(t, 0)
		for writing.Err() == nil {
			must(types.NewCounter(src, fmt.Sprint("k", r.IntN(200))).Incr(ctx))
			must(src.Delete(ctx, fmt.Sprint("k", r.IntN(200))))
			<-time.After(time.Millisecond)
		}
	})
	require.NoError(t, remote.Copy(ctx, dst, src, remote.CopyOptions{Replace: true, Cutover: func(context.Context) error {
		stop()
		writer.Wait()
		_, err := message.Ack(ctx) // XACK sends no invalidation
		return err
	}}))
	content := func(s *store.Store) string {
		keys := slices.Sorted(slices.Values(must(s.Keys(ctx, "*"))))
		return fmt.Sprint(keys, must(types.GetMany[int](ctx, s, keys...)), value(s.ExpireTime(ctx, "k999")), must(stream.In(s).Range(ctx, types.EntryID{}, types.LastID, 0)),
			must(stream.In(s).Group("g").Pending(ctx, types.EntryID{}, types.LastID, 0)))
	}
	require.Equal(t, content(src), content(dst))
}

func TestShadowReportsTheFirstDifference(t *testing.T) {
	t.Parallel()
	server, ctx := oracle.NodeAt(t, oracle.StartRedis(t)), t.Context()
	var told []string
	s := remote.Shadow(local(t), open(t, remote.Options{}, server.Addr), func(d remote.Difference) { told = append(told, d.String()) })
	defer func() { _ = s.Close() }()
	n := types.NewCounter(s, "n")
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() { must(n.Incr(ctx)) })
	}
	all.Wait()
	require.Empty(t, told)
	require.Equal(t, "51", server.Must("INCR n"))
	require.EqualValues(t, 50, value(n.Get(ctx)))
	require.EqualValues(t, 51, must(n.Incr(ctx)))
	require.Equal(t, []string{`get ["n"]: the results differ`}, told)
}

// The two stores are never asked at the same instant, so a message can be idle for long enough in only one of them.
func TestShadowClaimsTheMessagesThatTheStoreFindsIdle(t *testing.T) {
	t.Parallel()
	for name, aheadIndex := range map[string]int{"in the store": 0, "in the shadow": 1} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			var clocks [2]*redistest.Clock
			var stores [2]*store.Store
			for i := range stores {
				clocks[i] = redistest.NewClock(time.Unix(1e9, 0))
				stores[i] = store.New(store.Options{Clock: clocks[i]})
				defer func() { _ = stores[i].Close() }()
			}
			s := remote.Shadow(stores[0], stores[1], func(d remote.Difference) { t.Error(d) })
			defer func() { _ = s.Close() }()
			stream := types.NewStream[int](s, "s")
			group := stream.Group("g")
			must(group.Create(ctx, types.EntryID{}))
			require.NoError(t, stream.AddAs(ctx, types.EntryID{Ms: 1}, 1))
			require.NoError(t, stream.AddAs(ctx, types.EntryID{Ms: 2}, 2))
			next := func(g types.Group[int], consumer string) types.EntryID {
				for m, err := range g.Messages(ctx, consumer) {
					require.NoError(t, err)
					return m.ID
				}
				return types.EntryID{}
			}
			next(group, "ada")

			clocks[aheadIndex].Advance(2 * time.Hour)
			want := types.EntryID{Ms: uint64(1 + aheadIndex)}
			require.Equal(t, want, next(group.Retry(time.Hour, 0), "bob"))
		})
	}
}

func TestOptionsOnRestrictedCluster(t *testing.T) {
	t.Parallel()
	users := map[string]string{"default": "on nopass ~* &* +@all -cluster|nodes -readonly"}
	o := redistest.ClusterOptions{Shards: 1, Replicas: 1, Ports: true}
	o.Node.Server.ACL = &resp.ACL{Users: users}
	addrs := redistest.NewCluster(t, o).Addrs()
	s := open(t, remote.Options{ReadFromReplicas: true}, addrs...)
	require.ErrorContains(t, errOf(s.Len(t.Context())), "+cluster|nodes")
	require.ErrorIs(t, errOf(s.Exists(t.Context(), "k")), store.ErrOptions)
}
