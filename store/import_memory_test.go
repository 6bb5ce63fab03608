package store_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// heavy returns a store with about 80 MB of incompressible data: strings, small and large collections, and a list
// of long elements.
func heavy(t testing.TB) *store.Store {
	s := store.New(store.Options{})
	t.Cleanup(func() { _ = s.Close() })
	random, value := rand.NewChaCha8([32]byte{7}), make([]byte, 100)
	next := func() string {
		_, _ = random.Read(value)
		return string(value)
	}
	for i := range 100_000 {
		require.NoError(t, types.NewString[string](s, fmt.Sprint("string:", i)).Set(t.Context(), next()))
		_, err := types.NewHash[string, string](s, fmt.Sprint("hash:", i/10)).Set(t.Context(), fmt.Sprint(i), next())
		require.NoError(t, err)
		_, err = types.NewSet[string](s, "big").Add(t.Context(), next()[:50])
		require.NoError(t, err)
	}
	long := make([]byte, 1<<20)
	for range 60 {
		_, _ = random.Read(long)
		_, err := types.NewList[string](s, "long").PushBack(t.Context(), string(long))
		require.NoError(t, err)
	}
	return s
}

// live returns the live heap size after a garbage collection.
func live() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestImportPeakMemory checks that importing into an empty store, or with Replace, needs no more memory than the
// final contents plus fixed buffers.
func TestImportPeakMemory(t *testing.T) {
	testenv.SkipShort(t, "weighs memory")
	b, _ := exportRDB(t, heavy(t), store.ExportOptions{})
	const buffers = 64 * 512 << 10 // a current and a read-ahead chunk for each part
	for name, replace := range map[string]bool{"no keys": false, "in place of others": true} {
		t.Run(name, func(t *testing.T) {
			s := store.New(store.Options{})
			defer func() { _ = s.Close() }()
			if replace {
				require.NoError(t, types.NewString[string](s, "other").Set(t.Context(), "value"))
			}
			before, most := live(), int64(0)
			_, err := s.Import(t.Context(), bytes.NewReader(b), store.ImportOptions{Replace: replace, Progress: func(rdb.Report) {
				most = max(most, live()-before)
			}})
			require.NoError(t, err)
			content := live() - before
			require.Greater(t, content, int64(len(b)))
			require.Less(t, most, content+buffers)
			t.Logf("a file of %d bytes, content of %d (accounted %d), at most %d", len(b), content, s.Stats().Memory, most)
		})
	}
}
