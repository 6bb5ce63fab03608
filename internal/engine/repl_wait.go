package engine

import (
	"context"
	"errors"
	"runtime"
)

// This file has the ways in which replication and persistence wait for user transactions.

// BeginKeyless starts a transaction that changes no key, for work such as attaching a journal. If all is set, it locks
// all stripes and waits for the leases that may write, but not for those that only read. Otherwise it locks one stripe.
//
// It fails only if ctx is done while it waits. Unlike ReadCtx, it works on a closed engine.
func (e *Engine) BeginKeyless(ctx context.Context, all bool) (*Tx, error) {
	return e.begin(ctx, &plan{all: all, reader: true})
}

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

// PauseWritesCtx is like [Engine.PauseWrites], but fails if ctx is done while another pause is in effect. The holder of
// that pause may be waiting for a transaction.
func (e *Engine) PauseWritesCtx(ctx context.Context) (release func(), err error) {
	for !e.writePauseMu.TryLock() {
		other := e.writePause.Load()
		if other == nil { // the other pause is just beginning or ending
			runtime.Gosched()
			continue
		}
		select {
		case <-*other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	held := make(chan struct{})
	e.writePause.Store(&held)
	return func() {
		e.writePause.Store(nil)
		close(held)
		e.writePauseMu.Unlock()
	}, nil
}
