package compat

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types/queue"
)

// sampleHeaders has characters that the metadata of a job must escape.
var sampleHeaders = map[string]string{"request id": "a&b=ü"}

// TestQueueMetadata continues to use the optional keys of each released version's queue.
func TestQueueMetadata(t *testing.T) {
	useSamples(t, samples(t, "metadata.backup", metadataSample), map[string]func(formats, *testing.T){
		"stats":       func(f formats, t *testing.T) { f.awaitStats(t, queue.Stats{Delayed: 1, Dead: 1, Paused: true}) },
		"retry":       formats.useRetry,
		"dead letter": formats.useDeadLetter,
		"schedule":    formats.useSchedule,
	})
}

// metadataSample returns a backup of a paused queue with a schedule, and with a retry and a dead letter that have all
// job options.
func metadataSample(t *testing.T) (backup []byte) {
	synctest.Test(t, func(t *testing.T) {
		f := newFormats(t)
		for _, subject := range []string{"retry", "dead"} {
			options := queue.JobOptions{UniqueID: subject, Timeout: time.Minute, Headers: sampleHeaders}
			_, err := f.queue.AddWith(t.Context(), mail{subject}, options)
			require.NoError(t, err)
		}
		f.runWorker(t, func(_ context.Context, job queue.Job[mail]) error {
			if job.Value.Subject == "dead" {
				return queue.Permanent(errors.New("no such address"))
			}
			return errors.New("mailbox full")
		})
		f.awaitStats(t, queue.Stats{Delayed: 1, Dead: 1})
		f.runSchedule(t)
		require.NoError(t, f.queue.Pause(t.Context()))
		backup = f.backup(t)
	})
	return backup
}

// runSchedule runs an hourly schedule until it waits for its next time.
func (f formats) runSchedule(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- f.queue.Repeat(ctx, queue.Schedule{Name: "digest", Every: time.Hour}, mail{"digest"})
	}()
	synctest.Wait()
	cancel()
	require.NoError(t, <-done)
}

func (f formats) useRetry(t *testing.T) {
	id, err := f.queue.AddWith(t.Context(), mail{}, queue.JobOptions{UniqueID: "retry"})
	require.ErrorIs(t, err, queue.ErrDuplicate)
	for entry, err := range f.queue.Jobs(t.Context(), queue.Delayed) {
		require.NoError(t, err)
		require.Equal(t, id, entry.ID)
		require.Equal(t, "mailbox full", entry.LastError)
		require.Equal(t, sampleHeaders, entry.Headers())
	}

	require.NoError(t, f.queue.Resume(t.Context()))
	f.clock.Advance(time.Minute)
	started := make(chan context.Context, 1)
	f.runWorker(t, func(ctx context.Context, _ queue.Job[mail]) error {
		started <- ctx
		<-ctx.Done()
		return nil
	})
	ctx := <-started
	f.clock.Advance(time.Minute - time.Second)
	synctest.Wait()
	require.NoError(t, ctx.Err())
	f.clock.Advance(time.Second)
	synctest.Wait()
	require.ErrorIs(t, context.Cause(ctx), queue.ErrTimeout)
}

func (f formats) useDeadLetter(t *testing.T) {
	for letter, err := range f.queue.Dead(t.Context()) {
		require.NoError(t, err)
		require.Equal(t, sampleHeaders, letter.Headers())
		_, err = f.queue.Requeue(t.Context(), letter.ID)
		require.NoError(t, err)
	}
	_, err := f.queue.AddWith(t.Context(), mail{}, queue.JobOptions{UniqueID: "dead"})
	require.ErrorIs(t, err, queue.ErrDuplicate)
}

func (f formats) useSchedule(t *testing.T) {
	f.clock.Advance(90 * time.Minute)
	f.runSchedule(t)
	stats, err := f.queue.Stats(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 2, stats.Ready, "the retry and a job for the schedule's missed time must be ready")
}
