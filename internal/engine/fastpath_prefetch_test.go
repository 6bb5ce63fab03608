package engine

import (
	"runtime/debug"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPrefetchHasNoSideEffects prefetches existing and missing keys of several types during concurrent writes.
func TestPrefetchHasNoSideEffects(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(5))
	e := newEngine(t, Options{Stripes: 2})
	var keys []Key
	var hashes []uint64
	for i := range MaxPrefetch {
		keys = append(keys, key("%d", i).In(i%2))
		hashes = append(hashes, keys[i].Hash)
	}
	change := func(round int) {
		tx := e.Begin(Plan{Keys: keys})
		defer tx.Commit()
		for i, k := range keys {
			switch (i + round) % 4 {
			case 0:
				require.NoError(t, tx.PutString(k, make([]byte, round%300), 0))
			case 1:
				_, err := tx.Delete(k)
				require.NoError(t, err)
			case 2:
				require.NoError(t, zput(tx, k, []byte("member"), 1))
			}
		}
	}
	e.Prefetch(0, hashes)
	var all sync.WaitGroup
	all.Go(func() {
		for round := range 2000 {
			change(round)
		}
	})
	for i := range 20_000 {
		e.Prefetch(i%2, hashes)
	}
	all.Wait()
	before := e.Stats()
	e.Prefetch(0, hashes)
	require.Equal(t, before, e.Stats())
	checkAccounts(t, e)
}
