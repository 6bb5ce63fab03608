package engine

import "context"

// This file has the ways in which replication and persistence wait for user transactions.

// BeginKeyless starts a transaction that changes no key, for work such as attaching a journal. If all is set, it locks
// all stripes and waits for the leases that may write, but not for those that only read. Otherwise it locks one stripe.
//
// It fails only if ctx is done while it waits. Unlike ReadCtx, it works on a closed engine.
func (e *Engine) BeginKeyless(ctx context.Context, all bool) (*Tx, error) {
	return e.begin(ctx, &plan{all: all, reader: true})
}
