package runner

import (
	"cmp"
	"context"

	"github.com/residedb/reside/internal/engine"
)

// A Draft holds the local copies on which a remote transaction runs its calls.
//
// It has two methods instead of one that takes the [Work], because a closure that is passed to an interface
// escapes to the heap, and every call of a handle would allocate.
type Draft interface {
	// Begin prepares one call, and returns the engine on which it runs.
	Begin(ctx context.Context) (*engine.Engine, error)
	// End finishes tx, whose work returned err. If the work needed keys that had no copies, End undoes it,
	// loads them and reports that the work must run again.
	End(ctx context.Context, tx *engine.Tx, err error) (again bool, _ error)
}

// NewDraftSession returns a session for a transaction on a remote server. Its calls run on d, which holds local
// copies of the keys. The caller must call [Session.Close].
func NewDraftSession(d Draft, readOnly bool) *Session { return &Session{draft: d, readOnly: readOnly} }

// WithTxContext calls f with a context that is marked as being inside a transaction. Calls on e with that context
// fail with [engine.ErrInTx], as they do inside [Update].
func WithTxContext(ctx context.Context, e *engine.Engine, f func(inner context.Context) error) error {
	if err := cmp.Or(ctx.Err(), e.CheckBegin(ctx)); err != nil {
		return err
	}
	lease, inner := e.Lease(ctx)
	defer lease.End()
	return f(inner)
}

// Close makes later calls in the session fail with [engine.ErrTxDone].
func (s *Session) Close() { s.err = engine.ErrTxDone }

func (s *Session) runDraft(ctx context.Context, work Work) (err error) {
	var tx *engine.Tx
	defer func() {
		if tx != nil { // work panicked
			tx.Rollback()
		}
	}()

	for again := true; again; {
		var e *engine.Engine
		if e, err = s.draft.Begin(ctx); err == nil {
			tx, err = e.BeginCtx(context.WithoutCancel(ctx), engine.Plan{AllKeys: true, Undo: true}) // the engine is private, so this never waits
		}
		if err != nil {
			return err
		}

		err = work(tx)
		done := tx
		tx = nil
		again, err = s.draft.End(ctx, done, err)
	}
	return err
}
