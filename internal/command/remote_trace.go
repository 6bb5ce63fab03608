package command

import (
	"context"
	"errors"
	"slices"

	"github.com/residedb/reside/internal/base/tracing"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// doTraced is like do for a store that has a tracer.
func (c *remoteCall) doTraced() (reply.Value, error) {
	c.Span = tracing.StartCall(c.ctx, c.tracer, c.Info.Name, c.DB)
	if c.Span == nil {
		return c.remote.Do(c.ctx, &c.Request)
	}
	v, err := c.remote.Do(c.ctx, &c.Request)
	if c.isResult(err) {
		c.Span.End(nil)
	} else {
		c.Span.End(err)
	}
	c.Span = nil
	return v, err
}

// isResult reports whether err is an ordinary outcome of the call rather than a failure: something is missing or
// already exists, a wait has ended, or the call's transaction continues locally or runs again.
func (c *remoteCall) isResult(err error) bool {
	if err == nil {
		return true
	}
	// An error that only wraps one of these also has the cause of a failed attempt.
	interrupted := err == context.Canceled || err == context.DeadlineExceeded || err == engine.ErrClosed
	if c.Blocking && interrupted {
		return true
	}
	results := []error{
		ErrLocal, runner.ErrChanged, engine.ErrEmpty, ErrNoSuchKey, ErrNoMember, errNoDocument, ErrBusyGroup,
	}
	return slices.ContainsFunc(results, func(result error) bool { return errors.Is(err, result) })
}
