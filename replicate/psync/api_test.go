package psync_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/replicate/psync"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// background runs f and returns the channel of its error.
func background(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

func shortContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestWait(t *testing.T) {
	t.Parallel()
	logged := store.Durability{}
	p := onDisk(t, t.TempDir(), "", logged)
	durable, slow := onDisk(t, t.TempDir(), p.Addr, logged), inMemory(t)
	link := behindProxy(t, p.Node, slow.Node)
	counter := types.NewCounter(p.store, "n")
	for i := range 20 {
		_, err := counter.Incr(t.Context())
		require.NoError(t, err)
		p.Must("PUBLISH news 1") // creates a record that contains only the replication offset
		n, err := psync.Wait(t.Context(), p.store, 2)
		require.NoError(t, err)
		require.Equal(t, 2, n)
		require.Equal(t, fmt.Sprint(i+1), slow.Must("GET n"))
	}
	n, err := psync.WaitDurable(t.Context(), p.store, 1)
	require.NoError(t, err)
	require.Equal(t, 1, n, "WaitDurable must count only the replica that has a log")

	link.Stall(true)
	p.Must("INCR n")
	_, err = psync.Wait(t.Context(), p.store, 1)
	require.NoError(t, err)
	n, err = psync.Wait(shortContext(t), p.store, 2)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Equal(t, 1, n)

	_, err = psync.Wait(t.Context(), durable.store, 0)
	require.ErrorIs(t, err, store.ErrReplica)
	waiting := background(func() error { _, err := psync.Wait(t.Context(), p.store, 3); return err })
	require.NoError(t, p.store.Close())
	require.ErrorIs(t, <-waiting, store.ErrClosed)
}

// blockedWrites starts every kind of blocking call that writes. The stream "s" has the group "g".
func blockedWrites(ctx context.Context, s *store.Store) []<-chan error {
	list, zset := types.NewList[string](s, "l"), types.NewZSet[string](s, "z")
	return []<-chan error{
		background(func() error { _, err := list.WaitPopFront(ctx); return err }),
		background(func() error { _, err := list.WaitPopBack(ctx); return err }),
		background(func() error { _, err := list.WaitMove(ctx, list, types.Front, types.Back); return err }),
		background(func() error { _, _, err := types.WaitPopFirst(ctx, types.Front, 1, list); return err }),
		background(func() error { _, err := zset.WaitPopMin(ctx); return err }),
		background(func() error { _, err := zset.WaitPopMax(ctx); return err }),
		background(func() error { _, _, err := types.WaitPopFirstScored(ctx, types.Lowest, 1, zset); return err }),
		background(func() error {
			for _, err := range types.NewStream[string](s, "s").Group("g").Messages(ctx, "c") {
				return err
			}
			return nil
		}),
	}
}

func TestDemotionEndsBlockedWrites(t *testing.T) {
	t.Parallel()
	for name, demote := range map[string]func(n *node, addr string){
		"REPLICAOF": func(n *node, addr string) { n.Follow(addr) },
		"Demote": func(n *node, addr string) {
			go func() { _ = psync.Demote(t.Context(), n.store, psync.Options{Address: addr}) }()
		},
	} {
		p, r, ctx := inMemory(t), inMemory(t), t.Context()
		r.Must("XGROUP CREATE s g $ MKSTREAM")
		calls := blockedWrites(ctx, r.store)
		second := serve(t, r.store, resp.Options{})
		popper, waiter := oracle.NodeAt(t, r.Addr), oracle.NodeAt(t, second.Addr)
		require.NoError(t, popper.Send("BLPOP", "l", "0"))
		require.NoError(t, waiter.Send("WAIT", "1", "0"))
		second.Until("all wait", func() bool {
			return strings.Contains(second.Must("INFO clients"), fmt.Sprintf("blocked_clients:%d\r", len(calls)+2))
		})
		calls = append(calls, background(func() error { _, err := psync.Wait(ctx, r.store, 1); return err }))
		demote(r, p.Addr)
		for _, done := range calls {
			require.ErrorIs(t, <-done, store.ErrReplica, name)
		}
		require.Contains(t, receive(t, popper), "UNBLOCKED", name)
		require.Contains(t, receive(t, waiter), "UNBLOCKED", name)
	}
}

func TestDemote(t *testing.T) {
	t.Parallel()
	p, o := redis(t), resp.Options{ConfigFile: filepath.Join(t.TempDir(), "reside.conf")}
	r := serve(t, store.New(store.Options{}), o)
	p.Must("SET theirs 1")
	r.Must("SET own 1")
	require.ErrorIs(t, psync.Follow(t.Context(), r.store, psync.Options{Address: p.Addr}), replicate.ErrNotFollower)
	for _, bad := range []psync.Options{
		{Address: "127.0.0.1"},
		{Address: "127.0.0.1:99999"},
		{Address: p.Addr, Patterns: []string{"a*"}},
		{Address: p.Addr, Username: "without a password"},
		{Address: p.Addr, Sentinel: psync.Sentinel{Addresses: []string{p.Addr}}},
	} {
		require.Error(t, psync.Demote(t.Context(), r.store, bad))
		r.Must("SET own 1")
	}

	ended := background(func() error { return psync.Demote(t.Context(), r.store, psync.Options{Address: p.Addr}) })
	requireSame(t, p, r.Node)
	require.Contains(t, r.Ask("SET own 2"), "READONLY")
	p.Await("slave0", "port="+strings.Fields(words(r.Addr))[1])
	r.Must("CONFIG REWRITE")
	text, err := os.ReadFile(o.ConfigFile)
	require.NoError(t, err)
	require.Contains(t, string(text), "replicaof "+words(p.Addr))

	require.NoError(t, r.store.Promote(t.Context()))
	require.ErrorIs(t, <-ended, replicate.ErrNotFollower)
	r.Must("SET own 2")
}

func TestEmptyReplicaFailsGoReadsUntilFirstSync(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	p.Must("SET k v")
	link := oracle.StartProxy(t, p.Addr)
	link.Stall(true)
	r.Follow(link.Addr)
	_, _, err := types.NewString[string](r.store, "k").Get(t.Context())
	require.ErrorIs(t, err, store.ErrNotSynced)
	require.Equal(t, ":0", r.Ask("EXISTS k"), "clients must be served as by Redis")

	link.Stall(false)
	r.CatchUp(p.Node)
	v, _, err := types.NewString[string](r.store, "k").Get(t.Context())
	require.NoError(t, err)
	require.Equal(t, "v", v)
}

func TestFailoverLosesNoWrite(t *testing.T) {
	t.Parallel()
	a, b := inMemory(t), inMemory(t)
	b.Follow(a.Addr)
	var acknowledged atomic.Int64
	for _, o := range []psync.FailoverOptions{{To: b.Addr}, {}} {
		_, err := psync.Wait(t.Context(), a.store, 1)
		require.NoError(t, err)
		var writers sync.WaitGroup
		for range 2 {
			writers.Go(func() {
				for n := types.NewCounter(a.store, "n"); ; acknowledged.Add(1) {
					if _, err := n.Incr(t.Context()); err != nil {
						return
					}
				}
			})
		}
		a.Must("INCR n")
		acknowledged.Add(1)
		primary, err := psync.Failover(t.Context(), a.store, o)
		require.NoError(t, err)
		writers.Wait()
		require.Equal(t, b.Addr, primary)
		require.Equal(t, "slave no-failover master", a.Info("role")+" "+a.Info("master_failover_state")+" "+b.Info("role"))
		require.Equal(t, fmt.Sprint(acknowledged.Add(1)), b.Must("INCR n"))
		requireSame(t, b.Node, a.Node)
		a, b = b, a
	}
}

func TestFailoverErrors(t *testing.T) {
	t.Parallel()
	p, r := inMemory(t), inMemory(t)
	failover := func(ctx context.Context, s *store.Store, o psync.FailoverOptions) error {
		_, err := psync.Failover(ctx, s, o)
		return err
	}
	follow(t, p.Addr, psync.Options{}).wait(t)
	require.ErrorIs(t, failover(t.Context(), p.store, psync.FailoverOptions{}), psync.ErrNoCandidate,
		"a follower without a listening port must not be a failover candidate")
	link := behindProxy(t, p.Node, r.Node)
	p.Await("slave1", "online")
	require.ErrorIs(t, failover(t.Context(), p.store, psync.FailoverOptions{To: p.Addr}), psync.ErrNoCandidate)
	require.ErrorIs(t, failover(t.Context(), r.store, psync.FailoverOptions{}), store.ErrReplica)
	require.ErrorContains(t, failover(t.Context(), p.store, psync.FailoverOptions{Force: true}), "requires To and Timeout")

	link.Stall(true)
	p.Must("SET lost 1")
	require.ErrorIs(t, failover(t.Context(), p.store, psync.FailoverOptions{Timeout: time.Millisecond}), context.DeadlineExceeded)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	aborted := background(func() error { return failover(ctx, p.store, psync.FailoverOptions{}) })
	p.Await("master_failover_state", "waiting-for-sync")
	p.Must("FAILOVER ABORT")
	require.ErrorContains(t, <-aborted, "aborted by a client")
	done := background(func() error { return failover(ctx, p.store, psync.FailoverOptions{}) })
	p.Await("master_failover_state", "waiting-for-sync")
	require.ErrorIs(t, psync.Demote(t.Context(), p.store, psync.Options{Address: r.Addr}), psync.ErrFailingOver)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
	p.Must("SET still-primary 1")

	require.NoError(t, failover(t.Context(), p.store, psync.FailoverOptions{To: r.Addr, Timeout: time.Millisecond, Force: true}))
	requireSame(t, r.Node, p.Node)
}
