package command

import (
	"context"
	"time"
)

type retryLimitKey struct{}

// WithRetryLimit returns a copy of ctx with which a remote store stops retrying a call, and returns its last error,
// once exceeded returns true. The argument of exceeded is the time since the call's first failure. Unlike a deadline,
// the limit does not interrupt an attempt, which would make the outcome of a write unknown.
func WithRetryLimit(ctx context.Context, exceeded func(elapsed time.Duration) bool) context.Context {
	return context.WithValue(ctx, retryLimitKey{}, exceeded)
}

// RetryLimitExceeded reports whether ctx has a retry limit that is exceeded after the given time.
func RetryLimitExceeded(ctx context.Context, elapsed time.Duration) bool {
	exceeded, ok := ctx.Value(retryLimitKey{}).(func(time.Duration) bool)
	return ok && exceeded(elapsed)
}
