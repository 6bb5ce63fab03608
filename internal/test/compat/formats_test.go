package compat

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

var keep = flag.String("keep", "", "write a sample of the stored formats to this `file`, and test only that")

// sampleTime is the time at which the samples were written, by their store's clock.
var sampleTime = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type mail struct{ Subject string }

// formats is a store with a frozen clock, and the handles whose stored formats are tested.
type formats struct {
	store   *store.Store
	clock   *redistest.Clock
	queue   *queue.Queue[mail]
	lock    *lock.Lock
	limiter *limiter.Limiter
}

func newFormats(t *testing.T) formats {
	clock := redistest.NewClock(sampleTime)
	s := store.New(store.Options{Clock: clock})
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	l, err := limiter.New(s, "rate:", limiter.Limit{Rate: 7, Per: time.Hour})
	require.NoError(t, err)
	q := queue.New[mail](s, "mail{100%}", queue.Options{Lease: time.Hour})
	return formats{s, clock, q, lock.New(s, "report", lock.Options{TTL: time.Hour}), l}
}

// samples returns the files of the given name from all releases. With -keep, it instead writes a new sample and returns
// that file.
func samples(t *testing.T, name string, newSample func(*testing.T) []byte) []string {
	return samplePaths(t, name, func(t *testing.T, path string) {
		require.NoError(t, os.WriteFile(path, newSample(t), 0o644))
	})
}

// samplePaths is like samples for a sample that create writes itself, such as a directory.
func samplePaths(t *testing.T, name string, create func(t *testing.T, path string)) []string {
	if *keep != "" {
		create(t, *keep)
		return []string{*keep}
	}
	paths, err := filepath.Glob("testdata/*/" + name)
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	return paths
}

// copyOf returns a temporary copy of a sample directory, for a test that writes to it.
func copyOf(t *testing.T, dir string) string {
	copied := t.TempDir()
	require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func releaseOf(sample string) string { return filepath.Base(filepath.Dir(sample)) }

// useSamples runs each test on a store that is restored from each sample, in a synctest bubble.
func useSamples(t *testing.T, backups []string, tests map[string]func(formats, *testing.T)) {
	for _, sample := range backups {
		for name, test := range tests {
			t.Run(releaseOf(sample)+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFormats(t)
					require.NoError(t, f.store.Restore(t.Context(), open(t, sample)))
					test(f, t)
				})
			})
		}
	}
}

func (f formats) backup(t *testing.T) []byte {
	var backup bytes.Buffer
	_, err := f.store.Backup(t.Context(), &backup)
	require.NoError(t, err)
	return backup.Bytes()
}

// TestStoredFormats continues to use the queue, lock and limiter of each released version.
func TestStoredFormats(t *testing.T) {
	useSamples(t, samples(t, "formats.backup", formatsSample), map[string]func(formats, *testing.T){
		"queue": formats.useQueue, "lock": formats.useLock, "limiter": formats.useLimiter,
	})
}

// formatsSample returns a backup with a job in each state, a held lock and a partly empty bucket.
func formatsSample(t *testing.T) []byte {
	f := newFormats(t)
	ctx := t.Context()
	_, err := f.lock.Wait(ctx)
	require.NoError(t, err)
	require.NoError(t, f.limiter.WaitN(ctx, "ada", 5))
	add := func(subject string, delay time.Duration) {
		_, err := f.queue.AddAfter(ctx, mail{subject}, delay)
		require.NoError(t, err)
	}
	add("dead", 0)
	add("running", 0)
	f.runWorker(t, func(_ context.Context, job queue.Job[mail]) error {
		if job.Value.Subject == "dead" {
			return queue.Permanent(errors.New("no such address"))
		}
		<-ctx.Done()
		return nil
	})
	f.awaitStats(t, queue.Stats{Running: 1, Dead: 1})
	add("ready", 0)
	add("delayed", 2*time.Hour)
	return f.backup(t)
}

// runWorker runs one worker until the test ends.
func (f formats) runWorker(t *testing.T, handle func(context.Context, queue.Job[mail]) error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = f.queue.Run(t.Context(), 1, handle)
	}()
	t.Cleanup(func() { <-done })
}

func (f formats) awaitStats(t *testing.T, want queue.Stats) {
	t.Helper()
	require.Eventually(t, func() bool {
		got, err := f.queue.Stats(t.Context())
		return err == nil && got == want
	}, 3*time.Minute, time.Millisecond)
}

func (f formats) useQueue(t *testing.T) {
	stats, err := f.queue.Stats(t.Context())
	require.NoError(t, err)
	require.Equal(t, queue.Stats{Ready: 1, Running: 1, Delayed: 1, Dead: 1}, stats)
	for letter, err := range f.queue.Dead(t.Context()) {
		require.NoError(t, err)
		require.Equal(t, "no such address", letter.LastError)
		require.Equal(t, sampleTime, letter.Failed.UTC())
		found, err := f.queue.Requeue(t.Context(), letter.ID)
		require.NoError(t, err)
		require.True(t, found)
	}
	f.clock.Advance(2 * time.Hour)
	jobs, attempts := make(chan queue.Job[mail], 4), map[string]int{}
	f.runWorker(t, func(_ context.Context, job queue.Job[mail]) error {
		jobs <- job
		return nil
	})
	f.awaitStats(t, queue.Stats{})
	for range len(jobs) {
		job := <-jobs
		attempts[job.Value.Subject] = job.Attempt
		require.Equal(t, sampleTime, job.Added.UTC())
	}
	require.Equal(t, map[string]int{"ready": 1, "running": 2, "delayed": 1, "dead": 1}, attempts)
}

func (f formats) useLock(t *testing.T) {
	_, ok, err := f.lock.Try(t.Context())
	require.NoError(t, err)
	require.False(t, ok, "the stored lock must still be held")
	_, err = f.store.Delete(t.Context(), "report")
	require.NoError(t, err)
	lease, ok, err := f.lock.Try(t.Context())
	require.NoError(t, err)
	require.True(t, ok)
	require.Greater(t, lease.Token(), sampleTime.UnixMicro(),
		"the new token must be greater than the stored one although the clock has not moved")
	require.NoError(t, lease.Release(t.Context()))
}

func (f formats) useLimiter(t *testing.T) {
	for _, remaining := range []int{1, 3} {
		r, err := f.limiter.Allow(t.Context(), "ada")
		require.NoError(t, err)
		require.True(t, r.Allowed)
		require.Equal(t, remaining, r.Remaining)
		f.clock.Advance(30 * time.Minute)
	}
}
