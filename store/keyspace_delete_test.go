package store_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func putNumbered(t *testing.T, s *store.Store, n int) {
	pairs := make([]types.Pair[string, int], n)
	for i := range pairs {
		pairs[i].Key = "user:" + strconv.Itoa(i)
	}
	require.NoError(t, types.SetMany(t.Context(), s, pairs...))
}

func TestDeleteMatchingCommitsBatches(t *testing.T) {
	ctx := t.Context()
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{Durability: store.Durability{Sync: store.SyncAlways}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	put(t, s, "user:0", "", "other")
	putNumbered(t, s.Select(1), 1100)
	put(t, s.Select(1), "other")

	_, err = s.DeleteMatching(ctx, "")
	require.ErrorIs(t, err, store.ErrOptions)
	before := s.Position()
	deleted, err := s.Select(1).DeleteMatching(ctx, "user:*")
	require.NoError(t, err)
	require.EqualValues(t, 1100, deleted)
	require.EqualValues(t, 3, s.Position()-before, "expected one transaction per batch")

	readOnly, err := store.OpenReadOnly(ctx, dir, store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = readOnly.Close() })
	for db, want := range []int64{3, 1} {
		n, err := readOnly.Select(db).Len(ctx)
		require.NoError(t, err)
		require.Equal(t, want, n)
	}
	_, err = readOnly.DeleteMatching(ctx, "none")
	require.ErrorIs(t, err, store.ErrReadOnly)
	_, err = newFollower(t, nil).DeleteMatching(ctx, "none")
	require.ErrorIs(t, err, store.ErrReplica)
}

func TestDeleteMatchingReturnsCountWithError(t *testing.T) {
	const keys = 1100
	s := newStore(t)
	putNumbered(t, s, keys)
	deleted, err := s.DeleteMatching(cancelAtWrite{t.Context(), s, s.Position()}, "*")
	require.ErrorIs(t, err, context.Canceled)
	left, err := s.Len(t.Context())
	require.NoError(t, err)
	require.Positive(t, deleted)
	require.Positive(t, left)
	require.EqualValues(t, keys, deleted+left)
}

func TestDeletePrefixRefusesEmptyPrefix(t *testing.T) {
	s := newStore(t)
	put(t, s, "key")
	_, err := s.DeletePrefix(t.Context(), "")
	require.ErrorIs(t, err, store.ErrOptions)
	require.EqualValues(t, 1, must(s.Len(t.Context())))
}

func TestDeletePrefixNamesTenOfManyQueues(t *testing.T) {
	s := newStore(t)
	for i := range 30 {
		put(t, s, "app:queue:{"+strconv.Itoa(i)+"}:paused")
	}
	_, err := s.DeletePrefix(t.Context(), "app:")
	require.ErrorIs(t, err, store.ErrSpared)
	require.Regexp(t, `: (queue "\d+" with the prefix "app:", ){10}and others;`, err.Error())
}
