package remote_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
)

// scannedElements is the size of the scanned keys. They are too large to be downloaded at their first use.
const scannedElements = 1500

// openWithLargeKeys opens a store on Redis. A server in the test's own process would have the hash seed of the
// transaction's copies, so their cursors would be interchangeable.
func openWithLargeKeys(t *testing.T) *store.Store {
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	largeIn(s).fill(t, scannedElements)
	return s
}

func elementName(i int) string { return strconv.Itoa(i) + "-element" }

func TestScanInUpdateYieldsEachElementOnce(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	s := openWithLargeKeys(t)
	want := map[string]int{}
	for i := range scannedElements {
		want[elementName(i)] = 1
	}

	// Each loop writes to its key once the server has returned the first page.
	for name, loop := range map[string]func(ctx context.Context, l large, visits map[string]int){
		"hash": func(ctx context.Context, l large, visits map[string]int) {
			for pair, err := range l.hash.All(ctx) {
				visits[must(pair, err).Key]++
				must(l.hash.Add(ctx, pair.Key, 1))
			}
		},
		"fields": func(ctx context.Context, l large, visits map[string]int) {
			for field, err := range l.hash.ScanFields(ctx, "") {
				visits[must(field, err)]++
				must(l.hash.Set(ctx, field, -1))
			}
		},
		"set": func(ctx context.Context, l large, visits map[string]int) {
			for member, err := range l.set.Scan(ctx, "*-element") {
				visits[must(member, err)]++
				must(l.set.Add(ctx, "new"))
			}
		},
		"sorted set": func(ctx context.Context, l large, visits map[string]int) {
			for scored, err := range l.zset.Scan(ctx, "") {
				visits[must(scored, err).Member]++
				must(l.zset.Add(ctx, scored.Member, scored.Score+1))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			visits := map[string]int{}
			require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				loop(ctx, largeIn(tx), visits)
				return nil
			}))
			require.Equal(t, len(want), len(visits), "expected no element to be missed")
			require.Equal(t, want, visits)
		})
	}
}

func TestScanInUpdateSeesTheTransactionsWrites(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	s := openWithLargeKeys(t)

	// A scan has read its first page before the loop body runs. That page is much shorter than this.
	const firstPage = scannedElements / 3
	const changed = -1

	// check runs scan, which passes each element and its number to visit. At the first element, check removes the odd
	// elements and changes the numbers of the others.
	check := func(scan func(visit func(name string, number int)), remove, change func(name string)) {
		var names []string
		retained := map[string]bool{}
		scan(func(name string, number int) {
			if len(names) == 0 {
				for i := 0; i < scannedElements; i += 2 {
					change(elementName(i))
					retained[elementName(i)] = true
					remove(elementName(i + 1))
				}
			}
			names = append(names, name)
			if len(names) > firstPage {
				require.True(t, retained[name], "expected the removed element %s not to be yielded", name)
				require.Equal(t, changed, number)
			}
		})
		for _, name := range names {
			delete(retained, name)
		}
		require.Empty(t, retained, "expected no element to be missed")
	}

	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		l := largeIn(tx)
		check(func(visit func(string, int)) {
			for pair, err := range l.hash.All(ctx) {
				visit(must(pair, err).Key, pair.Value)
			}
		}, func(name string) {
			must(l.hash.Remove(ctx, name))
		}, func(name string) {
			must(l.hash.Set(ctx, name, changed))
		})
		check(func(visit func(string, int)) {
			for scored, err := range l.zset.Scan(ctx, "") {
				visit(must(scored, err).Member, int(scored.Score))
			}
		}, func(name string) {
			must(l.zset.Remove(ctx, name))
		}, func(name string) {
			must(l.zset.Add(ctx, name, changed))
		})
		check(func(visit func(string, int)) {
			for member, err := range l.set.All(ctx) {
				visit(must(member, err), changed)
			}
		}, func(name string) {
			must(l.set.Remove(ctx, name))
		}, func(string) {})
		return nil
	}))
}

func TestScanInUpdateSkipsElementsOfDeletedKey(t *testing.T) {
	t.Parallel()
	s := openWithLargeKeys(t)
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		yielded := 0
		for _, err := range largeIn(tx).hash.All(ctx) {
			require.NoError(t, err)
			yielded++
			must(tx.Delete(ctx, "hash"))
		}
		require.Less(t, yielded, scannedElements/3, "expected only the first page")
		return nil
	}))
}
