package remote

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/sharding"
	"github.com/residedb/reside/store"
)

const (
	firstPause = time.Millisecond
	maxPause   = 200 * time.Millisecond
	// freeRedirects is the number of redirects that a call follows without a pause, whatever RetryTimeout is.
	freeRedirects = 5
)

// A policy says which failures of a call are retried.
type policy struct {
	writes  bool // the command must not run twice, so an uncertain outcome is final
	endless bool // the call is a step of a consumer loop, and RetryTimeout does not limit it
}

// retry calls the function attempt until it succeeds or fails permanently, Options.RetryTimeout or the retry limit of
// ctx has elapsed, or ctx is done. Each call receives the previous call's failure, or nil the first time. An error that
// is not a *failure is permanent.
func (s *servers) retry(ctx context.Context, policy policy, attempt func(prev *failure) error) error {
	var backoff backoff
	var prev *failure
	redirects := 0
	for {
		if err := s.stopReason(ctx); err != nil {
			if prev != nil {
				return joinCause(err, prev.err)
			}
			return err
		}
		changed := s.embedded.changed()
		err := attempt(prev)
		if err == nil {
			return nil
		}
		prev = failureOf(err)
		if !prev.retryable(policy.writes) {
			if prev.outcome == notSent && s.local.Closed() { // Close may have interrupted the attempt
				return store.ErrClosed
			}
			return prev.public(policy.writes)
		}
		if prev.redirect != "" && redirects < freeRedirects {
			redirects++
			continue
		}
		if err := s.stopReason(ctx); err != nil {
			return joinCause(err, prev.err)
		}
		if s.opts.RetryTimeout < 0 {
			return prev.err
		}
		timedOut := backoff.elapsed() > s.opts.RetryTimeout && !policy.endless
		if timedOut || command.RetryLimitExceeded(ctx, backoff.elapsed()) {
			return prev.err
		}
		s.count.retries.Add(1)
		s.pause(ctx, &backoff, changed)
	}
}

// pause waits before the next attempt of a call. It returns early if ctx is done, the store is closed, or changed is
// closed because there may be a new leader.
func (s *servers) pause(ctx context.Context, b *backoff, changed <-chan struct{}) {
	t := time.NewTimer(b.next())
	defer t.Stop()
	select {
	case <-changed:
		b.limit = 0
	case <-t.C:
	case <-ctx.Done():
	case <-s.local.Done():
	}
}

// joinCause joins reason, which says why a call stopped retrying, with lastErr, the error of its last attempt. It
// returns only reason if that is store.ErrClosed or if lastErr adds nothing to it.
func joinCause(reason, lastErr error) error {
	switch {
	case reason == store.ErrClosed:
	case !errors.Is(lastErr, reason):
		return errors.Join(reason, lastErr)
	case errors.Is(lastErr, sharding.ErrUnavailable):
		return lastErr
	}
	return reason
}

// stopReason returns store.ErrClosed if the store is closed, and ctx.Err() otherwise.
func (s *servers) stopReason(ctx context.Context) error {
	if s.local.Closed() {
		return store.ErrClosed
	}
	return ctx.Err()
}

// sleep waits for d. It returns false if ctx is done or the store is closed first.
func (s *servers) sleep(ctx context.Context, d time.Duration) bool {
	return sleep(ctx, d, s.local.Done())
}

// sleep waits for d. It returns false if ctx is done or stop is closed first.
func sleep(ctx context.Context, d time.Duration, stop <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
	case <-stop:
	}
	return false
}

// backoff produces pauses that grow exponentially, with jitter. The zero value is ready to use.
type backoff struct {
	began time.Time
	limit time.Duration
}

func (b *backoff) next() time.Duration {
	b.limit = min(max(2*b.limit, firstPause), maxPause)
	return b.limit/2 + rand.N(b.limit/2)
}

// elapsed returns the time since elapsed was first called.
func (b *backoff) elapsed() time.Duration {
	if b.began.IsZero() {
		b.began = time.Now()
	}
	return time.Since(b.began)
}
