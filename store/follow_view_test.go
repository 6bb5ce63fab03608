package store_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
)

// hold starts a transaction on key with run, which is a store's View or Update method. The transaction lasts until end
// is called or the test ends. The caller must be in a synctest bubble.
func hold(t *testing.T, run func(context.Context, store.TxFunc, ...string) error, key string) (end func()) {
	held, release := context.WithCancel(t.Context())
	begin(func() error {
		return run(context.Background(), func(context.Context, *store.Tx) error {
			<-held.Done()
			return nil
		}, key)
	})
	return func() {
		release()
		synctest.Wait()
	}
}

// within returns a context that is done after d.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// inMemoryAndOnDisk runs test in two synctest bubbles, with a store in memory and with a persistent one.
func inMemoryAndOnDisk(t *testing.T, o store.Options, test func(*testing.T, *store.Store)) {
	t.Run("in memory", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, newPrimary(t, o)) })
	})
	t.Run("on disk", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s, err := store.Open(t.TempDir(), o)
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, s.Close()) })
			test(t, s)
		})
	})
}

func TestReplicationStartsAndStopsBesideView(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{}, func(t *testing.T, p *store.Store) {
		put(t, p, "k")
		hold(t, p.View, "k")
		f := newFollower(t, nil)
		r := follow(t, p, f.Follower(), replicate.Options{})
		synctest.Wait()
		require.Equal(t, p.Position(), f.Position())

		put(t, p, "other")
		requireEqual(t, p, f)
		require.NoError(t, errorOf(p.Backup(within(t, time.Second), io.Discard)))

		r.stop()
		time.Sleep(2 * time.Minute)
		require.Zero(t, p.ReplicationStatus().Backlog, "the backlog must be freed after Backlog.Keep")
	})
}

func TestHistoryChangesBesideView(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, last *store.Store) {
		p := newPrimary(t, store.Options{})
		middle := newFollower(t, nil)
		put(t, p, "k")
		follow(t, p, middle.Follower(), replicate.Options{})
		requireEqual(t, p, middle)
		follow(t, middle, last.Follower(), replicate.Options{})
		requireEqual(t, p, last)

		hold(t, last.View, "k")
		require.NoError(t, middle.Promote(t.Context()))
		synctest.Wait()
		require.Equal(t, middle.ReplicationStatus().History, last.ReplicationStatus().History)

		require.NoError(t, last.Promote(within(t, time.Second)))
		put(t, last, "other")
	})
}
