package table

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/cluster/clustertest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types/table"
)

// A call that waited for the replica to become a primary would take hours, and make the test time out.
func TestRemoteStoreOnReplica(t *testing.T) {
	eachRedis(t, func(t *testing.T, server string) {
		primary := oracle.NodeAt(t, startServer(t, server, "--repl-diskless-sync-delay", "0"))
		replica := oracle.NodeAt(t, startServer(t, server))
		replica.Follow(primary.Addr)
		catchUp := func() { replica.CatchUp(primary) }
		catchUp()
		reader := closeLater(t, remote.New(remote.Options{
			Addresses: []string{replica.Addr}, Timeout: testenv.HangTimeout, RetryTimeout: longTTL,
		}))
		checkReader(t, connect(t, remote.Options{}, primary.Addr), reader, catchUp, nil)
	}, "reside")
}

func TestFollower(t *testing.T) {
	t.Parallel()
	primary := closeLater(t, store.New(store.Options{}))
	follower := closeLater(t, store.New(store.Options{Follower: true}))
	var replicating sync.WaitGroup
	replicating.Go(func() { _ = primary.Replicate(t.Context(), follower.Follower(), replicate.Options{}) })
	t.Cleanup(replicating.Wait)

	catchUp := func() { require.NoError(t, awaitCopy(t.Context(), primary, follower)) }
	catchUp()
	checkReader(t, primary, follower, catchUp, func(err error) { require.ErrorIs(t, err, store.ErrReplica) })
}

func TestReadFromReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ctx := t.Context()
	c := oracle.StartCluster(t, "", 1, 1, "--cluster-node-timeout", "3600000")
	primary := oracle.NodeAt(t, c.Addrs[0])
	replica := oracle.NodeAt(t, c.Addrs[1])
	writer := connect(t, remote.Options{}, primary.Addr)
	filledUsers(t, writer, overBatch)
	replica.CatchUp(primary)

	s := connect(t, remote.Options{ReadFromReplicas: true}, c.Addrs...)
	users := openUsers(t, s, byEmail, byTeam)
	primary.Must("CONFIG RESETSTAT")
	requireUsers(t, users, overBatch)
	require.NotContains(t, primary.Must("INFO commandstats"), "eval", "expected only the replica to run queries")

	// Writes and builds must read from the primary, so they work while the replica is behind.
	storeExpired(t, writer, 1001, 1010)
	replica.CatchUp(primary)
	replica.Must("CLIENT PAUSE 3600000 WRITE")
	users = openUsers(t, s, byEmail, byTeam, byVisits)
	require.NoError(t, users.Insert(ctx, -1, newUser(-1)))
	require.NoError(t, users.Update(ctx, -1, visit))
	require.ErrorIs(t, users.Insert(ctx, -2, newUser(-1)), table.ErrDuplicate)
	require.EqualValues(t, overBatch, must(users.Len(ctx)), "expected the replica's count")
	require.EqualValues(t, -1, found(users.First(ctx, byVisits.Equal(1))).Key)
	replica.Must("CLIENT UNPAUSE")
}

func TestLocalReadsNeedNoLeader(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := clustertest.Start(t, 3, func(_ int, o *cluster.Options) { o.RetryTimeout = testenv.HangTimeout })
	follower := (c.Leader("") + 1) % 3
	node := c.Node(follower)

	// An election can leave the outcome of a write unknown.
	var users *userTable
	fill := func(ctx context.Context) (err error) {
		users, err = table.Open[int64](ctx, node.Local(), "users", byEmail, byTeam)
		for id := int64(1); id <= 11 && err == nil; id++ {
			err = users.SetFor(ctx, id, newUser(id), longTTL)
		}
		if err != nil {
			return err
		}
		if _, err := users.Expire(ctx, 11, shortTTL); err != nil {
			return err
		}
		return errors.Join(awaitExpiry(ctx, node.Store()), awaitCopy(ctx, node.Store(), node.Local()))
	}
	err := fill(t.Context())
	for errors.Is(err, cluster.ErrUnknown) {
		err = fill(t.Context())
	}
	require.NoError(t, err)

	c.Isolate(follower)
	requireUsers(t, users, 10)
	require.Positive(t, found(users.TTL(t.Context(), 1)))
	require.Zero(t, found(users.Get(t.Context(), 11)))
}

func TestOpenOnLocalNeedsNoLeader(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := clustertest.Start(t, 3, func(_ int, o *cluster.Options) { o.RetryTimeout = testenv.HangTimeout })
	follower := (c.Leader("") + 1) % 3
	node := c.Node(follower)

	// The record 10 is left pending. An election can leave the outcome of a write unknown.
	fill := func(ctx context.Context) error {
		users, err := table.Open[int64](ctx, node.Store(), "users", byEmail, byTeam)
		for id := int64(1); id < 10 && err == nil; id++ {
			err = users.Set(ctx, id, newUser(id))
		}
		if err != nil {
			return err
		}
		return openUsers(t, node.Store()).Set(ctx, 10, newUser(10))
	}
	err := fill(t.Context())
	for errors.Is(err, cluster.ErrUnknown) {
		err = fill(t.Context())
	}
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		return must(openUsers(t, node.Local()).Len(t.Context())) == 10
	}, testenv.HangTimeout, time.Millisecond)

	c.Kill((follower + 1) % 3)
	c.Kill((follower + 2) % 3)
	require.Eventually(t, func() bool { return node.Status().Shards[0].Leader == "" }, testenv.HangTimeout, time.Millisecond)
	waited := false
	ctx := command.WithRetryLimit(t.Context(), func(time.Duration) bool {
		waited = true
		return true
	})

	users, err := table.Open[int64](ctx, node.Local(), "users", byEmail, byTeam)
	require.NoError(t, err)
	require.False(t, waited, "only a build may wait for a leader")
	requireUsers(t, users, 10)

	users, err = table.Open[int64](ctx, node.Local(), "users", byEmail, byTeam, byVisits)
	require.NoError(t, err)
	requireUsers(t, users, 10)
	_, err = users.Count(ctx, byVisits)
	require.ErrorIs(t, err, table.ErrIndexNotReady)
	require.ErrorIs(t, err, cluster.ErrUnavailable)
}

// A write that too few replicas have confirmed has still been made on the primary, and returns its result.
func TestUnconfirmedWrites(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	addr := oracle.StartRedis(t)
	s := closeLater(t, remote.New(remote.Options{Addresses: []string{addr}, Wait: 1, Timeout: testenv.RealTimeout}))
	users, err := table.Open[int64](ctx, s, "users", byEmail, byTeam)
	require.NoError(t, err)
	require.ErrorIs(t, users.InsertMany(ctx, newUsers(1, 7)...), remote.ErrUnknown)

	for _, want := range []bool{true, false} {
		existed, err := users.Remove(ctx, 7)
		require.ErrorIs(t, err, remote.ErrUnknown)
		require.Equal(t, want, existed)
	}
	id, err := users.Add(ctx, newUser)
	require.ErrorIs(t, err, remote.ErrUnknown)
	require.EqualValues(t, 8, id)
	got, err := collect(ctx, users, byEmail)
	require.NoError(t, err)
	require.Equal(t, append(newUsers(1, 6), newUsers(8, 8)...), got)
}
