package engine

import "context"

// This file marks the context of user code in a transaction, and rejects the calls that must not begin.

// leaseKey is the context key under which user code's context carries its lease.
type leaseKey struct{ eng *Engine }

// Lease returns a new Lease, with which a transaction can reserve keys while user code runs. It holds no keys
// yet. The returned context is for that user code: CheckBegin uses it to detect calls that did not join the
// transaction. The caller must call End.
func (e *Engine) Lease(ctx context.Context) (*Lease, context.Context) {
	l := new(Lease)
	return l, l.Init(ctx, e)
}

// Init is like [Engine.Lease] for a zero Lease that the caller has allocated.
func (l *Lease) Init(ctx context.Context, e *Engine) context.Context {
	e.slowPath.Add(1)
	l.eng = e
	l.ctx = leaseContext{ctx, l}
	l.ticket = e.newTicket()
	return &l.ctx
}

// leaseContext is a context whose value for leaseKey is its lease. It is part of the Lease, which saves the allocation
// of context.WithValue.
type leaseContext struct {
	context.Context
	lease *Lease
}

// Value implements context.Context.
func (c *leaseContext) Value(key any) any {
	if key == (leaseKey{c.lease.eng}) {
		return c.lease
	}
	return c.Context.Value(key)
}

// End ends the lease, which must not hold any keys.
func (l *Lease) End() {
	if !l.ended.Swap(true) {
		l.eng.slowPath.Add(-1)
	}
}

// InTx reports whether ctx is the context of user code in a transaction that is still running; see Engine.Lease.
func (e *Engine) InTx(ctx context.Context) bool {
	if e.slowPath.Load() == 0 {
		return false
	}
	l, _ := ctx.Value(leaseKey{e}).(*Lease)
	return l != nil && !l.ended.Load()
}

// ErrCannotJoin is ErrInTx, which it matches, for a call that has no form that runs in a transaction.
var ErrCannotJoin error = cannotJoinError{}

type cannotJoinError struct{}

func (cannotJoinError) Unwrap() error { return ErrInTx }

func (cannotJoinError) Error() string {
	return "reside: call inside a transaction would deadlock: make it outside the transaction"
}

// WithoutTx returns a context with the values of ctx that is not in a transaction, for work that the transaction
// starts but does not wait for.
func (e *Engine) WithoutTx(ctx context.Context) context.Context {
	if !e.InTx(ctx) {
		return ctx
	}
	return context.WithValue(ctx, leaseKey{e}, (*Lease)(nil))
}

// CheckBegin returns an error if a new operation must not start. That is so if the engine is closed or disabled, or
// if ctx comes from the callback of a transaction that is still running. The latter happens when code inside Update
// uses a key's handle without binding it to the transaction with In(tx). In the common case CheckBegin costs one
// atomic load.
func (e *Engine) CheckBegin(ctx context.Context) error {
	if e.slowPath.Load() == 0 {
		return nil
	}
	return e.checkBeginSlow(ctx)
}

func (e *Engine) checkBeginSlow(ctx context.Context) error {
	switch {
	case e.closed.Load():
		return e.Err()
	case e.InTx(ctx):
		return ErrInTx
	}
	return e.disabledErr
}

// Disable makes CheckBegin reject every call with err. It is for an engine that is only a placeholder for remote
// data, and must be called before the engine is used.
func (e *Engine) Disable(err error) {
	e.disabledErr = err
	e.slowPath.Add(1)
}
