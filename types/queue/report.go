package queue

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/bridge/codec"
	"github.com/residedb/reside/internal/bridge/evictable"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/engine"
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

func (q *queue) counts() *engine.QueueCounts {
	c, ok := q.shared.Load().(*engine.QueueCounts)
	if !ok {
		c = q.client.AddQueue(engine.QueueName{DB: q.db, Prefix: q.opts.Prefix, Name: q.name})
		q.shared.Store(c)
	}
	return c
}

// register makes the queue known to the debug page, and warns if the store could evict it.
func (q *queue) register() {
	q.counts()
	evictable.Warn(q.store, "queue", q.name, q.keys[readyKey], false)
}

// log logs a message with the queue's name. Each message of each queue has its own rate limit.
func (q *queue) log(level slog.Level, message string, args ...any) {
	q.logKind("", level, message, args...)
}

// logKind is like log, but each kind of the message has its own rate limit.
func (q *queue) logKind(kind string, level slog.Level, message string, args ...any) {
	if log := q.eng.Log(); log != nil {
		log.Emit(q.keys[readyKey]+message+kind, level, "queue: "+message, append([]any{"queue", q.name}, args...)...)
	}
}

// logAttempt logs a message about a failed attempt. A frequent error does not use up the rate limit of a rare one.
func (q *queue) logAttempt(r result, level slog.Level, message string, args ...any) {
	if q.eng.Log() == nil {
		return
	}
	text := r.text
	if !q.opts.LogJobData {
		text = r.logText()
	}
	args = append(args, "error", text)
	q.logKind(kindOf(text), level, message, append(args, r.traceArgs()...)...)
}

// report passes an error from which the queue recovers to Options.OnError, or logs it with attrs.
func (q *queue) report(op string, err error, attrs ...any) {
	if q.opts.OnError == nil {
		q.log(slog.LevelWarn, "cannot "+op, append([]any{"error", scripterr.ForLog(err)}, attrs...)...)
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
		q.logAttempt(r, slog.LevelWarn, "job failed", "job", r.id, "attempt", r.failures+1, "retry_in", r.delay)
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

// isStruct reports whether t is a struct or a pointer to one.
func isStruct(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct
}

// warnUnknownFields logs the fields of a job that decoding it into a struct has dropped, as after a field was renamed.
// encode encodes that struct. The job still runs, because a field may have been removed on purpose.
func (q *queue) warnUnknownFields(l *lease, encode encodeFunc) {
	if !q.checksFields || q.eng.Log() == nil {
		return
	}
	again, err := encode()
	if err != nil || string(again) == l.payload {
		return
	}
	var fields codec.Default[map[string]any]
	had, err1 := fields.Decode([]byte(l.payload))
	has, err2 := fields.Decode(again)
	maps.DeleteFunc(had, func(name string, value any) bool {
		_, known := has[name]
		return known || value == nil || reflect.ValueOf(value).IsZero()
	})
	if len(had) > 0 && err1 == nil && err2 == nil {
		names := truncate(strings.Join(slices.Sorted(maps.Keys(had)), ","), maxWaitingText)
		args := append([]any{"job", l.id, "fields", names}, l.traceArgs()...)
		q.log(slog.LevelWarn, "job has fields that its type lacks", args...)
	}
}
