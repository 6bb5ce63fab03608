package queue

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/handles"
)

// This file counts and logs the failures from which a queue recovers.

// Counts holds the numbers of events in this process since its store was opened. All handles of a queue share them.
type Counts struct {
	Succeeded   int64 // attempts whose handler returned nil
	Failed      int64 // attempts that ended with an error, a panic, a timeout, an expired lease or an undecodable value
	TimedOut    int64 // those of the failed attempts that exceeded their timeout
	Dead        int64 // jobs that became dead letters
	StoreErrors int64 // failed background calls to the store, and lost leases
}

// Counts returns the queue's counters. It does not access the store.
func (q *Queue[T]) Counts() Counts {
	return q.untyped.loadCounts()
}

func (q *queue) loadCounts() Counts {
	c := q.counts()
	return Counts{c.Succeeded.Load(), c.Failed.Load(), c.TimedOut.Load(), c.Dead.Load(), c.StoreErrors.Load()}
}

func (q *queue) counts() *handles.QueueCounts {
	c, ok := q.shared.Load().(*handles.QueueCounts)
	if !ok {
		c = q.handles.Queues.Add(handles.QueueName{DB: q.db, Prefix: q.opts.Prefix, Name: q.name})
		q.shared.Store(c)
	}
	return c
}

// register makes the queue known to the debug page.
func (q *queue) register() { q.counts() }

// log logs a message with the queue's name. Each message of each queue has its own rate limit.
func (q *queue) log(level slog.Level, message string, args ...any) {
	q.logKind("", level, message, args...)
}

// logKind is like log, but each kind of the message has its own rate limit.
func (q *queue) logKind(kind string, level slog.Level, message string, args ...any) {
	if log := q.eng.Log(); log.Enabled(level) {
		log.Emit(q.logTopic(message)+kind, level, "queue: "+message, append([]any{"queue", q.name}, args...)...)
	}
}

func (q *queue) logTopic(message string) string { return q.keys[readyKey] + message }

// routineFailures is the number of failed attempts of a job that the default log omits. It reports the later ones,
// because a job can take hours to become a dead letter.
const routineFailures = 4

// routineUndecodable is the age up to which the default log omits a job that cannot be decoded. During a deployment,
// another worker soon takes it.
const routineUndecodable = 5 * time.Minute

// logRetry logs a failed attempt of a job that will be retried.
func (q *queue) logRetry(r result) {
	stuck := r.undecoded && q.eng.Clock().Now().Sub(time.UnixMilli(r.added)) > routineUndecodable
	workerDied := errors.As(r.err, new(expiredError))
	level := asynclog.WarnIf(r.failures >= routineFailures || stuck || workerDied || scripterr.IsFull(r.err))
	q.logAttempt(r, level, "job failed", "job", r.id, "attempt", r.failures+1, "retry_in", r.delay)
}

// logAttempt logs a message about a failed attempt. A frequent error does not use up the rate limit of a rare one.
func (q *queue) logAttempt(r result, level slog.Level, message string, args ...any) {
	if !q.eng.Log().Enabled(level) {
		return
	}
	var text string
	switch {
	case q.opts.LogJobData:
		text = r.text
	case q.eng.Log().IsDefault():
		text = r.category()
	default:
		text = r.logText()
	}
	args = append(args, "error", text)
	q.logKind(kindOf(text), level, message, append(args, r.traceArgs()...)...)
}

// opUpdateJobs names a pool's call to the store. It gives up after retryLimit, so it fails even in a short failover.
const opUpdateJobs = "update jobs"

// report passes an error from which the queue recovers to Options.OnError, or logs it with attrs.
func (q *queue) report(op string, err error, attrs ...any) {
	if q.opts.OnError == nil {
		level := asynclog.WarnIf(!scripterr.IsOutage(q.store, err))
		if op == opUpdateJobs {
			level = asynclog.Retrying
		}
		q.log(level, "cannot "+op, append([]any{"error", scripterr.ForLog(err)}, attrs...)...)
		return
	}
	q.eng.Contained("queue OnError", func() { q.opts.OnError(q.annotate(op, err)) })()
}

// reportStore is like report, for an error of the store.
func (q *queue) reportStore(op string, err error, attrs ...any) {
	q.counts().StoreErrors.Add(1)
	q.report(op, q.reword(err), attrs...)
}

// reportFailure counts a failed attempt, and logs it if the job will be retried.
func (q *queue) reportFailure(r result) {
	q.counts().Failed.Add(1)
	q.traceExpired(r)
	if r.action == actionRetry {
		q.logRetry(r)
	}
}

// reportDead reports that the store has made a job a dead letter.
func (q *queue) reportDead(r result) {
	q.counts().Dead.Add(1)
	if q.opts.OnError != nil {
		q.report("finish a job", fmt.Errorf("%w: ID %s: %w", ErrDead, r.id, r.err))
	} else {
		q.logAttempt(r, slog.LevelError, "job is now a dead letter", "dead_letter", r.id, "attempt", r.failures+1)
	}
}
