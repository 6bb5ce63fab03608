package table_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

var prefixed = table.Options[string]{Prefix: "{shop}:"}

func TestNewPrefixDoesNotHideRecords(t *testing.T) {
	s := newStore(t, store.Options{})
	put(t, s, "old")
	_, err := table.OpenWith[int64](t.Context(), s, "t", prefixed)
	require.ErrorIs(t, err, table.ErrSchema)
	require.ErrorContains(t, err, `add "new-prefix" to Options.Accept`)
}

func TestPrefixThatHidesNothing(t *testing.T) {
	for name, open := range map[string]func(*testing.T, *store.Store){
		"no other table": func(t *testing.T, s *store.Store) {
			release(t, s, prefixed)
		},
		"the other table is empty": func(t *testing.T, s *store.Store) {
			put(t, s, "old")
			require.NoError(t, errorOf(release(t, s, table.Options[string]{}).Remove(t.Context(), 1)))
			release(t, s, prefixed)
		},
		"the table has had records": func(t *testing.T, s *store.Store) {
			require.NoError(t, release(t, s, prefixed).Set(t.Context(), 1, "new"))
			require.NoError(t, errorOf(release(t, s, prefixed).Remove(t.Context(), 1)))
			put(t, s, "old")
			release(t, s, prefixed)
		},
		"accepted": func(t *testing.T, s *store.Store) {
			put(t, s, "old")
			release(t, s, table.Options[string]{Prefix: "{shop}:", Accept: "new-prefix"})
		},
		"the other key has another type": func(t *testing.T, s *store.Store) {
			require.NoError(t, types.NewString[string](s, "reside:table:{t}:order").Set(t.Context(), "text"))
			release(t, s, prefixed)
		},
	} {
		t.Run(name, func(t *testing.T) { open(t, newStore(t, store.Options{})) })
	}
}

func TestOpenDoesNotWaitForUnprefixedTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		old := release(t, s, table.Options[string]{})
		require.NoError(t, s.Update(t.Context(), func(context.Context, *store.Tx) error {
			release(t, s, prefixed)
			return nil
		}, old.Keys()...))
	})
}
