package store

import (
	"context"

	"github.com/residedb/reside/internal/base/tracing"
)

// traceTx calls transact, which runs fn as a transaction, in a new span. method is the name of the public method.
func (s *Store) traceTx(ctx context.Context, t tracing.Tracer, method string, fn TxFunc,
	transact func(context.Context, TxFunc) error) error {
	ctx, span := t.StartTx(ctx, method, s.target().DB)
	runs := 0
	err := tracing.ErrPanic
	defer func() {
		span.SetRuns(runs)
		span.End(err)
	}()
	err = transact(ctx, func(ctx context.Context, tx *Tx) error {
		runs++
		if s.target().Remote != nil {
			tx.target().Handles.SetTracer(t) // each run of a remote transaction has its own registry
		}
		return fn(ctx, tx)
	})
	return err
}
