package remote

import (
	"context"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command"
)

// startCall starts the span of a command that is not sent for a command.Request, which has its own span. It returns
// nil if the call is not traced.
func (s *servers) startCall(ctx context.Context, name string, db int) tracing.Span {
	if t := s.handles.Tracer(); t != nil {
		return tracing.StartCall(ctx, t, name, db)
	}
	return nil
}

// endCall ends a result of startCall.
func endCall(span tracing.Span, err error) {
	if span != nil {
		span.End(err)
	}
}

// traceServer records that q is being sent to addr.
func traceServer(q *command.Request, addr string) {
	if q.Span != nil {
		q.Span.SetServer(addr)
	}
}
