// Package scripterr interprets the errors of the scripts that implement the lock, the limiter and the queue.
package scripterr

import (
	"errors"
	"strings"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
)

// MayHaveWritten reports whether a script that failed with err may have changed s. A server does not roll a script
// back, and an in-process store applies a write before it waits for the fsync, which can fail.
func MayHaveWritten(s *store.Store, err error) bool {
	return bridge.Target(s).Remote == nil || errors.Is(err, command.ErrUnknown) || errors.As(err, new(*script.Error))
}

// Reword wraps err in an error whose message suits a caller that does not know of the script. The message omits the
// script's SHA1 and line. keys describes the script's keys. Reword returns nil if err is nil.
func Reword(err error, keys string) error {
	var raised *script.Error
	switch {
	case errors.Is(err, store.ErrWrongType):
		return &rewordedError{"reside: " + keys + " holds another type; use another name, or delete the key", err}
	case errors.Is(err, store.ErrInTx):
		return &rewordedError{"reside: call inside a transaction would deadlock: make it outside the transaction", err}
	case !errors.As(err, &raised):
		return err
	case raised.Code == "OOM" && strings.HasPrefix(raised.Text, "command"):
		return &rewordedError{store.ErrNoMemory.Error(), err}
	case errors.Is(err, store.ErrReplica):
		return &rewordedError{store.ErrReplica.Error(), err}
	}
	text, _, _ := strings.Cut(strings.TrimPrefix(raised.Code+" "+raised.Text, "ERR "), " script: ")
	return &rewordedError{"reside: " + text, err}
}

type rewordedError struct {
	text string
	err  error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.err }
