package server

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/residedb/reside/internal/command/arg"
)

// running tells others of the script that a client runs: these bits, and above them how many it has run.
type running struct{ atomic.Uint64 }

const (
	runsScript = 1 << iota
	runsFunction
	hasWritten
	isKilled
	nextScript
	scriptBits = nextScript - 1
)

func (r *running) begin(function bool) {
	kind := uint64(runsScript)
	if function {
		kind = runsFunction
	}
	r.Store(r.Load()&^scriptBits + nextScript + kind)
}

func (r *running) end() { r.And(^uint64(scriptBits)) }

func (r *running) has(bits uint64) bool { return r.Load()&bits == bits }

// write reports whether the script may write: it is not killed from then on.
func (r *running) write() bool { return r.has(hasWritten) || r.Or(hasWritten)&isKilled == 0 }

// kill ends what runs of a kind, unless it has written.
func (r *running) kill(kind uint64) (found bool, err error) {
	for {
		n := r.Load()
		switch {
		case n&kind == 0:
			return false, nil
		case n&hasWritten != 0:
			return true, errUnkillable
		case r.CompareAndSwap(n, n|isKilled):
			return true, nil
		}
	}
}

// Errors about scripts that take long, with Redis's texts.
var (
	errBusyScript   = arg.Error{Code: "BUSY", Text: "Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."}
	errBusyFunction = arg.Error{Code: "BUSY", Text: "Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."}
	errNotBusy      = arg.Error{Code: "NOTBUSY", Text: "No scripts in execution right now."}
	errUnkillable   = arg.Error{Code: "UNKILLABLE", Text: "Sorry the script already executed write commands against the dataset. " +
		"You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."}
)

// killScripts ends all scripts that run, or all functions. Redis has one at a time, and hears of this
// only when it takes long.
func (s *Server) killScripts(functions bool) error {
	kind, other, err := uint64(runsScript), uint64(runsFunction), error(errNotBusy)
	if functions {
		kind, other = other, kind
	}
	for _, c := range s.clients() {
		switch found, failed := c.running.kill(kind); {
		case failed != nil:
			return failed
		case found:
			err = nil
		case err == errNotBusy && c.running.has(other):
			err = busyWith(other == runsFunction)
		}
	}
	return err
}

// busyWith is what others hear while a script or function takes long.
func busyWith(function bool) error {
	if function {
		return errBusyFunction
	}
	return errBusyScript
}

// isSlow makes others hear of a script that takes long.
func (s *scripts) isSlow(e *evaluator) {
	e.long = true
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.function != nil {
		e.words = e.callWords()
	}
	s.slow = append(s.slow, e)
	s.busy.Add(1)
	if s.calm != nil {
		s.endCalm(busyWith(e.function != nil))
		s.calm = nil
	}
}

func (s *scripts) isOver(e *evaluator) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = slices.DeleteFunc(s.slow, func(x *evaluator) bool { return x == e })
	s.busy.Add(-1)
}

// busyError is what others hear, nil if nothing takes long any more.
func (s *scripts) busyError() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.slow) == 0 {
		return nil
	}
	return busyWith(s.slow[0].function != nil)
}

// keyWait is the context in which a client waits for keys. It ends with the server, and with BUSY
// when a script of another client's takes long.
type keyWait struct {
	context.Context // the server's, or from the first wait on one that ends sooner
	c               *conn
}

func (w *keyWait) Done() <-chan struct{} {
	w.Context = w.c.srv.scripts.whileCalm(w.c)
	return w.Context.Done()
}

func (w *keyWait) Err() error { return context.Cause(w.Context) }

// whileCalm is a context that ends when the client would hear BUSY.
func (s *scripts) whileCalm(c *conn) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case slices.ContainsFunc(s.slow, func(e *evaluator) bool { return e.c == c }):
		return c.srv.life
	case len(s.slow) > 0:
		over, end := context.WithCancelCause(c.srv.life)
		end(busyWith(s.slow[0].function != nil))
		return over
	case s.calm == nil:
		s.calm, s.endCalm = context.WithCancelCause(c.srv.life)
	}
	return s.calm
}

// callWords are the command that has called a function.
func (e *evaluator) callWords() [][]byte {
	name := "fcall"
	if e.readOnly {
		name = "fcall_ro"
	}
	words := [][]byte{[]byte(name), []byte(e.function.Name), strconv.AppendInt(nil, int64(len(e.job.keys)), 10)}
	for _, k := range e.job.keys {
		words = append(words, k.B)
	}
	return cloneArgs(append(words, e.args...))
}
