package engine

import (
	"context"
	"errors"
)

// This file lets replication and persistence observe and limit their waits for user transactions.

// A WaitHook surrounds a step that has to wait for a lease. It must call wait once, with ctx or a context
// derived from it. wait returns when the step is complete, or has given up without effect. The hook's result becomes
// that of the step.
type WaitHook func(ctx context.Context, wait func(context.Context) error) error

// waitHookKey is the context key under which WithWaitHook stores its hook.
type waitHookKey struct{}

// WithWaitHook returns a context with which [Attempt] calls hook. A hook that ctx already has surrounds the new one.
func WithWaitHook(ctx context.Context, hook WaitHook) context.Context {
	outer, ok := ctx.Value(waitHookKey{}).(WaitHook)
	if !ok {
		return context.WithValue(ctx, waitHookKey{}, hook)
	}
	both := func(ctx context.Context, wait func(context.Context) error) error {
		return outer(ctx, func(ctx context.Context) error { return hook(ctx, wait) })
	}
	return context.WithValue(ctx, waitHookKey{}, WaitHook(both))
}

// Attempt runs step, and calls the WaitHook of ctx only if step has to wait for a lease. step must use its context only
// to wait for leases, and must have no effect if it gives up, because it may be called twice.
func Attempt(ctx context.Context, step func(context.Context) error) error {
	// A transaction that finds its keys available begins even if its context is done.
	err := step(noWait{context.Background()})
	if !errors.Is(err, errWouldWait) {
		return err
	}
	if hook, ok := ctx.Value(waitHookKey{}).(WaitHook); ok {
		return hook(ctx, step)
	}
	return step(ctx)
}

// errWouldWait is the error of noWait. It differs from context.Canceled, which a step may return for other reasons.
var errWouldWait = errors.New("engine: internal signal: the transaction would have to wait for a lease")

// noWait is a context that is always done.
type noWait struct{ context.Context }

var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (noWait) Done() <-chan struct{} { return closedChannel }
func (noWait) Err() error            { return errWouldWait }
