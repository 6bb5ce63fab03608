package store_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

// The deletions shrink the hash tables under the cursor. Whether that happens at a bucket that could be repeated
// depends on the process's hash seed, so the test has many tables.
func TestScanInUpdateYieldsEachKeyOnce(t *testing.T) {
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
