package store_test

import (
	"context"
	"iter"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The deletions shrink the hash tables under the cursor. Whether that happens at a bucket that could be repeated
// depends on the process's hash seed, so the test has many tables.
func TestScanInUpdateYieldsEachKeyOnce(t *testing.T) {
	testenv.Sequential(t)
	for _, n := range []int{5000, 10_000, 20_000, 40_000} {
		s := newStore(t)
		for i := range n {
			put(t, s, strconv.Itoa(i))
		}
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			visits := make([]int, n)
			for key, err := range tx.Scan(ctx, store.ScanOptions{Batch: 1}) {
				if err != nil {
					return err
				}
				i, _ := strconv.Atoi(key)
				visits[i]++
				if i%10 == 0 {
					continue
				}
				if _, err := tx.Delete(ctx, key); err != nil {
					return err
				}
			}
			for i, count := range visits {
				if count != 1 {
					t.Errorf("key %d of %d was yielded %d times, want once", i, n, count)
				}
			}
			return nil
		})
		require.NoError(t, err)
	}
}

func TestScanPrefixIsLiteral(t *testing.T) {
	s := newStore(t)
	for _, key := range []string{"", "a", "ab", "a*", "a*1", "a?1", "a[b]1", `a\`, `a\b`, "a\xff1", "ba*"} {
		put(t, s, key)
	}
	_, err := types.NewList[int](s, "a*list").PushBack(t.Context(), 1)
	require.NoError(t, err)

	for _, tc := range []struct {
		options store.ScanOptions
		want    []string
	}{
		{store.ScanOptions{Prefix: "a*"}, []string{"a*", "a*1", "a*list"}},
		{store.ScanOptions{Prefix: "a?"}, []string{"a?1"}},
		{store.ScanOptions{Prefix: "a[b]"}, []string{"a[b]1"}},
		{store.ScanOptions{Prefix: "a["}, []string{"a[b]1"}},
		{store.ScanOptions{Prefix: `a\`}, []string{`a\`, `a\b`}},
		{store.ScanOptions{Prefix: "a\xff"}, []string{"a\xff1"}},
		{store.ScanOptions{Prefix: "*"}, nil},
		{store.ScanOptions{Prefix: "a*", Match: "*"}, []string{"a*", "a*1", "a*list"}},
		{store.ScanOptions{Prefix: "a*", Match: "a?1", Batch: 1}, []string{"a*1"}},
		{store.ScanOptions{Prefix: "a*", Match: "b*"}, nil},
		{store.ScanOptions{Prefix: "a*", Type: store.ListType}, []string{"a*list"}},
	} {
		check := func(keys iter.Seq2[string, error]) {
			var got []string
			for key, err := range keys {
				require.NoError(t, err)
				got = append(got, key)
			}
			require.ElementsMatch(t, tc.want, got, "keys for %+v", tc.options)
		}
		check(s.Scan(t.Context(), tc.options))
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			check(tx.Scan(ctx, tc.options))
			return nil
		}))
		require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			check(tx.Scan(ctx, tc.options))
			return nil
		}))
	}
}

func BenchmarkScanAllKeys(b *testing.B) {
	ctx := b.Context()
	s := store.New(store.Options{})
	defer func() { require.NoError(b, s.Close()) }()
	for i := range 100_000 {
		require.NoError(b, types.NewString[string](s, "session:"+strconv.Itoa(i)).Set(ctx, "value"))
	}
	b.ReportAllocs()
	for b.Loop() {
		for _, err := range s.Scan(ctx, store.ScanOptions{}) {
			if err != nil {
				b.Fatal(err)
			}
		}
	}
}
