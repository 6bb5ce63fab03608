package handles

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestLocalSameAsSingleStore(t *testing.T) {
	testenv.Sequential(t)
	here, n := store.New(store.Options{}), newNode(t, 2, 0)
	t.Cleanup(func() { _ = here.Close() })
	storetest.CompareScenarios(t, here, n.local)
	storetest.CompareCalls(t, here, n.local, 5000, true)
	storetest.CompareModules(t, here, n.local, 1000)
}

// requireKeys checks that reads of all kinds find a=1 and b=1 in s, and no other key.
func requireKeys(t *testing.T, s *store.Store) {
	ctx := t.Context()
	var scanned []string
	for key, err := range s.Scan(ctx, store.ScanOptions{}) {
		scanned = append(scanned, must(key, err))
		require.Equal(t, "1", value(types.NewString[string](s, key).Get(ctx)))
		require.Equal(t, store.StringType, must(s.Type(ctx, key)))
	}
	require.ElementsMatch(t, []string{"a", "b"}, scanned)
	require.ElementsMatch(t, scanned, must(s.Keys(ctx, "*")))
	require.Contains(t, scanned, value(s.RandomKey(ctx)))
	require.EqualValues(t, 2, must(s.Len(ctx)))
	require.Equal(t, "[{1 true} {1 true} { false}]", fmt.Sprint(must(types.GetMany[string](ctx, s, "a", "b", "c"))))
}

func TestLocalReadsCopyOrLeader(t *testing.T) {
	for name, fail := range map[string]func(*fakeNode, int){
		"no leader": func(n *fakeNode, shard int) { n.route(shard, down) },
		"no copy":   (*fakeNode).discard,
	} {
		for _, shards := range []int{1, 2} {
			t.Run(fmt.Sprint(name, "/shards=", shards), func(t *testing.T) {
				n := newNode(t, shards, -1)
				require.NoError(t, <-incr(t.Context(), n.local, "a"))
				require.NoError(t, <-incr(t.Context(), n.local, "b"))
				for shard := range shards {
					fail(n, shard)
					requireKeys(t, n.local)
				}
			})
		}
	}
}

func TestLocalScanSurvivesChangesOfCopy(t *testing.T) {
	n, ctx := newNode(t, 1, 0), t.Context()
	for i := range 100 {
		require.NoError(t, <-incr(ctx, n.store, fmt.Sprint(i)))
	}
	seen := map[string]bool{}
	for key, err := range n.local.Scan(ctx, store.ScanOptions{Batch: 1}) {
		switch seen[must(key, err)] = true; len(seen) {
		case 10:
			n.discard(0)
		case 60:
			n.copies[0].SetKeyFilter(nil) // the copy is empty, so a scan that returned to it would miss keys
		}
	}
	require.Len(t, seen, 100)
}

func TestLocalDeleteMatchingScansLeaders(t *testing.T) {
	n := newNode(t, 2, 0)
	for shard, key := range []string{"b", "a"} {
		require.NoError(t, <-incr(t.Context(), n.local, key))
		n.discard(shard)
		n.copies[shard].SetKeyFilter(nil) // the copy now lags behind its leader
	}
	require.EqualValues(t, 2, must(n.local.DeleteMatching(t.Context(), "*")))
}

func TestLocalWriteMustJoinTransaction(t *testing.T) {
	n := newNode(t, 2, 0)
	err := n.local.Update(t.Context(), func(ctx context.Context, _ *store.Tx) error { return <-incr(ctx, n.local, "a") })
	require.ErrorIs(t, err, store.ErrInTx)
}

// reads stores some data in s, and returns functions that read it.
func reads(s *store.Store) map[string]func() {
	ctx := context.Background()
	str, hash := types.NewString[string](s, "user:12345"), types.NewHash[string, string](s, "hash")
	must(0, str.Set(ctx, "value"))
	must(hash.Set(ctx, "field", "value"))
	return map[string]func(){
		"get":         func() { value(str.Get(ctx)) },
		"new_and_get": func() { value(types.NewString[string](s, "user:12345").Get(ctx)) },
		"hget":        func() { value(hash.Get(ctx, "field")) },
		"hlen":        func() { must(hash.Len(ctx)) },
	}
}

func TestLocalReadsAllocateAsSingleStore(t *testing.T) {
	single := reads(store.New(store.Options{}))
	for name, read := range reads(newNode(t, 2, 0).local) {
		require.LessOrEqual(t, testing.AllocsPerRun(1000, read), testing.AllocsPerRun(1000, single[name]), name)
	}
}

func BenchmarkLocal(b *testing.B) {
	for peer, s := range map[string]*store.Store{
		"single": store.New(store.Options{}), "1_shard": newNode(b, 1, 0).local, "4_shards": newNode(b, 4, 0).local,
	} {
		for op, read := range reads(s) {
			b.Run("op="+op+"/peer="+peer, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					read()
				}
			})
		}
	}
}
