package queue

import (
	"context"
	"errors"
	"strings"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/store"
)

// prepareTraced is like prepare, but adds the trace context of ctx to the job's headers if it fits.
func (q *queue) prepareTraced(ctx context.Context, o JobOptions, encode encodeFunc) (newJob, error) {
	// This check records the call, so it cannot be part of prepare, which may run twice.
	if err := q.checkAlternation(o.Limit); err != nil {
		return newJob{}, err
	}
	if t := q.handles.Tracer(); t != nil {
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
	if t := q.handles.Tracer(); t != nil {
		j := tracing.Job{Queue: q.name, Attempt: l.failures + 1, Headers: decodeHeaders(l.headers)}
		if !l.corrupt { // otherwise the ID may be any part of a value
			j.ID = l.id
		}
		ctx, l.span = t.StartJob(ctx, j)
		l.traceID.Store(l.span.TraceID())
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

// traceExpired records a span for an attempt whose lease has expired, because a worker that dies exports none.
func (q *queue) traceExpired(r result) {
	if r.span == nil && errors.As(r.err, new(expiredError)) {
		q.eng.Contained("queue tracer", func() {
			q.startSpan(context.Background(), r.lease)
			r.endSpan(r.err)
		})()
	}
}

// traceArgs returns the log attributes that name the attempt's trace, or else the trace that added the job.
func (l *lease) traceArgs() []any {
	attempt, _ := l.traceID.Load().(string)
	origin := l.originTraceID()
	switch {
	case attempt == "" && origin == "":
		return nil
	case attempt == "" || attempt == origin:
		return []any{"trace_id", origin}
	case origin == "":
		return []any{"trace_id", attempt}
	}
	return []any{"trace_id", attempt, "linked_trace_id", origin}
}

// originTraceID returns the trace ID in the job's traceparent header, or "".
func (s *stored) originTraceID() string {
	headers := decodeHeaders(s.headers)
	if id := parseTraceparent(headers["traceparent"]); id != "" {
		return id
	}
	return parseTraceparent(headers["Traceparent"]) // as copied from an http.Header
}

// parseTraceparent returns the trace ID of a W3C Trace Context header, or "" if the header is invalid.
func parseTraceparent(header string) string {
	fields := strings.SplitN(header, "-", 5)
	for i, size := range []int{2, 32, 16, 2} {
		if i >= len(fields) || len(fields[i]) != size || strings.Trim(fields[i], "0123456789abcdef") != "" {
			return ""
		}
	}
	version := fields[0]
	if version == "ff" || (version == "00" && len(fields) > 4) { // later versions may add fields
		return ""
	}
	traceID, spanID := fields[1], fields[2]
	if strings.Trim(traceID, "0") == "" || strings.Trim(spanID, "0") == "" {
		return ""
	}
	return traceID
}
