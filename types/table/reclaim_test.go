package table_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// reopenExpired returns a store with 2 MB of expired records in tables that are not open. Each table also has the
// record -1, which has no TTL.
func reopenExpired(t *testing.T, o store.Options) *store.Store {
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	for tenant := range 4 {
		items := openTenant(t, s, tenant)
		require.NoError(t, items.Set(t.Context(), -1, "kept"))
		for id := range int64(500) {
			require.NoError(t, items.SetFor(t.Context(), id, strings.Repeat("x", 1000), time.Minute))
		}
	}
	require.NoError(t, s.Close())

	time.Sleep(time.Hour)
	s, err = store.Open(dir, o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func openTenant(t *testing.T, s *store.Store, tenant int) *table.Table[int64, string] {
	o := table.Options[string]{Prefix: "shop:"}
	items, err := table.OpenWith[int64](t.Context(), s.Select(tenant%2), fmt.Sprint("{tenant}", tenant), o, byLength)
	require.NoError(t, err)
	return items
}

func TestExpiredRecordsOfUnopenedTablesMakeRoom(t *testing.T) {
	for _, tc := range []struct {
		name    string
		options store.Options
		use     func(*testing.T, *store.Store)
	}{
		{"record", store.Options{MaxMemory: 1 << 20}, func(t *testing.T, s *store.Store) {
			require.NoError(t, openTenant(t, s, 4).Set(t.Context(), 1, "new"))
		}},
		{"plain key", store.Options{MaxMemory: 1 << 20}, func(t *testing.T, s *store.Store) {
			require.ErrorIs(t, types.NewString[string](s, "k").Set(t.Context(), "v"), store.ErrNoMemory)
		}},
		{"eviction", store.Options{MaxMemory: 4 << 20, Eviction: store.AllKeysLRU}, func(t *testing.T, s *store.Store) {
			openTenant(t, s, 4)
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := reopenExpired(t, tc.options)
				tc.use(t, s)
				time.Sleep(time.Second)
				require.Less(t, s.Stats().Memory, int64(500_000))
				for tenant := range 4 {
					n, err := openTenant(t, s, tenant).Len(t.Context())
					require.NoError(t, err)
					require.EqualValues(t, 1, n)
				}
			})
		})
	}
}
