package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// replication is a running call of Replicate.
type replication struct {
	stop func() // cancels the call and waits for it
	done chan struct{}
	err  error // result of Replicate; valid once done is closed
}

// countingFollower counts full syncs and resumed streams.
type countingFollower struct {
	replicate.Follower
	snapshots, continued atomic.Int64
}

func (c *countingFollower) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	c.snapshots.Add(1)
	return c.Follower.Create(ctx, meta)
}

func (c *countingFollower) Continue(ctx context.Context, at replicate.State) error {
	c.continued.Add(1)
	return c.Follower.Continue(ctx, at)
}

func follow(t testing.TB, primary *store.Store, f replicate.Follower, o replicate.Options) *replication {
	ctx, cancel := context.WithCancel(context.Background())
	r := &replication{done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.err = primary.Replicate(ctx, f, o)
	}()
	r.stop = func() {
		cancel()
		<-r.done
	}
	t.Cleanup(r.stop)
	return r
}

// requireEqual waits for follower to catch up with primary, compares their digests, and syncs the follower's log if
// it has one. Only expiration may modify primary meanwhile.
func requireEqual(t testing.TB, primary, follower *store.Store) {
	t.Helper()
	var want, got string
	rests := func() bool {
		position := primary.Position()
		if follower.Position() != position { // it could catch up after its digest has been computed
			return false
		}
		want, got = storedDigest(t, primary), storedDigest(t, follower)
		return follower.Position() == position && primary.Position() == position
	}
	require.NoError(t, bridge.Engine(follower).AwaitSynced(t.Context()))
	require.Eventually(t, func() bool { return follower.Position() >= primary.Position() }, testenv.HangTimeout, time.Millisecond)
	require.Eventually(t, rests, testenv.HangTimeout, time.Millisecond)
	require.Equal(t, want, got)
	if err := follower.Sync(t.Context()); !errors.Is(err, store.ErrNoBackend) {
		require.NoError(t, err)
	}
}

// storedDigest returns a digest of s that includes expired keys. Unlike Store.Digest, it changes only with the position,
// and not as the clock advances.
func storedDigest(t testing.TB, s *store.Store) string {
	d, err := bridge.Engine(s).Digest(t.Context())
	require.NoError(t, err)
	return d.String()
}

func newFollower(t testing.TB, c store.Clock) *store.Store {
	s := store.New(store.Options{Follower: true, Clock: c})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func newPrimary(t testing.TB, o store.Options) *store.Store {
	s := store.New(o)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// TestAFollowerEqualsItsPrimary runs random workloads with followers that join early or late, disconnect, and
// resume or resync.
func TestAFollowerEqualsItsPrimary(t *testing.T) {
	seed := seedOf(t)
	c, r := new(leapingClock), rand.New(rand.NewPCG(seed, 1000))
	p := newPrimary(t, store.Options{Clock: c, Backlog: replicate.Backlog{Bytes: 1}})
	var all []*store.Store
	streams := map[int]*replication{}
	for round := range *historyRounds {
		all = append(all, newFollower(t, c))
		for i, f := range all {
			switch at := streams[i]; {
			case at == nil:
				streams[i] = follow(t, p, f.Follower(), replicate.Options{})
			case r.IntN(3) == 0:
				at.stop()
				streams[i] = nil
			}
		}
		runWorkload(t, p, c, seed+uint64(round), 2, 200)
		for i, f := range all {
			if streams[i] != nil {
				requireEqual(t, p, f)
			}
		}
	}
}

// TestFollowersSeeAtomicTransactions checks that readers on a follower never see a partial transaction, and that
// followers converge with the primary.
func TestFollowersSeeAtomicTransactions(t *testing.T) {
	seed := seedOf(t)
	c := new(leapingClock)
	p := newPrimary(t, store.Options{Clock: c})
	f, late := newFollower(t, c), newFollower(t, c)
	follow(t, p, f.Follower(), replicate.Options{})
	var readers sync.WaitGroup
	over := make(chan struct{})
	t.Cleanup(readers.Wait)
	t.Cleanup(func() { close(over) })
	for _, s := range []*store.Store{f, late} {
		readers.Go(func() {
			for bridge.Engine(s).AwaitSynced(t.Context()) == nil {
				select {
				case <-over:
					return
				default:
					requireBalanced(t, s)
				}
			}
		})
	}
	for round := range *historyRounds {
		g := follow(t, p, late.Follower(), replicate.Options{})
		runWorkload(t, p, c, seed+uint64(round), 2, 300)
		requireEqual(t, p, f)
		requireEqual(t, p, late)
		if round%2 == 0 {
			g.stop()
		}
	}
}

// requireBalanced checks that the accounts sum to zero, as they do between transactions.
func requireBalanced(t *testing.T, s *store.Store) {
	for db := range 2 {
		sum := int64(0)
		err := s.Select(db).View(context.Background(), func(ctx context.Context, tx *store.Tx) error {
			sum = 0
			for i := range 5 {
				n, _, err := types.NewCounter(tx, fmt.Sprint("account", i)).Get(ctx)
				if err != nil {
					return err
				}
				sum += n
			}
			return nil
		})
		if err != nil || sum != 0 {
			t.Errorf("the accounts sum to %d (error: %v), want 0", sum, err)
		}
	}
}

// TestChainedFollowers checks that a follower can replicate to another follower.
func TestChainedFollowers(t *testing.T) {
	seed := seedOf(t)
	c := new(leapingClock)
	p := newPrimary(t, store.Options{Clock: c})
	runWorkload(t, p, c, seed, 1, 500)
	f, g := newFollower(t, c), newFollower(t, c)
	follow(t, f, g.Follower(), replicate.Options{})
	follow(t, p, f.Follower(), replicate.Options{})
	runWorkload(t, p, c, seed+1, 2, 500)
	requireEqual(t, p, f)
	requireEqual(t, p, g)
	require.Equal(t, p.ReplicationStatus().History, g.ReplicationStatus().History)
}

// TestAFollowerServesReadsOnly checks that a follower rejects writes and deletes no expired keys until it is
// promoted.
func TestAFollowerServesReadsOnly(t *testing.T) {
	ctx, c := t.Context(), new(leapingClock)
	p, f := newPrimary(t, store.Options{Clock: c}), newFollower(t, c)
	require.ErrorIs(t, p.Promote(ctx), replicate.ErrNotFollower)
	key := types.NewString[string](p, "k")
	require.NoError(t, key.Set(ctx, "v"))
	_, err := key.Expire(ctx, time.Hour)
	require.NoError(t, err)
	r := follow(t, p, f.Follower(), replicate.Options{})
	requireEqual(t, p, f)

	mine := types.NewString[string](f, "k")
	require.ErrorIs(t, mine.Set(ctx, "w"), store.ErrReplica)
	require.ErrorIs(t, f.FlushAll(ctx), store.ErrReplica)
	require.ErrorIs(t, f.Restore(ctx, nil), store.ErrReplica)
	require.ErrorIs(t, f.Update(ctx, func(context.Context, *store.Tx) error { return errors.New("ran") }), store.ErrReplica)
	_, err = types.NewList[string](f, "l").WaitPopFront(ctx)
	require.ErrorIs(t, err, store.ErrReplica)
	v, ok, err := mine.Get(ctx)
	require.NoError(t, err)
	require.True(t, ok)
	require.Equal(t, "v", v)

	r.stop()
	c.leap(2 * time.Hour)
	_, ok, err = mine.Get(ctx)
	require.NoError(t, err)
	require.False(t, ok, "a follower must hide an expired key")
	n, err := f.Len(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 1, n, "a follower must not delete an expired key before the primary does")
	require.EqualValues(t, 2, f.Position())

	require.NoError(t, f.Promote(ctx))
	require.ErrorIs(t, f.Promote(ctx), replicate.ErrNotFollower)
	require.NoError(t, types.NewString[string](f, "other").Set(ctx, "w"))
	require.Eventually(t, func() bool {
		n, err := f.Len(ctx)
		return err == nil && n == 1
	}, testenv.HangTimeout, time.Millisecond, "a promoted follower must delete expired keys")
	require.ErrorIs(t, p.Replicate(ctx, f.Follower(), replicate.Options{}), replicate.ErrNotFollower)
}

// TestPromotionInAChain checks that the promoted store's followers, and a sibling that is not ahead of it, continue
// without a full sync and receive new writes.
func TestPromotionInAChain(t *testing.T) {
	seed := seedOf(t)
	c := new(leapingClock)
	p := newPrimary(t, store.Options{Clock: c})
	f, below, beside := newFollower(t, c), newFollower(t, c), newFollower(t, c)
	follow(t, f, below.Follower(), replicate.Options{})
	r, q := follow(t, p, f.Follower(), replicate.Options{}), follow(t, p, beside.Follower(), replicate.Options{})
	runWorkload(t, p, c, seed, 1, 300)
	requireEqual(t, p, below)
	requireEqual(t, p, beside)
	q.stop() // first, because keys still expire
	requireEqual(t, p, f)
	r.stop()
	old := f.ReplicationStatus().History
	require.NoError(t, f.Promote(t.Context()))
	require.NotEqual(t, old, f.ReplicationStatus().History)
	counted := &countingFollower{Follower: beside.Follower()}
	follow(t, f, counted, replicate.Options{})
	require.Eventually(t, func() bool { return beside.ReplicationStatus().History != old }, testenv.HangTimeout, time.Millisecond,
		"the follower must connect before the workload exceeds the backlog")
	runWorkload(t, f, c, seed+1, 2, 300)
	requireEqual(t, f, below)
	requireEqual(t, f, beside)
	require.Zero(t, counted.snapshots.Load())
	require.Equal(t, f.ReplicationStatus().History, below.ReplicationStatus().History)
	require.Equal(t, f.ReplicationStatus().History, beside.ReplicationStatus().History)

	runWorkload(t, p, c, seed+2, 1, 10) // the old primary diverges
	again := &countingFollower{Follower: beside.Follower()}
	follow(t, p, again, replicate.Options{})
	require.Eventually(t, func() bool { return again.snapshots.Load() == 1 }, testenv.HangTimeout, time.Millisecond)
	require.Eventually(t, func() bool { return digest(t, p) == digest(t, beside) }, testenv.HangTimeout, time.Millisecond)
}
