package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/persist/durable"
)

type shutdownArgs struct {
	save              uint8 // noSave, doSave or 0
	now, force, abort bool
}

const (
	noSave = iota + 1
	doSave
)

func (a *shutdownArgs) walk(w *arg.Walker) {
	for w.Options() {
		w.Choice("save-selector", &a.save, "NOSAVE", "SAVE")
		w.Flag("NOW", &a.now)
		w.Flag("FORCE", &a.force)
		w.Flag("ABORT", &a.abort)
	}
	if w.Decoding() && a.abort && (a.save != 0 || a.now || a.force) {
		w.Fail(arg.ErrSyntax)
	}
}

// shutdown implements SHUTDOWN, after which Serve returns ErrClosed. Writes are paused while it waits for replicas.
// A second SHUTDOWN shares the outcome of the pending one, unless it has the NOW option.
func (c *conn) shutdown(args shutdownArgs) (r reply.None, err error) {
	s := c.srv
	if args.abort {
		return r, orElse(s.stopping.abort(c), nil, errNoShutdown)
	}
	c.sock.HandOver()
	s.failoverTask.abort(c)
	mustWait := !args.now && (s.hasReplicas() || s.stopping.pending() != nil)
	if !mustWait {
		return r, c.stopServer(args, func() {})
	}
	p, first := s.stopping.begin(s.ctx, s.settings.Load().shutdownTimeout)
	if !first {
		if c.flush() && c.postpone(p.done) && p.failed {
			return r, errNotShutDown
		}
		c.closeSilently()
		return r, nil
	}
	defer func() { s.stopping.end(p, err != nil) }()
	c.blocking.postponed.Store(true)
	resumeWrites, err := s.drainReplicas(p)
	c.blocking.postponed.Store(false)
	if err == ErrShutdownAborted || s.ctx.Err() != nil {
		resumeWrites()
		return r, errNotShutDown
	}
	return r, c.stopServer(args, resumeWrites)
}

// stopServer completes a SHUTDOWN: it persists the data as the command's options require, and then closes the
// server in the background. If persisting fails and FORCE was not given, it returns an error and leaves the server
// running. The callback resumeWrites ends the caller's pause of writes. It is called on that failure, or else once
// the server has closed.
func (c *conn) stopServer(a shutdownArgs, resumeWrites func()) error {
	s := c.srv
	if s.persistFinalState(a) != nil {
		resumeWrites()
		return errNotShutDown
	}
	s.mu.Lock()
	s.refuseClients() // first, so that the client cannot reconnect once its connection has closed
	s.mu.Unlock()
	c.closeSilently()
	go func() {
		_ = s.Close()
		resumeWrites()
	}()
	return nil
}

// persistFinalState persists the data as a SHUTDOWN with the options a requires. After a success, writes stay paused
// until releaseStore is called or the store is closed.
func (s *Server) persistFinalState(a shutdownArgs) error {
	if s.persist == nil {
		return nil
	}
	_ = s.repl.PersistReplInfo(s.ctx) // after a failure, closing the store persists it
	if err := s.persist.Finish(s.ctx, lastSave(a), a.force); err != nil {
		return err
	}
	s.finished.Store(true)
	return nil
}

// ErrShutdownAborted is returned by Terminate after SHUTDOWN ABORT or a failed snapshot. The server keeps serving.
var ErrShutdownAborted = errors.New("server: shutdown aborted; the server keeps serving")

// Terminate shuts the server down the way Redis does on the signal sig. First it waits up to shutdown-timeout for the
// replicas to catch up, and meanwhile serves reads but pauses writes. Then it takes a final snapshot, if the store
// has save rules and no log. After that snapshot, or if a replica has not caught up in time, it closes all
// connections at once. Otherwise it gives clients the grace period to read their last replies.
//
// The parameters shutdown-on-sigint and shutdown-on-sigterm add the options of SHUTDOWN.
func (s *Server) Terminate(sig os.Signal, grace time.Duration) error {
	args := s.signalArgs(sig)
	if !args.now && s.hasReplicas() && s.settings.Load().shutdownTimeout > 0 {
		p, first := s.stopping.begin(s.ctx, s.settings.Load().shutdownTimeout)
		if !first {
			<-p.done
			if p.failed {
				return ErrShutdownAborted
			}
			return s.Close()
		}
		resumeWrites, err := s.drainReplicas(p)
		lagging := err != nil
		if err != ErrShutdownAborted {
			err = s.saveAndClose(args)
			if err == nil && lagging {
				_ = s.Close() // paused writes would not reach the replica, so they must not run
			}
		}
		resumeWrites()
		s.stopping.end(p, err != nil)
		if p.failed {
			return err
		}
	} else if err := s.saveAndClose(args); err != nil {
		return err
	} else if args.now {
		return s.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	_ = s.Shutdown(ctx) // clients that have not read by then are disconnected
	return nil
}

// signalArgs returns the options of SHUTDOWN that are configured for sig.
func (s *Server) signalArgs(sig os.Signal) (a shutdownArgs) {
	name := orElse(sig == os.Interrupt, "shutdown-on-sigint", "shutdown-on-sigterm")
	for option := range strings.FieldsSeq(s.settings.Load().stored[name]) {
		switch option {
		case "save":
			a.save = doSave
		case "nosave":
			a.save = noSave
		case "now":
			a.now = true
		case "force":
			a.force = true
		}
	}
	return a
}

// SkipReplicaWait makes a shutdown that is waiting for replicas proceed as if shutdown-timeout had elapsed.
func (s *Server) SkipReplicaWait() {
	if p := s.stopping.pending(); p != nil {
		p.cancel()
	}
}

// saveAndClose persists the final state and closes the server, if snapshots are the store's only persistence or a
// says whether to save. Otherwise it does nothing. If the snapshot fails, the server keeps serving, and the error
// wraps ErrShutdownAborted.
func (s *Server) saveAndClose(a shutdownArgs) error {
	if s.persist == nil {
		return nil
	}
	if a.save == 0 && (s.persist.LogOn() || !s.persist.HasSaveRules()) {
		return nil
	}
	// A script that never ends would block the snapshot. Close stops the script, and closing the store then saves.
	stop := context.AfterFunc(s.scripts.UntilBusy(nil), func() { _ = s.Close() })
	err := s.persistFinalState(a)
	if stop() && err != nil && !s.eng.Closed() {
		return fmt.Errorf("%w: cannot take the final snapshot: %w", ErrShutdownAborted, err)
	}
	return s.Close()
}

// drainReplicas pauses writes and waits for the replicas to catch up, for the shutdown p. Writes stay paused, and
// the replication stream does not advance, until the caller calls resumeWrites, which it must do even after an
// error. The error is ErrShutdownAborted if the shutdown was aborted, and that of p.ctx if a replica still lags
// when the wait ends.
func (s *Server) drainReplicas(p *pendingShutdown) (resumeWrites func(), err error) {
	unpause := s.pause.hold()
	resume := s.repl.Quiesce()
	err = s.repl.Drain(p.ctx)
	if !s.stopping.commit(p) {
		err = ErrShutdownAborted
	}
	return func() {
		resume()
		unpause()
	}, err
}

func lastSave(a shutdownArgs) durable.LastSave {
	switch a.save {
	case doSave:
		return durable.SaveLast
	case noSave:
		return durable.SaveNever
	}
	return durable.SaveByRules
}

// awaitReplicas waits up to shutdown-timeout for the replicas to receive all writes. The caller must have quiesced
// s.repl.
func (s *Server) awaitReplicas(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.Load().shutdownTimeout)
	defer cancel()
	_ = s.repl.Drain(ctx) // a replica that still lags needs a full sync next time
}

// finishAll closes all connections gracefully. Ordinary clients first get the replies to the commands that they
// have sent, and then the replicas get the resulting writes.
func (s *Server) finishAll(ctx context.Context) {
	ordinary := func(c *conn) bool { return !c.isReplica() }
	for _, c := range slices.DeleteFunc(s.clients(), (*conn).isReplica) {
		c.finish()
	}
	if !s.hasReplicas() {
		return
	}
	for slices.ContainsFunc(s.clients(), ordinary) && ctx.Err() == nil {
		select {
		case <-s.left:
		case <-time.After(time.Second): // another caller may have taken the token
		case <-ctx.Done():
		}
	}
	defer s.repl.Quiesce()()
	s.awaitReplicas(ctx)
	for _, c := range s.clients() {
		c.finish()
	}
}

func (s *Server) hasReplicas() bool { return slices.ContainsFunc(s.clients(), (*conn).isReplica) }

func (c *conn) isReplica() bool { return c.class() == "replica" }

// shutdowns tracks the shutdown that waits for replicas. A server has at most one.
type shutdowns struct {
	mu      sync.Mutex
	current *pendingShutdown
}

// pendingShutdown is a shutdown that waits for replicas, or takes the last snapshot after that.
type pendingShutdown struct {
	ctx      context.Context // done at the deadline, or when the shutdown is aborted
	cancel   context.CancelFunc
	deadline time.Time

	aborted, committed bool // guarded by shutdowns.mu; at most one is set

	done   chan struct{} // closed when failed is set
	failed bool          // the server keeps serving
}

// begin starts a shutdown unless one is already pending, and returns the pending shutdown. If this call started it,
// first is true and the caller must later call s.end.
func (s *shutdowns) begin(ctx context.Context, timeout time.Duration) (p *pendingShutdown, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil {
		return s.current, false
	}
	p = &pendingShutdown{deadline: time.Now().Add(timeout), done: make(chan struct{})}
	p.ctx, p.cancel = context.WithDeadline(ctx, p.deadline)
	s.current = p
	return p, true
}

// pending returns the pending shutdown, or nil.
func (s *shutdowns) pending() *pendingShutdown {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// commit ends the period in which a shutdown can be aborted. It reports false if it was aborted.
func (s *shutdowns) commit(p *pendingShutdown) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.committed = !p.aborted
	return p.committed
}

// end records whether the shutdown p failed, and wakes the callers that wait for it. A successful shutdown stays
// registered as pending, so that no other one can begin.
func (s *shutdowns) end(p *pendingShutdown, failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.failed = failed
	if failed {
		s.current = nil
	}
	p.cancel()
	close(p.done)
}

// abort implements SHUTDOWN ABORT for the client c. It reports whether there was a pending shutdown that could
// still be aborted. If so, it waits until that shutdown has resumed writes, unless c is in a transaction.
func (s *shutdowns) abort(c *conn) bool {
	s.mu.Lock()
	p := s.current
	ok := p != nil && !p.committed
	if ok {
		p.aborted = true
		p.cancel()
	}
	s.mu.Unlock()
	if ok && c.tx == nil {
		c.sock.HandOver()
		<-p.done
	}
	return ok
}
