package queue

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
)

// This file chooses the action on a job after an attempt.

// Permanent marks a handler's error as one that a retry cannot fix, so that the job becomes a dead letter at once.
// The result wraps err, and may itself be wrapped. Permanent returns nil if err is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Snooze returns an error with which a handler postpones its job by delay, without counting the attempt and without
// a log message. The error may be wrapped.
func Snooze(delay time.Duration) error { return snoozeError(delay) }

type snoozeError time.Duration

func (e snoozeError) Error() string { return "reside: job snoozed for " + time.Duration(e).String() }

var (
	errAbandoned        = errors.New("the handler ignored its context and was abandoned")
	errTooManyAbandoned = asynclog.Errorf("reside: over %d handlers that timed out have not returned", maxAbandoned)
)

// expiredError is the error of an attempt whose lease has expired.
type expiredError struct{}

func (expiredError) Error() string { return "lease expired: the worker died or stalled" }
func (expiredError) Unwrap() error { return ErrLeaseLost }

// The number of bytes of an error message that a dead letter and a waiting job retain.
const (
	maxErrorText   = 1024
	maxWaitingText = 256
)

func truncate(text string, size int) string {
	return strings.ToValidUTF8(text[:min(len(text), size)], "")
}

// decodeGrace is the age up to which a job that cannot be decoded waits for a worker of another version.
const decodeGrace = time.Hour

// A result is an action that ends a lease.
type result struct {
	*lease
	action    string
	delay     time.Duration // of actionRetry
	counted   bool          // the attempt has failed, so the job needs a new record
	excusable bool          // an outage of the store would explain the failure
	err       error         // the reason why the attempt failed
	text      string        // the message of err
}

// outcome returns the result of an attempt whose handler returned err. cause is that of the handler's context.
func (q *queue) outcome(l *lease, err, cause error) result {
	if cause == ErrCanceled {
		return result{lease: l, action: actionAck}
	}
	if err == nil {
		q.counts().Succeeded.Add(1)
		return result{lease: l, action: actionAck}
	}
	var snooze snoozeError
	switch {
	case errors.As(err, &snooze):
		return result{lease: l, action: actionRetry, delay: time.Duration(snooze)}
	case cause == ErrShutdownTimeout:
		return result{lease: l, action: actionRelease}
	case cause == ErrTimeout:
		q.counts().TimedOut.Add(1)
		err = fmt.Errorf("%w after %v: %w", ErrTimeout, q.timeout(l), err)
	case cause == ErrLeaseLost && !errors.Is(err, ErrLeaseLost):
		err = fmt.Errorf("%w: %w", ErrLeaseLost, err)
	}
	permanent := errors.As(err, new(permanentError))
	if !permanent && blamesStore(err) {
		return q.awaitStore(l, err)
	}
	r := q.failed(l, err, q.opts.Backoff)
	r.excusable = !permanent
	return r
}

// failed returns the result of an attempt that counts as failed.
func (q *queue) failed(l *lease, err error, backoff func(attempt int) time.Duration) result {
	r := result{lease: l, action: actionBury, counted: true, err: err, text: truncate(err.Error(), maxErrorText)}
	if attempt := l.failures + 1; attempt < q.opts.MaxAttempts && !errors.As(err, new(permanentError)) {
		r.action = actionRetry
		r.delay = backoff(attempt)
	}
	if !l.lost.Load() { // otherwise the store ignores the result, unless no pool has noticed the expired lease yet
		q.reportFailure(r)
	}
	return r
}

// undecodable returns the result of a job whose value cannot be decoded. During a deployment only some workers know
// the job's type, and the others fail so quickly that they would use up all its attempts.
func (q *queue) undecodable(l *lease, err error) result {
	age := q.eng.Clock().Now().Sub(time.UnixMilli(l.added))
	switch {
	case l.corrupt:
		return q.failed(l, Permanent(err), nil)
	case age >= decodeGrace:
		return q.failed(l, err, q.opts.Backoff)
	}
	delay := backoff(1, max(age, 10*time.Second), time.Minute)
	r := result{lease: l, action: actionRetry, delay: delay, err: err, text: err.Error()}
	q.reportFailure(r)
	return r
}

// expired returns the result of a job whose lease has expired. The job may have crashed its process, so the jobs that
// expired together are retried at random times. alone reports whether it is the only one.
func (q *queue) expired(l *lease, alone bool) result {
	l.crashed = l.failures+2 == q.opts.MaxAttempts
	return q.failed(l, expiredError{}, func(attempt int) time.Duration {
		if alone && attempt == 1 {
			return 0
		}
		window := min(min(q.opts.Lease, time.Hour)<<min(attempt-1, 20), time.Hour)
		return time.Duration(random() % uint64(window))
	})
}
