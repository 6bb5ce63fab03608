package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
)

func failoverDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "failover", Group: "server", Since: "6.2.0", Flags: command.Admin | command.NoScript | command.Stale,
			Scope: command.ScopeRefused, Summary: "Swaps roles with a replica without losing writes."}, (*failoverArgs).walk, (*conn).failover, &reply.OK),
	}
}

type failoverArgs struct {
	to, force, abort, timed bool
	host                    []byte
	port, timeout           int64
}

func (a *failoverArgs) walk(w *arg.Walker) {
	for w.Options() {
		if w.OptionN("TO", 2, &a.to) {
			w.Bytes("host", &a.host)
			w.Int("port", &a.port)
		}
		w.Once("FORCE", &a.force)
		w.Once("ABORT", &a.abort)
		if w.OptionN("TIMEOUT", 1, &a.timed) {
			w.Int("milliseconds", &a.timeout)
			if w.Decoding() && a.timeout <= 0 {
				w.Fail(arg.Errf("FAILOVER timeout must be greater than 0"))
			}
		}
	}
	if w.Decoding() && a.abort && (a.to || a.force || a.timed) {
		w.Fail(arg.ErrSyntax)
	}
}

func (c *conn) failover(a failoverArgs) (r reply.None, err error) {
	s := c.srv
	if a.abort {
		return r, orElse(s.failoverTask.abort(c), nil, arg.Errf("No failover in progress."))
	}
	timeout := millis(a.timeout)
	if s.embedded && !a.timed && !a.force {
		// A replica that never catches up must not pause the program's writes forever.
		timeout = s.repl.Config().Timeout
	}
	_, _, err = s.startFailover(repl.Failover{
		To:      orElse(a.to, net.JoinHostPort(string(a.host), strconv.FormatInt(a.port, 10)), ""),
		Timeout: timeout,
		Force:   a.force,
	})
	return r, err
}

// failoverResult is the address of the new primary, or the reason why the store is still the primary.
type failoverResult struct {
	primary string
	err     error
}

// startFailover pauses writes and starts a failover in the background. The channel result receives the outcome once
// writes have resumed. The returned function abort cancels this failover, and has no effect on a later one.
func (s *Server) startFailover(f repl.Failover) (result <-chan failoverResult, abort context.CancelCauseFunc, err error) {
	if err := s.mayFailOver(f); err != nil {
		return nil, nil, err
	}
	ctx := s.failoverTask.begin(s.following)
	if ctx == nil {
		return nil, nil, errFailsOver
	}
	ctx, abort = context.WithCancelCause(ctx)
	s.repl.SetFailover(repl.WaitingForSync)
	resume := s.pause.hold()
	done := make(chan failoverResult, 1)
	s.inBackground(func() {
		r := failoverResult{err: errInterrupted} // the result after a panic
		defer func() { done <- r }()
		defer s.failoverTask.end()
		defer resume()
		defer s.repl.SetFailover(repl.NoFailover)
		l, err := s.stepDown(ctx, f)
		if err == nil {
			r.primary = l.Address
			err = s.promoteOther(ctx, l)
		}
		r.err = err
	})
	return done, abort, nil
}

var (
	errFailsOver   = arg.Errf("FAILOVER already in progress.")
	errInterrupted = errors.New("failover interrupted by an internal error")
)

func (s *Server) mayFailOver(f repl.Failover) error {
	st := s.repl.Status()
	i := slices.IndexFunc(st.Replicas, func(r repl.ReplicaStatus) bool { return r.Address == f.To })
	switch {
	case st.Failover != repl.NoFailover:
		return errFailsOver
	case s.eng.Replica():
		return arg.Errf("FAILOVER is not valid when server is a replica.")
	case !s.part().Whole():
		return arg.Errf("FAILOVER is not valid with skip-unsupported, because the server could not be promoted again.")
	case len(st.Replicas) == 0:
		return arg.Errf("FAILOVER requires connected replicas.")
	case f.Force && (f.To == "" || f.Timeout == 0):
		return arg.Errf("FAILOVER with force option requires both a timeout and target HOST and IP.")
	case f.To != "" && i < 0:
		return arg.Errf("FAILOVER target HOST and PORT is not a replica.")
	case f.To != "" && st.Replicas[i].State != repl.Online:
		return arg.Errf("FAILOVER target replica is not online.")
	}
	return nil
}

// stepDown pauses all writes, including those of the embedding program, until a replica has caught up. It then
// makes the store a replica of that replica, and returns the new link.
func (s *Server) stepDown(ctx context.Context, f repl.Failover) (l *repl.Link, err error) {
	resume, err := s.eng.PauseWrites(ctx)
	if err != nil {
		return nil, context.Cause(ctx)
	}
	defer resume()
	defer s.repl.Quiesce()()
	wait, cancel := context.WithTimeout(ctx, cmp.Or(f.Timeout, maxWaitSeconds*time.Second))
	defer cancel()
	l, err = s.repl.StepDown(wait, s.following, f.To)
	if err == context.DeadlineExceeded && f.Force {
		_, err = runner.Run(ctx, s.eng, runner.AllKeys|runner.ReadOnly, nil, func(tx *engine.Tx) error {
			l = s.repl.Follow(s.following, tx, f.To, repl.Part{})
			return nil
		})
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return l, nil
}

func millis(n int64) time.Duration {
	return time.Duration(min(n, 1000*maxWaitSeconds)) * time.Millisecond
}

// promoteOther asks the server at the other end of l to become the primary. If that fails, it makes this store a
// primary again and returns the error.
func (s *Server) promoteOther(ctx context.Context, l *repl.Link) (err error) {
	s.repl.SetFailover(repl.InProgress)
	s.unblockAll(nil)
	promoted := make(chan error, 1)
	s.runLink(l, func(err error) { promoted <- err })
	select {
	case err = <-promoted:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = s.repl.Promote(s.ctx, nil) // fails only if the store or server is closed
	}
	return err
}
