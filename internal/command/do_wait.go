package command

import (
	"context"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/runner"
)

// DoWait is DoKeys for a blocking row: when the op finds nothing it waits until
// somebody brings a key something, ctx ends or the engine is closed. Inside a
// transaction it does not wait: engine.ErrEmpty. take may run in the goroutine
// that brought the key something, so it must not block.
func (r *Row[A, R]) DoWait(ctx context.Context, t *Target, a A, take func(R) error) error {
	how := r.wait(&a)
	all := append(append([]engine.Key(nil), how.Keys...), how.More...)
	if err := fit(all); err != nil {
		return err
	}
	if t.Tx != nil {
		return t.Tx.Run(ctx, r.needs, func(tx *engine.Tx) error { return r.serve(tx, a, take) })
	}
	if t.Far != nil {
		return r.doFar(ctx, t, all, a, take)
	}
	if err := runner.Admit(ctx, t.Engine, r.needs); err != nil {
		return err
	}
	var result error
	w := &engine.Waiter{Keys: how.Keys, More: how.More, Kind: how.Kind, Gone: how.Gone, Try: func(tx *engine.Tx) error {
		result = r.served(tx, a, take)
		return result
	}}
	m, err := runner.Run(ctx, t.Engine, r.needs, all, func(tx *engine.Tx) error {
		err := r.serve(tx, a, take)
		if err == engine.ErrEmpty {
			if how.Before != nil {
				how.Before(tx)
			}
			tx.Park(w)
			return runner.ErrParked
		}
		return err
	})
	if err == runner.ErrParked {
		if err := wait(ctx, t.Engine, w); err != nil {
			return err
		}
		m, err = w.Mark(), result
	}
	return runner.Settle(ctx, t.Engine, m, err)
}

// wait waits until a waiter was served. An error says why it was not.
func wait(ctx context.Context, e *engine.Engine, w *engine.Waiter) error {
	why := engine.ErrClosed
	select {
	case <-w.Done():
	case <-ctx.Done():
		why = ctx.Err()
	case <-e.Done():
	}
	if e.Cancel(w) {
		return why
	}
	return nil
}

// served is the attempt of a caller that waited. Memory may be used up by now.
func (r *Row[A, R]) served(tx *engine.Tx, a A, take func(R) error) error {
	if r.Flags.Has(DenyOOM) && tx.Engine().Full() {
		return engine.ErrNoMemory
	}
	return r.serve(tx, a, take)
}
