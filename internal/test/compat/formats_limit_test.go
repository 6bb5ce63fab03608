package compat

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types/queue"
)

var (
	limited = queue.JobOptions{Limit: queue.Limit{Key: "tenant&ü", Rate: 1, Per: 10 * time.Minute}}
	rerun   = queue.JobOptions{UniqueID: "report", Rerun: true}
)

// TestJobLimits runs the jobs that each released version has held back for Limit and Rerun.
func TestJobLimits(t *testing.T) {
	useSamples(t, samples(t, "limits.backup", limitsSample), map[string]func(formats, *testing.T){
		"held jobs": formats.useHeldJobs,
	})
}

// limitsSample returns a backup of a queue in which one job waits for its rate limit, and another for the running job
// with its unique ID.
func limitsSample(t *testing.T) (backup []byte) {
	synctest.Test(t, func(t *testing.T) {
		f := newFormats(t)
		f.runWorker(t, func(_ context.Context, job queue.Job[mail]) error {
			if job.Value.Subject == "running" {
				<-t.Context().Done()
			}
			return nil
		})
		add := func(subject string, options queue.JobOptions, want queue.Stats) {
			_, err := f.queue.AddWith(t.Context(), mail{subject}, options)
			require.NoError(t, err)
			synctest.Wait()
			f.awaitStats(t, want)
		}
		add("takes the token", limited, queue.Stats{})
		add("limited", limited, queue.Stats{Delayed: 1})
		add("running", rerun, queue.Stats{Delayed: 1, Running: 1})
		add("rerun", rerun, queue.Stats{Delayed: 2, Running: 1})
		backup = f.backup(t)
	})
	return backup
}

func (f formats) useHeldJobs(t *testing.T) {
	_, err := f.queue.AddWith(t.Context(), mail{}, rerun)
	require.ErrorIs(t, err, queue.ErrDuplicate)
	f.clock.Advance(time.Minute)
	_, err = f.queue.AddWith(t.Context(), mail{"new"}, limited)
	require.NoError(t, err)

	started := make(chan string, 10)
	f.runWorker(t, func(_ context.Context, job queue.Job[mail]) error {
		started <- job.Value.Subject
		return nil
	})
	startedWithin := func(minutes int) (subjects []string) {
		for range minutes {
			f.clock.Advance(time.Minute)
			synctest.Wait()
		}
		for range len(started) {
			subjects = append(subjects, <-started)
		}
		return subjects
	}
	require.Empty(t, startedWithin(8), "expected the stored bucket to be empty")
	require.Equal(t, []string{"limited"}, startedWithin(10))
	require.Equal(t, []string{"new"}, startedWithin(10), "expected the new job to share the stored limit")
	require.Equal(t, []string{"running", "rerun"}, startedWithin(40), "expected both to run after the stored lease")
}
