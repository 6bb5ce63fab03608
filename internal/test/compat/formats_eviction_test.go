package compat

import (
	"bytes"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestReleasedQueuesTablesAndCountersAreNotEvicted(t *testing.T) {
	for _, name := range []string{"formats.backup", "metadata.backup", "limits.backup", "tables.backup"} {
		files, err := filepath.Glob("testdata/*/" + name)
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			t.Run(releaseOf(file)+"/"+name, func(t *testing.T) { checkProtected(t, open(t, file)) })
		}
	}
}

func TestEveryKeyOfAQueueIsDeclaredWithItsType(t *testing.T) {
	created := slices.Concat(
		checkProtected(t, bytes.NewReader(formatsSample(t))),
		checkProtected(t, bytes.NewReader(metadataSample(t))),
		checkProtected(t, bytes.NewReader(limitsSample(t))),
	)
	require.Subset(t, created, protected.Queue.Names("", "mail{100%25%7D"), "expected the samples to have every key")
}

// checkProtected restores a sample and evicts as many keys as possible. It checks that exactly the keys of queues and
// tables, a held lock and its counters remain, and returns them.
func checkProtected(t *testing.T, sample io.Reader) []string {
	ctx := t.Context()
	s := newFormats(t).store
	require.NoError(t, s.Restore(ctx, sample))
	want, err := s.Keys(ctx, "*")
	require.NoError(t, err)
	holder, _, err := types.NewString[[]byte](s, "report").Get(ctx)
	require.NoError(t, err)
	want = slices.DeleteFunc(want, func(key string) bool {
		unmarkedLock := key == "report" && !protected.IsLockValue(holder)
		return unmarkedLock || strings.HasPrefix(key, "rate:")
	})
	require.NotEmpty(t, want)

	s.SetMaxMemory(1, store.AllKeysLRU)
	require.ErrorIs(t, types.NewString[string](s, "other").Set(ctx, "value"), store.ErrNoMemory)
	remaining, err := s.Keys(ctx, "*")
	require.NoError(t, err)
	require.ElementsMatch(t, want, remaining)
	return remaining
}
