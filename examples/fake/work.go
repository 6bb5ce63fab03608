package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// Work takes jobs one at a time and passes each to the callback do, until ctx is done. The callback's context
// expires with the job's lease. If the callback returns an error, the job is retried after its lease expires.
// Errors are logged and do not stop the loop.
func (q *Queue) Work(ctx context.Context, do func(ctx context.Context, body string) error) {
	for ctx.Err() == nil {
		if err := q.workOnce(ctx, do); err != nil && ctx.Err() == nil {
			slog.WarnContext(ctx, "queue", "error", err)
			pause(ctx, q.pollInterval) // back off, in case the server is down
		}
	}
}

func (q *Queue) workOnce(ctx context.Context, do func(ctx context.Context, body string) error) error {
	job, ok, err := q.Take(ctx, q.pollInterval)
	if err != nil || !ok {
		return err
	}
	leased, cancel := context.WithTimeout(ctx, q.lease)
	defer cancel()
	if err := do(leased, job.Body); err != nil {
		return fmt.Errorf("job %s: %w", job.ID, err)
	}
	return q.Done(context.WithoutCancel(ctx), job.ID) // record the completion even if ctx is canceled
}

// pause sleeps for d or until ctx is done.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
