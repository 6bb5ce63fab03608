// Package tracing defines the interface through which a store reports its work to a distributed tracing system.
// Package store/metrics/oteltrace implements it, so that the root module does not depend on OpenTelemetry.
//
// A tracer receives no keys and no values, other than those that an error may quote.
package tracing

import (
	"context"
	"errors"
)

// A Tracer starts spans. It must be safe for concurrent use. The caller must end each span once.
type Tracer interface {
	// StartCall starts the span of a command for a remote server. It returns nil if ctx is not part of a trace.
	// Callers use the function [StartCall].
	StartCall(ctx context.Context, command string, db int) Span
	// StartTx starts the span of a transaction. method is "Update", "View" or "Watch.Update".
	StartTx(ctx context.Context, method string, db int) (context.Context, Span)
	// StartLoad starts the span of one call of a cache's loader.
	StartLoad(context.Context, Load) (context.Context, Span)
	// StartJob starts a new trace for one attempt of a job. It is linked to the span in the job's headers, if any.
	StartJob(context.Context, Job) (context.Context, Span)
	// Inject returns the headers of a job with the trace context of ctx added. Existing headers take precedence. It
	// does not modify its argument, which may be nil.
	Inject(ctx context.Context, headers map[string]string) map[string]string
}

// A Span is an operation in progress.
type Span interface {
	// SetServer records the host:port to which a call is sent. It may be called again after a retry or a redirect.
	SetServer(addr string)
	// SetRuns records how often the function of a transaction has run.
	SetRuns(n int)
	// TraceID returns the ID of the trace that the span belongs to, or "" if it has none.
	TraceID() string
	// End ends the span. A non-nil err marks it as failed. The span must not record the text of err.
	End(err error)
}

// A Load describes a call of a cache's loader.
type Load struct {
	Cache   string // the cache's name, or ""
	Keys    int
	Refresh bool // it replaces stale entries in the background
}

// A Job describes an attempt of a job.
type Job struct {
	Queue, ID string
	Attempt   int
	Headers   map[string]string
}

// ErrPanic is the outcome of an operation that panicked or called runtime.Goexit.
var ErrPanic = errors.New("panic")

type backgroundKey struct{}

// Background returns a copy of ctx whose calls to a remote server have no spans. It is for repeated work, such as
// polling, whose context has the values of a caller's context.
func Background(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, backgroundKey{})
}

// StartCall is like t.StartCall, but returns nil for a context from [Background].
func StartCall(ctx context.Context, t Tracer, command string, db int) Span {
	if ctx.Value(backgroundKey{}) != nil {
		return nil
	}
	return t.StartCall(ctx, command, db)
}
