package server

import (
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// ScriptHook is a Hook that hears of the commands that scripts call, too.
type ScriptHook interface {
	Hook
	// Called is told of a command before a script runs it, of the keys that the script was given, and of the
	// script's line, 0 if that is not known. A script that needs the lock of one more key begins again,
	// and so does what is told of it. The script's keys are locked meanwhile: whoever wants to use the store
	// here waits for ever.
	Called(c Call, keys [][]byte, line int)
}

// Elements is how many elements the collection at a key of the command has, 0 for a string or
// nothing. It may be called until the hook's method returns.
func (c Call) Elements(key []byte) (n int) {
	look := func(tx *engine.Tx) error {
		e, err := tx.Peek(c.conn.key(key))
		if e != nil {
			n = elements(e)
		}
		return err
	}
	if tx := c.conn.tx; tx != nil {
		_ = look(tx) // the command itself will ask for a lock that is missing
		return n
	}
	if _, err := runner.RunKey(c.conn.srv.life, c.conn.srv.eng, runner.Together, c.conn.key(key), look); err != nil {
		return 0
	}
	return n
}

func elements(e *engine.Entry) int {
	switch {
	case e.Kind() == engine.Stream:
		return e.Stream().Entries()
	case e.Object() != nil:
		return e.Object().Len()
	}
	return 0
}
