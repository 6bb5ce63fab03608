package scripting

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command/arg"
)

// runState publishes what a client is running to other goroutines. The low bits are the flags below.
// The high bits count the client's scripts, so that kill cannot hit a later script by mistake.
type runState struct{ atomic.Uint64 }

const (
	runsScript = 1 << iota
	runsFunction
	hasWritten
	isKilled
	nextScript
	flagMask = nextScript - 1
)

func (s *runState) begin(function bool) {
	kind := uint64(runsScript)
	if function {
		kind = runsFunction
	}
	s.Store(s.Load()&^flagMask + nextScript + kind)
}

func (s *runState) end() { s.And(^uint64(flagMask)) }

func (s *runState) has(bits uint64) bool { return s.Load()&bits == bits }

// beginWrite records that the script is about to write, after which SCRIPT KILL and FUNCTION KILL can no longer
// stop it. It returns false if the script has already been killed, in which case it must not write.
func (s *runState) beginWrite() bool { return s.has(hasWritten) || s.Or(hasWritten)&isKilled == 0 }

// kill marks the running script or function as killed. kind is runsScript or runsFunction. If no code of that kind
// is running, kill does nothing and found is false. If the code has already called a write command, kill leaves it
// running and returns an UNKILLABLE error.
func (s *runState) kill(kind uint64) (found bool, err error) {
	for {
		n := s.Load()
		switch {
		case n&kind == 0:
			return false, nil
		case n&hasWritten != 0:
			return true, errUnkillable
		case s.CompareAndSwap(n, n|isKilled):
			return true, nil
		}
	}
}

// RunsScript reports whether the client is running a script, as opposed to a function or nothing.
func (c *Client) RunsScript() bool { return c.state.has(runsScript) }

// HasWritten reports whether the client's running script or function has called a write command.
func (c *Client) HasWritten() bool { return c.state.has(hasWritten) }

// Kill stops the client's running script or function unless it has written.
func (c *Client) Kill() { _, _ = c.state.kill(runsScript | runsFunction) }

// Errors about slow scripts, with Redis's texts.
var (
	errBusyScript   = arg.Error{Code: "BUSY", Text: "Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."}
	errBusyFunction = arg.Error{Code: "BUSY", Text: "Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."}
	errNotBusy      = arg.Error{Code: "NOTBUSY", Text: "No scripts in execution right now."}
	errUnkillable   = arg.Error{Code: "UNKILLABLE", Text: "Sorry the script already executed write commands against the dataset. " +
		"You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."}
)

// KillAll implements SCRIPT KILL, or FUNCTION KILL if functions is true. It stops the scripts (or functions) that
// the given clients are running, and returns an error if none is running. A script that has already written cannot
// be stopped: on reaching one, KillAll returns an error and leaves the remaining clients alone.
//
// Redis runs one script at a time, and accepts these commands only after the script has exceeded
// busy-reply-threshold. Here several scripts can run at once, and KillAll stops them however briefly they have run.
func KillAll(clients []*Client, functions bool) error {
	kind := uint64(runsScript)
	other := uint64(runsFunction)
	err := error(errNotBusy)
	if functions {
		kind, other = other, kind
	}
	for _, c := range clients {
		switch found, killErr := c.state.kill(kind); {
		case killErr != nil:
			return killErr
		case found:
			err = nil
		case err == errNotBusy && c.state.has(other):
			err = busyError(other == runsFunction)
		}
	}
	return err
}

// busyError returns the BUSY error for a function or a script.
func busyError(function bool) error {
	if function {
		return errBusyFunction
	}
	return errBusyScript
}

// markBusy records that the script has exceeded busy-reply-threshold, so that other clients get a BUSY error.
func (r *Runtime) markBusy(e *Evaluator) {
	e.busyOn = e.tx.Engine()
	e.busyOn.AddBusyScripts(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.job.Function != nil {
		e.commandLine = e.job.commandLine()
	}
	r.busy = append(r.busy, e)
	r.numBusy.Add(1)
	if r.notBusy != nil {
		r.cancelNotBusy(busyError(e.job.Function != nil))
		r.notBusy = nil
	}
}

func (r *Runtime) unmarkBusy(e *Evaluator) {
	e.busyOn.AddBusyScripts(-1)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.busy = slices.DeleteFunc(r.busy, func(x *Evaluator) bool { return x == e })
	r.numBusy.Add(-1)
}

// Busy reports whether a running script or function has exceeded busy-reply-threshold. It does not lock.
func (r *Runtime) Busy() bool { return r.numBusy.Load() > 0 }

// BusyErr returns the BUSY error for other clients, or nil if no script is busy.
func (r *Runtime) BusyErr() error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.busy) == 0 {
		return nil
	}
	return busyError(r.busy[0].job.Function != nil)
}

// UntilBusy returns a context that is canceled when the server closes or when a script exceeds
// busy-reply-threshold. In the second case its cause is a BUSY error. If c's own script is already busy, the
// context is canceled only when the server closes.
func (r *Runtime) UntilBusy(c *Client) context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case slices.ContainsFunc(r.busy, func(e *Evaluator) bool { return e.client == c }):
		return r.ctx
	case len(r.busy) > 0:
		ctx, cancel := context.WithCancelCause(r.ctx)
		cancel(busyError(r.busy[0].job.Function != nil))
		return ctx
	case r.notBusy == nil:
		r.notBusy, r.cancelNotBusy = context.WithCancelCause(r.ctx)
	}
	return r.notBusy
}

// A BusyCall describes a running function call.
type BusyCall struct {
	Name     string
	Command  [][]byte
	Duration time.Duration
}

// BusyFunction looks at the running script or function that was the first to exceed busy-reply-threshold. If that
// is a function, BusyFunction describes its call. If it is a script, BusyFunction returns a BUSY error. If no
// running code has exceeded the threshold, both results are nil.
func (r *Runtime) BusyFunction() (call *BusyCall, err error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.busy) > 0 {
		e := r.busy[0]
		if e.job.Function == nil {
			return nil, errBusyScript
		}
		call = &BusyCall{Name: e.job.Function.Name, Command: e.commandLine, Duration: e.elapsed()}
	}
	return call, nil
}

// commandLine returns a copy of the FCALL command that invoked the function of j.
func (j *Job) commandLine() [][]byte {
	name := "fcall"
	if j.ReadOnly {
		name = "fcall_ro"
	}
	argv := [][]byte{[]byte(name), []byte(j.Function.Name), strconv.AppendInt(nil, int64(len(j.Keys)), 10)}
	for _, k := range j.Keys {
		argv = append(argv, append([]byte{}, k.B...))
	}
	for _, a := range j.Args {
		argv = append(argv, append([]byte{}, a...))
	}
	return argv
}
