package store_test

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func openFollower(t testing.TB, dir string, c store.Clock, d store.Durability) *store.Store {
	s, err := store.Open(dir, store.Options{Follower: true, Clock: c, Durability: d})
	require.NoError(t, err)
	return s
}

// TestADurableFollower checks that a reopened follower resumes at its persisted position, and needs a full sync
// only after the primary has restarted.
func TestADurableFollower(t *testing.T) {
	for name, d := range map[string]store.Durability{"log": {}, "always": {Sync: store.SyncAlways}, "no log": {NoLog: true}} {
		t.Run(name, func(t *testing.T) {
			seed := seedOf(t)
			c, dir, source := new(leapingClock), t.TempDir(), t.TempDir()
			o := store.Options{Clock: c, Backlog: replicate.Backlog{Bytes: 64 << 20}} // enough for any random workload
			p, err := store.Open(source, o)
			require.NoError(t, err)
			runWorkload(t, p, c, seed, 1, 300)
			snapshots := []int64{1, 0, 0, 1, 0}
			for round, want := range snapshots {
				if round == 3 {
					require.NoError(t, p.Close())
					p, err = store.Open(source, o)
					require.NoError(t, err)
				}
				f := openFollower(t, dir, c, d)
				s := &countingFollower{Follower: f.Follower()}
				r := follow(t, p, s, replicate.Options{})
				runWorkload(t, p, c, seed+uint64(round), 2, 100)
				requireEqual(t, p, f)
				require.Equal(t, want, s.snapshots.Load(), "round %d", round)
				require.Equal(t, p.ReplicationStatus().History, f.PersistenceStatus().History)
				if round == 1 {
					require.NoError(t, f.Save(t.Context()))
				}
				r.stop()
				require.NoError(t, f.Close())
				runWorkload(t, p, c, seed+uint64(round)+100, 1, 50)
			}
			require.NoError(t, p.Close())
		})
	}
}

// TestAFollowersDirectoryIsTakenOver checks that opening a follower's directory as a primary starts a new history,
// with or without Promote, so that following the old primary again needs a full sync.
func TestAFollowersDirectoryIsTakenOver(t *testing.T) {
	for _, promote := range []bool{false, true} {
		dir := t.TempDir()
		p := newPrimary(t, store.Options{})
		fillAll(t, p, "a")
		f := openFollower(t, dir, nil, store.Durability{})
		r := follow(t, p, f.Follower(), replicate.Options{})
		requireEqual(t, p, f)
		want := digest(t, f)
		r.stop()
		if promote {
			require.NoError(t, f.Promote(t.Context()))
			require.NoError(t, types.NewString[string](f, "own").Set(t.Context(), "v"))
			want = digest(t, f)
		}
		require.NoError(t, f.Close())

		q, err := store.Open(dir, store.Options{})
		require.NoError(t, err)
		require.False(t, q.ReplicationStatus().Follower)
		require.Equal(t, want, digest(t, q))
		require.NoError(t, types.NewString[string](q, "own").Set(t.Context(), "w"))
		require.NoError(t, q.Close())
		write(t, p, 1)

		f = openFollower(t, dir, nil, store.Durability{})
		s := &countingFollower{Follower: f.Follower()}
		r = follow(t, p, s, replicate.Options{})
		require.Eventually(t, func() bool { return s.snapshots.Load() == 1 }, testenv.HangTimeout, time.Millisecond)
		require.Eventually(t, func() bool { return digest(t, p) == digest(t, f) }, testenv.HangTimeout, time.Millisecond)
		r.stop()
		require.NoError(t, f.Close())
	}
}

// TestAPromotedDirectoryFollowsAgain checks that a promoted store whose history has diverged can follow its old
// primary again.
func TestAPromotedDirectoryFollowsAgain(t *testing.T) {
	dir, p := t.TempDir(), newPrimary(t, store.Options{})
	write(t, p, 3)
	f := openFollower(t, dir, nil, store.Durability{})
	r := follow(t, p, f.Follower(), replicate.Options{})
	requireEqual(t, p, f)
	r.stop()
	require.NoError(t, f.Promote(t.Context()))
	require.NoError(t, types.NewString[string](f, "own").Set(t.Context(), "v"))
	require.NoError(t, f.Close())
	write(t, p, 3)
	f = openFollower(t, dir, nil, store.Durability{})
	r = follow(t, p, f.Follower(), replicate.Options{})
	requireEqual(t, p, f)
	r.stop()
	require.NoError(t, f.Close())
}

// TestFullSyncAfterPrimaryLosesWrites restarts a primary that loses its last write and reuses the position. A
// follower that has the lost write must not resume from it.
func TestFullSyncAfterPrimaryLosesWrites(t *testing.T) {
	o := store.Options{Durability: store.Durability{NoLog: true, Save: []store.SaveRule{}}}
	dir, f, g := t.TempDir(), newFollower(t, nil), newFollower(t, nil)
	p, err := store.Open(dir, o)
	require.NoError(t, err)
	write(t, p, 10)
	require.NoError(t, p.Save(t.Context()))
	require.NoError(t, types.NewString[string](p, "lost").Set(t.Context(), "v"))
	r := follow(t, p, f.Follower(), replicate.Options{})
	requireEqual(t, p, f)
	r.stop()
	require.NoError(t, p.Close())

	p, err = store.Open(dir, o)
	require.NoError(t, err)
	require.EqualValues(t, 10, p.Position())
	follow(t, p, g.Follower(), replicate.Options{})
	require.Eventually(t, func() bool { return g.Position() == 10 }, testenv.HangTimeout, time.Millisecond)
	write(t, p, 10)
	r = follow(t, p, f.Follower(), replicate.Options{})
	requireEqual(t, p, f)
	require.NoError(t, p.Close())
	<-r.done
}

// heldLog is a log whose Sync blocks while hold is set.
type heldLog struct {
	persist.MemoryLog
	hold atomic.Pointer[chan struct{}]
}

func (l *heldLog) Sync() error {
	if c := l.hold.Load(); c != nil {
		<-*c
	}
	return l.MemoryLog.Sync()
}

// TestReplicationWaitsForDurability checks that with SyncAlways, a write reaches followers only once it is durable,
// whether in a record or a snapshot. Other policies do not wait.
func TestReplicationWaitsForDurability(t *testing.T) {
	for _, sync := range []store.Sync{store.SyncAlways, store.SyncEverySecond} {
		synctest.Test(t, func(t *testing.T) {
			log := new(heldLog)
			p, err := store.OpenBackend(t.Context(), store.Options{
				Durability: store.Durability{Snapshots: new(persist.MemorySnapshots), Log: log, Sync: sync}})
			require.NoError(t, err)
			early, late := store.New(store.Options{Follower: true}), store.New(store.Options{Follower: true})
			syncOnce(t, late)
			follow(t, p, early.Follower(), replicate.Options{})
			synctest.Wait()
			c := make(chan struct{})
			log.hold.Store(&c)
			written := make(chan error)
			go func() { written <- types.NewString[string](p, "k").Set(t.Context(), "v") }()
			synctest.Wait()
			require.EqualValues(t, 1, p.Position())
			l := follow(t, p, late.Follower(), replicate.Options{})
			synctest.Wait()
			for _, f := range []*store.Store{early, late} {
				n, err := f.Len(t.Context())
				require.NoError(t, err)
				require.Equal(t, sync != store.SyncAlways, n == 1)
			}
			close(c)
			require.NoError(t, <-written)
			synctest.Wait()
			requireEqual(t, p, early)
			requireEqual(t, p, late)
			l.stop()
			require.NoError(t, errors.Join(p.Close(), early.Close(), late.Close()))
		})
	}
}

// TestAFollowersAppendIsDurable checks that a follower with SyncAlways syncs the records that it receives.
func TestAFollowersAppendIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(heldLog)
		p := store.New(store.Options{})
		f, err := store.OpenBackend(t.Context(), store.Options{Follower: true,
			Durability: store.Durability{Snapshots: new(persist.MemorySnapshots), Log: log, Sync: store.SyncAlways}})
		require.NoError(t, err)
		s := newSlowFollower(f.Follower())
		s.resume()
		r := follow(t, p, s, replicate.Options{})
		synctest.Wait()
		c := make(chan struct{})
		log.hold.Store(&c)
		write(t, p, 1)
		synctest.Wait()
		require.EqualValues(t, 1, f.Position())
		require.Zero(t, f.PersistenceStatus().Durable)
		close(c)
		synctest.Wait()
		require.EqualValues(t, 1, f.PersistenceStatus().Durable)
		r.stop()
		require.NoError(t, errors.Join(p.Close(), f.Close()))
	})
}

func backupOf(t testing.TB, s *store.Store) io.Reader {
	var b bytes.Buffer
	_, err := s.Backup(t.Context(), &b)
	require.NoError(t, err)
	return &b
}

// TestAPrimaryIsRestored checks that both connected and reconnecting followers get the restored contents.
func TestAPrimaryIsRestored(t *testing.T) {
	seed := seedOf(t)
	c := new(leapingClock)
	p, from := newPrimary(t, store.Options{Clock: c}), newPrimary(t, store.Options{Clock: c})
	f, away := newFollower(t, c), newFollower(t, c)
	runWorkload(t, p, c, seed, 1, 100)
	runWorkload(t, from, c, seed+1, 1, 100)
	follow(t, p, f.Follower(), replicate.Options{})
	r := follow(t, p, away.Follower(), replicate.Options{})
	requireEqual(t, p, f)
	requireEqual(t, p, away)
	r.stop()
	require.NoError(t, p.Restore(t.Context(), backupOf(t, from)))
	requireEqual(t, p, f)
	runWorkload(t, p, c, seed+2, 1, 100)
	requireEqual(t, p, f)
	follow(t, p, away.Follower(), replicate.Options{})
	requireEqual(t, p, away)
}
