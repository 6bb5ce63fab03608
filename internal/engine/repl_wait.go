package engine

import (
	"context"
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
