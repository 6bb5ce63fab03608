package runner

import (
	"context"

	"github.com/residedb/reside/internal/engine"
)

// A Draft holds the local copies on which a remote transaction runs its calls.
//
// It has two methods instead of one that takes the [Work], because a closure that is passed to an interface
// escapes to the heap, and every call of a handle would allocate.
type Draft interface {
	// Begin starts an engine transaction for one call.
	Begin(ctx context.Context) (*engine.Tx, error)
	// End finishes tx, whose work returned err. If the work needed keys that had no copies, End undoes it,
	// loads them and reports that the work must run again.
	End(ctx context.Context, tx *engine.Tx, err error) (again bool, _ error)
}

// NewDraftSession returns a session that runs its work on d. The caller must call [Session.Close].
func NewDraftSession(d Draft, readOnly bool) *Session { return &Session{draft: d, readOnly: readOnly} }

// Close makes later calls in the session fail with [engine.ErrTxDone].
func (s *Session) Close() { s.over = engine.ErrTxDone }

func (s *Session) runDraft(ctx context.Context, work Work) (err error) {
	var tx *engine.Tx
	defer func() {
		if tx != nil { // work panicked
			tx.Rollback()
		}
	}()
	for again := true; again; {
		if tx, err = s.draft.Begin(ctx); err != nil {
			return err
		}
		err = work(tx)
		done := tx
		tx = nil
		again, err = s.draft.End(ctx, done, err)
	}
	return err
}
