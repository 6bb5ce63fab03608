package queue

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
)

func TestRunWarnsOfUnprefixedJobs(t *testing.T) {
	// run adds a delayed job to the queue with each of the given prefixes, runs a queue, and returns the log.
	run := func(prefix string, withJobs ...string) string {
		var log bytes.Buffer
		bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
			for _, other := range withJobs {
				addWith(t, New[int](s, "q", Options{Prefix: other}), 1, JobOptions{Delay: time.Hour})
			}
			start(t, New[int](s, "q", Options{Prefix: prefix}), 1, func(context.Context, Job[int]) error { return nil })
		})
		return log.String()
	}

	require.Contains(t, run("{shop}:", ""), "key={shop}:queue:{q}:ready unprefixed_key=queue:{q}:ready jobs=1")
	require.Empty(t, run("{shop}:"))
	require.Empty(t, run("{shop}:", "", "{shop}:"))
	require.Empty(t, run("", ""))
}

func TestRunWarnsOfUnprefixedJobsAfterAdd(t *testing.T) {
	var log bytes.Buffer
	bubble(t, store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, s *store.Store) {
		addWith(t, New[int](s, "q", Options{}), 1, JobOptions{})
		time.Sleep(time.Minute)
		synctest.Wait()
		q := New[int](s, "q", Options{Prefix: "{shop}:"})
		addWith(t, q, 1, JobOptions{Delay: time.Hour})
		start(t, q, 1, func(context.Context, Job[int]) error { return nil })
	})
	require.Contains(t, log.String(), "unprefixed_key=queue:{q}:ready jobs=1")
}
