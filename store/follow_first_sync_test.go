package store_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// syncOnce gives the follower f its first sync, from an empty primary. The caller must be in a synctest bubble.
func syncOnce(t *testing.T, f *store.Store) {
	r := follow(t, newPrimary(t, store.Options{}), f.Follower(), replicate.Options{})
	synctest.Wait()
	r.stop()
}

// requireReads checks that each kind of read of s returns want.
func requireReads(t *testing.T, s *store.Store, want error) {
	t.Helper()
	ctx := t.Context()
	_, _, err := types.NewString[string](s, "k").Get(ctx)
	require.ErrorIs(t, err, want)
	_, err = types.NewSet[string](s, "banned").Contains(ctx, "eve")
	require.ErrorIs(t, err, want)
	_, err = s.Len(ctx)
	require.ErrorIs(t, err, want)
	_, err = s.Backup(ctx, io.Discard)
	require.ErrorIs(t, err, want)
	_, err = s.Export(ctx, io.Discard, store.ExportOptions{})
	require.ErrorIs(t, err, want)
	require.ErrorIs(t, s.View(ctx, func(context.Context, *store.Tx) error { return nil }), want)
}

func TestFollowerRejectsReadsUntilFirstSync(t *testing.T) {
	inMemoryAndOnDisk(t, store.Options{Follower: true}, func(t *testing.T, f *store.Store) {
		second := newFollower(t, nil)
		follow(t, f, second.Follower(), replicate.Options{})
		synctest.Wait()
		requireReads(t, f, store.ErrNotSynced)
		requireReads(t, second, store.ErrNotSynced)

		syncOnce(t, f)
		synctest.Wait()
		requireReads(t, f, nil)
		requireReads(t, second, nil)
	})
}

func TestPromotionEndsWaitForFirstSync(t *testing.T) {
	f := newFollower(t, nil)
	require.NoError(t, f.Promote(t.Context()))
	requireReads(t, f, nil)
}

func TestFollowerWithDataNeedsNoFirstSync(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, store.Durability{})
	put(t, s, "k")
	require.NoError(t, s.Close())
	f, err := store.Open(dir, store.Options{Follower: true})
	require.NoError(t, err)
	requireReads(t, f, nil)
	require.NoError(t, f.Close())
}
