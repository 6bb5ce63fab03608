package queue

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/store"
)

// prepareTraced is like prepare, but adds the trace context of ctx to the job's headers if it fits.
func (q *queue) prepareTraced(ctx context.Context, o JobOptions, encode encodeFunc) (newJob, error) {
	if t := q.client.Tracer(); t != nil {
		traced := o
		traced.Headers = t.Inject(ctx, o.Headers)
		if j, err := q.prepare(traced, encode); !errors.Is(err, store.ErrOptions) {
			return j, err
		}
	}
	return q.prepare(o, encode)
}

// startSpan starts the span of an attempt if the store has a tracer, and returns the handler's context.
func (q *queue) startSpan(ctx context.Context, l *lease) context.Context {
	if t := q.client.Tracer(); t != nil {
		j := tracing.Job{Queue: q.name, Attempt: l.failures + 1, Headers: decodeHeaders(l.headers)}
		if !l.corrupt { // otherwise the ID may be any part of a value
			j.ID = l.id
		}
		ctx, l.span = t.StartJob(ctx, j)
	}
	return ctx
}

// endSpan ends the span of the attempt, if it has one. err is the reason why the attempt failed, or nil.
func (l *lease) endSpan(err error) {
	if l.span == nil {
		return
	}
	if errors.As(err, new(panicError)) {
		err = tracing.ErrPanic
	}
	l.span.End(err)
}
