package store_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// slowFollower is a Follower whose Append can be paused.
type slowFollower struct {
	replicate.Follower
	hold         atomic.Pointer[chan struct{}] // Append blocks until it is closed
	ignoreCancel bool                          // keep blocking after the context is canceled
	held         chan struct{}                 // holds a token while Append is blocked
	snapshots    atomic.Int64
}

func newSlowFollower(f replicate.Follower) *slowFollower {
	s := &slowFollower{Follower: f, held: make(chan struct{}, 1)}
	s.pause()
	return s
}

func (s *slowFollower) pause() {
	c := make(chan struct{})
	s.hold.Store(&c)
}

func (s *slowFollower) resume() { close(*s.hold.Load()) }

func (s *slowFollower) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	s.snapshots.Add(1)
	return s.Follower.Create(ctx, meta)
}

func (s *slowFollower) Append(ctx context.Context, records []persist.Record) error {
	over := ctx.Done()
	if s.ignoreCancel {
		over = nil
	}
	s.held <- struct{}{}
	select {
	case <-*s.hold.Load():
	case <-over:
	}
	<-s.held
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.Follower.Append(ctx, records)
}

// write sets the key "k" to a 1 kB value n times.
func write(t testing.TB, s *store.Store, n int) {
	value := strings.Repeat("v", 1000)
	for range n {
		require.NoError(t, types.NewString[string](s, "k").Set(t.Context(), value))
	}
}

// TestASlowFollower checks that a slow follower blocks no writer and that the backlog stays bounded. It catches up
// from the backlog, or gets ErrTooSlow and needs a full sync.
func TestASlowFollower(t *testing.T) {
	const lag = 300 << 10
	for _, deaf := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := store.New(store.Options{Backlog: replicate.Backlog{Bytes: 100 << 10, Lag: lag}})
			other, f := store.New(store.Options{Follower: true}), store.New(store.Options{Follower: true})
			s := newSlowFollower(f.Follower())
			s.ignoreCancel = deaf
			fast, r := follow(t, p, other.Follower(), replicate.Options{}), follow(t, p, s, replicate.Options{})
			write(t, p, 1)
			synctest.Wait()
			write(t, p, 200)
			synctest.Wait()
			require.EqualValues(t, 2, p.ReplicationStatus().Followers)
			s.resume()
			requireEqual(t, p, f)
			require.EqualValues(t, 1, s.snapshots.Load())

			s.pause()
			for range 30 {
				write(t, p, 100)
				require.Less(t, p.ReplicationStatus().Backlog, int64(lag+200<<10))
				synctest.Wait()
				requireEqual(t, p, other)
			}
			if deaf {
				s.resume()
			}
			<-r.done
			require.ErrorIs(t, r.err, replicate.ErrTooSlow)
			synctest.Wait()
			require.EqualValues(t, 1, p.ReplicationStatus().Followers)
			require.Less(t, p.ReplicationStatus().Backlog, int64(300<<10))

			s = newSlowFollower(f.Follower())
			s.resume()
			again := follow(t, p, s, replicate.Options{})
			synctest.Wait()
			requireEqual(t, p, f)
			require.EqualValues(t, 1, s.snapshots.Load())
			for _, end := range []func(){again.stop, fast.stop} {
				end()
			}
			require.NoError(t, errors.Join(p.Close(), other.Close(), f.Close()))
		})
	}
}

// TestReplicateResyncRestartsStream checks that with Options.Resync, replication restarts when the follower is too
// slow.
func TestReplicateResyncRestartsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := store.New(store.Options{Backlog: replicate.Backlog{Bytes: 1, Lag: 1}}), store.New(store.Options{Follower: true})
		s := newSlowFollower(f.Follower())
		r := follow(t, p, s, replicate.Options{Resync: true})
		for range 5 {
			write(t, p, 500)
			synctest.Wait()
		}
		require.Greater(t, s.snapshots.Load(), int64(2))
		s.resume()
		synctest.Wait()
		requireEqual(t, p, f)
		r.stop()
		require.ErrorIs(t, r.err, context.Canceled)
		require.NoError(t, errors.Join(p.Close(), f.Close()))
	})
}

// TestReplicateTimeout checks that a follower call that exceeds Options.Timeout ends the stream, for
// records and for snapshots, and that an idle follower never times out.
func TestReplicateTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := store.New(store.Options{}), store.New(store.Options{Follower: true})
		s := newSlowFollower(f.Follower())
		r := follow(t, p, s, replicate.Options{Timeout: time.Second})
		time.Sleep(time.Hour)
		write(t, p, 1)
		time.Sleep(999 * time.Millisecond)
		synctest.Wait()
		require.EqualValues(t, 1, p.ReplicationStatus().Followers)
		time.Sleep(2 * time.Millisecond)
		<-r.done
		require.ErrorIs(t, r.err, replicate.ErrTooSlow)
		r = follow(t, p, &stuckFollower{f.Follower()}, replicate.Options{})
		synctest.Wait()
		time.Sleep(59 * time.Second)
		require.EqualValues(t, 1, p.ReplicationStatus().Followers)
		time.Sleep(2 * time.Second)
		<-r.done
		require.ErrorIs(t, r.err, replicate.ErrTooSlow)
		_, err := p.Digest(t.Context()) // needs a snapshot too
		require.NoError(t, err)
		require.NoError(t, errors.Join(p.Close(), f.Close()))
	})
}

// stuckFollower is a Follower that blocks on the first snapshot chunk.
type stuckFollower struct{ replicate.Follower }

// State reports an empty follower.
func (s *stuckFollower) State(context.Context) (replicate.State, error) {
	return replicate.State{}, nil
}

// Create returns a writer that blocks until ctx is done.
func (s *stuckFollower) Create(ctx context.Context, _ persist.Snapshot) (persist.SnapshotWriter, error) {
	return stuckWriter{ctx}, nil
}

type stuckWriter struct{ ctx context.Context }

func (w stuckWriter) Write(persist.Chunk) error {
	<-w.ctx.Done()
	return w.ctx.Err()
}

func (w stuckWriter) Commit() error { return errors.New("commit of an unwritten snapshot") }

func (w stuckWriter) Abort() error { return nil }

// TestBacklogExpiresWithoutFollowers checks that a follower that reconnects within a minute resumes from the
// backlog, and that a later one needs a full sync.
func TestBacklogExpiresWithoutFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := store.New(store.Options{}), store.New(store.Options{Follower: true})
		for _, c := range []struct {
			away      time.Duration
			snapshots int64
		}{{0, 1}, {59 * time.Second, 0}, {61 * time.Second, 1}} {
			write(t, p, 10)
			time.Sleep(c.away)
			write(t, p, 10)
			s := &countingFollower{Follower: f.Follower()}
			r := follow(t, p, s, replicate.Options{})
			synctest.Wait()
			requireEqual(t, p, f)
			require.Equal(t, c.snapshots, s.snapshots.Load(), "after %s", c.away)
			require.Equal(t, 1-c.snapshots, s.continued.Load())
			r.stop()
			require.Zero(t, p.ReplicationStatus().Followers)
		}
		time.Sleep(time.Hour)
		require.Zero(t, p.ReplicationStatus().Backlog)
		require.Zero(t, p.ReplicationStatus().First)
		require.NoError(t, errors.Join(p.Close(), f.Close()))
	})
}

// TestCloseEndsReplication checks that Close ends idle and blocked streams with ErrClosed.
func TestCloseEndsReplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := store.New(store.Options{})
		write(t, p, 1)
		idle, busy := store.New(store.Options{Follower: true}), store.New(store.Options{Follower: true})
		streams := []*replication{
			follow(t, p, idle.Follower(), replicate.Options{}),
			follow(t, p, newSlowFollower(busy.Follower()), replicate.Options{}),
			follow(t, p, &stuckFollower{busy.Follower()}, replicate.Options{}),
		}
		synctest.Wait()
		write(t, p, 1)
		synctest.Wait()
		require.NoError(t, p.Close())
		for _, s := range streams {
			<-s.done
			require.ErrorIs(t, s.err, store.ErrClosed)
		}
		require.ErrorIs(t, p.Replicate(t.Context(), idle.Follower(), replicate.Options{}), store.ErrClosed)
		q := store.New(store.Options{})
		require.NoError(t, idle.Close())
		require.ErrorIs(t, q.Replicate(t.Context(), idle.Follower(), replicate.Options{}), store.ErrClosed)
		require.NoError(t, errors.Join(q.Close(), busy.Close()))
	})
}

func TestReplicateCanceledOrInTx(t *testing.T) {
	p, f := newPrimary(t, store.Options{}), newFollower(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, p.Replicate(ctx, f.Follower(), replicate.Options{}), context.Canceled)
	require.NoError(t, p.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error {
		require.ErrorIs(t, p.Replicate(ctx, f.Follower(), replicate.Options{}), store.ErrInTx)
		require.ErrorIs(t, p.Promote(ctx), store.ErrInTx)
		return nil
	}))
}

func TestReplicateRejectsNegativeTimeout(t *testing.T) {
	p, f := store.New(store.Options{}), store.New(store.Options{Follower: true})
	err := p.Replicate(t.Context(), &stuckFollower{f.Follower()}, replicate.Options{Timeout: -1})
	require.ErrorIs(t, err, store.ErrOptions)
	require.NoError(t, errors.Join(p.Close(), f.Close()))
}
