package remote_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

// TestLargeModuleKeysInTransaction uses keys that are too large to be downloaded at their first use.
func TestLargeModuleKeysInTransaction(t *testing.T) {
	ctx, s := t.Context(), open(t, remote.Options{}, served(t))
	numbers, seen := types.NewDocument[[]int](s, "document"), types.NewBloomFilter[string](s, "filter")
	last := types.NewDocumentPath[int](s, "document", "$[-1]")
	require.NoError(t, numbers.Set(ctx, make([]int, 100_000)))
	must(seen.Reserve(ctx, 500_000, 0.01))
	require.NoError(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		_, err := types.NewList[int](tx, "document").PushBack(ctx, 1)
		require.ErrorIs(t, err, store.ErrWrongType)
		require.False(t, must(seen.In(tx).Contains(ctx, "a")))
		require.EqualValues(t, 100_001, must(numbers.In(tx).Append(ctx, []int{5})))
		require.EqualValues(t, 7, must(last.In(tx).Add(ctx, 2)))
		require.True(t, must(seen.In(tx).Add(ctx, "a")))
		require.False(t, must(seen.Contains(t.Context(), "a")))
		return nil
	}))
	require.EqualValues(t, 8, must(last.Add(ctx, 1)))
	require.Equal(t, "[true false] <nil>", fmt.Sprint(seen.ContainsEach(ctx, "a", "b")))
}

func TestServerWithoutModules(t *testing.T) {
	ctx, s := t.Context(), open(t, remote.Options{}, oracle.StartRedis(t))
	document := types.NewDocument[int](s, "k")
	require.ErrorIs(t, document.Set(ctx, 1), errors.ErrUnsupported)
	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		return errors.Join(types.NewString[int](tx, "other").Set(ctx, 1), document.In(tx).Set(ctx, 1))
	}), errors.ErrUnsupported)
	require.Zero(t, must(s.Len(ctx)))
}

func TestModulesSameAsLocal(t *testing.T) {
	testenv.Sequential(t)
	for name, o := range map[string]remote.Options{"plain": {}, "near cache": {Near: remote.Near{Patterns: []string{"*"}}}} {
		t.Run(name, func(t *testing.T) { storetest.CompareModules(t, local(t), open(t, o, served(t)), 5000) })
	}
}
