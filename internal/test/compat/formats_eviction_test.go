package compat

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
)

func TestReleasedQueuesAndCountersAreNotEvicted(t *testing.T) {
	for _, name := range []string{"formats.backup", "metadata.backup"} {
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
		checkProtected(t, limitSample(t)),
	)
	require.Subset(t, created, protected.Queue.Names("", "mail{100%25%7D"), "expected the samples to have every key")
}

// limitSample returns a backup of a queue in which a job waits for its rate limit.
func limitSample(t *testing.T) io.Reader {
	f := newFormats(t)
	for range 2 {
		_, err := f.queue.AddWith(t.Context(), mail{}, queue.JobOptions{Limit: queue.Limit{Rate: 1, Per: time.Hour}})
		require.NoError(t, err)
	}
	f.runWorker(t, func(context.Context, queue.Job[mail]) error { return nil })
	f.awaitStats(t, queue.Stats{Delayed: 1})
	var backup bytes.Buffer
	_, err := f.store.Backup(t.Context(), &backup)
	require.NoError(t, err)
	return &backup
}

// checkProtected restores a sample and evicts as many keys as possible. It checks that exactly the keys of the queue
// and the lock's counters remain, and returns them.
func checkProtected(t *testing.T, sample io.Reader) []string {
	ctx := t.Context()
	s := newFormats(t).store
	require.NoError(t, s.Restore(ctx, sample))
	want, err := s.Keys(ctx, "*")
	require.NoError(t, err)
	want = slices.DeleteFunc(want, func(key string) bool { return key == "report" || strings.HasPrefix(key, "rate:") })
	require.NotEmpty(t, want)

	s.SetMaxMemory(1, store.AllKeysLRU)
	require.ErrorIs(t, types.NewString[string](s, "other").Set(ctx, "value"), store.ErrNoMemory)
	remaining, err := s.Keys(ctx, "*")
	require.NoError(t, err)
	require.ElementsMatch(t, want, remaining)
	return remaining
}
