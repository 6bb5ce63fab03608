package store_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// reserve reserves key for writing, as a slow script does even on a follower, until release is called.
func reserve(t *testing.T, s *store.Store, key string) (release func()) {
	lease, _ := bridge.Engine(s).Lease(context.Background())
	require.NoError(t, lease.Begin([]engine.Key{engine.StringKey(key)}, false))
	return func() {
		_, _ = lease.Rollback()
		lease.End()
	}
}

func TestPromoteHonorsContext(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) {
		p := newPrimary(t, store.Options{})
		counted := &countingFollower{Follower: f.Follower()}
		r := follow(t, p, counted, replicate.Options{})
		synctest.Wait()
		persisted := f.PersistenceStatus().History

		time.AfterFunc(time.Minute, reserve(t, f, "k"))
		require.ErrorIs(t, f.Promote(within(t, time.Second)), context.DeadlineExceeded)
		time.Sleep(time.Hour)
		require.True(t, f.ReplicationStatus().Follower)
		require.Equal(t, persisted, f.PersistenceStatus().History)

		write(t, p, 1)
		synctest.Wait()
		require.Equal(t, p.Position(), f.Position(), "the stream must continue")
		require.EqualValues(t, 1, counted.snapshots.Load())
		r.stop()
	})
}

// hookedSnapshots calls onCommit, if it is not nil, after each snapshot is committed.
type hookedSnapshots struct {
	persist.Snapshotter
	onCommit func()
}

func (s *hookedSnapshots) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := s.Snapshotter.Create(ctx, about)
	return hookedWriter{w, s}, err
}

type hookedWriter struct {
	persist.SnapshotWriter
	snapshots *hookedSnapshots
}

func (w hookedWriter) Commit() error {
	err := w.SnapshotWriter.Commit()
	if f := w.snapshots.onCommit; f != nil {
		f()
	}
	return err
}

// TestPromoteGivesUpAfterSnapshot checks that a follower whose Promote has already saved a new history ID returns to
// its primary's, so that it resumes after a restart.
func TestPromoteGivesUpAfterSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		snapshots := &hookedSnapshots{Snapshotter: new(persist.MemorySnapshots)}
		dir := t.TempDir()
		f := openFollower(t, dir, nil, store.Durability{Snapshots: snapshots})
		defer func() { require.NoError(t, f.Close()) }()
		p := newPrimary(t, store.Options{})
		r := follow(t, p, f.Follower(), replicate.Options{})
		synctest.Wait()
		write(t, p, 1)
		synctest.Wait()

		snapshots.onCommit = func() { time.AfterFunc(time.Minute, reserve(t, f, "k")) }
		require.ErrorIs(t, f.Promote(within(t, time.Second)), context.DeadlineExceeded)
		snapshots.onCommit = nil
		time.Sleep(time.Hour)
		write(t, p, 1)
		synctest.Wait()
		require.Equal(t, p.Position(), f.Position(), "the stream must continue")

		r.stop()
		require.NoError(t, f.Close())
		f = openFollower(t, dir, nil, store.Durability{Snapshots: snapshots})
		counted := &countingFollower{Follower: f.Follower()}
		follow(t, p, counted, replicate.Options{})
		write(t, p, 1)
		requireEqual(t, p, f)
		require.Zero(t, counted.snapshots.Load())
	})
}

// delayStream starts a stream from a new primary to f, and makes it wait for a View on f: in the Commit of its full
// sync if fullSync is set, and otherwise in the middle of a batch of records. end ends the View.
func delayStream(t *testing.T, f *store.Store, fullSync bool) (p *store.Store, r *replication, end func()) {
	p = newPrimary(t, store.Options{})
	if fullSync {
		syncOnce(t, f)
		end = hold(t, f.View, "k")
	}
	slow := newSlowFollower(f.Follower())
	r = follow(t, p, slow, replicate.Options{})
	synctest.Wait()
	if !fullSync {
		end = hold(t, f.View, "k")
	}

	// The first record occupies the sender, so that the others form one batch.
	for _, key := range []string{"first", "before", "k", "after"} {
		require.NoError(t, errorOf(types.NewCounter(p, key).Incr(t.Context())))
		synctest.Wait()
	}
	slow.resume()
	synctest.Wait()
	return p, r, end
}

func TestDelayedStreamYields(t *testing.T) {
	tests := map[string]func(t *testing.T, f *store.Store, fullSync bool){
		"to Promote": func(t *testing.T, f *store.Store, fullSync bool) {
			_, r, _ := delayStream(t, f, fullSync)
			require.NoError(t, f.Promote(within(t, time.Second)))
			<-r.done
			require.ErrorIs(t, r.err, replicate.ErrNotFollower)
		},
		"to a newer stream": func(t *testing.T, f *store.Store, fullSync bool) {
			p, old, end := delayStream(t, f, fullSync)
			r := follow(t, p, f.Follower(), replicate.Options{})
			time.Sleep(time.Hour)
			requireRunning(t, r)
			<-old.done
			require.ErrorIs(t, old.err, replicate.ErrSuperseded)
			end()
			requireEqual(t, p, f)
		},
		"and continues if Promote gives up": func(t *testing.T, f *store.Store, fullSync bool) {
			p, r, end := delayStream(t, f, fullSync)
			time.Sleep(time.Second)
			release := reserve(t, f, "other")
			require.ErrorIs(t, f.Promote(within(t, time.Second)), context.DeadlineExceeded)
			release()
			end()
			requireRunning(t, r)
			requireEqual(t, p, f)
		},
	}
	for name, test := range tests {
		for call, fullSync := range map[string]bool{"Append": false, "Commit": true} {
			t.Run(name+" in "+call, func(t *testing.T) {
				inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) { test(t, f, fullSync) })
			})
		}
	}
}
