package server

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
)

func waitDefs() []command.Command {
	return []command.Command{
		command.DefineSession(command.Info{Name: "wait", Group: "generic", Since: "3.0.0", ACL: "connection",
			Summary: "Waits until replicas have the client's writes."}, (*waitArgs).walk, (*conn).wait, &reply.Int),
		command.DefineSession(command.Info{Name: "waitaof", Group: "generic", Since: "7.2.0", ACL: "connection", Flags: command.NoScript,
			Scope: command.ScopeRefused, Summary: "Waits until the client's writes are on disk, here and on replicas."}, (*waitaofArgs).walk, (*conn).waitaof, &reply.Ints),
	}
}

// Errors of WAIT and WAITAOF.
var (
	errLocal       = arg.Errf("value is out of range, value must between 0 and 1")
	errPositive    = arg.Errf("value is out of range, must be positive")
	errWaitsForLog = arg.Errf("WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
	errWaits       = arg.Errf("WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable " +
		"(which is not the default) writes to replicas are just local and are not propagated.")
	errWaitsAOF = arg.Errf("WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
)

type waitArgs struct {
	replicas int64
	timeout  int64 // milliseconds; 0 means no timeout
}

func (a *waitArgs) walk(w *arg.Walker) {
	w.IntOr("numreplicas", &a.replicas, arg.ErrNotInt)
	w.Timeout("timeout", &a.timeout)
}

// wait implements WAIT. It returns the number of replicas that have acknowledged the client's last write. Followers
// that are fed through package replicate count as replicas.
func (c *conn) wait(a waitArgs) (int64, error) {
	if c.commitsByQuorum() {
		return c.srv.cluster.guaranteedReplicas(), nil
	}
	if c.srv.isReplica() {
		return 0, errWaits
	}
	acks := c.srv.eng.Acks()
	guaranteed := c.srv.cluster.guaranteedReplicas()
	if c.tx == nil && acks.Count(c.wrote)+guaranteed < a.replicas {
		done, stop := acks.Await(a.replicas-guaranteed, c.wrote)
		defer stop()
		c.srv.repl.RequestAcks()
		if err := c.blockUntil(done, a.timeout); err != nil {
			return 0, err
		}
	}
	return acks.Count(c.wrote) + c.srv.cluster.guaranteedReplicas(), nil
}

type waitaofArgs struct {
	local, replicas int64
	timeout         int64 // milliseconds; 0 means no timeout
}

func (a *waitaofArgs) walk(w *arg.Walker) {
	w.IntOr("numlocal", &a.local, arg.ErrNotInt)
	if w.Decoding() && (a.local < 0 || a.local > 1) {
		w.Fail(errLocal)
	}
	w.IntOr("numreplicas", &a.replicas, errPositive)
	if w.Decoding() && a.replicas < 0 {
		w.Fail(errPositive)
	}
	w.Timeout("timeout", &a.timeout)
}

// waitaof implements WAITAOF. It never counts replicas that have no log, or stores that follow this one through
// package replicate, because neither reports what they have on disk.
func (c *conn) waitaof(a waitaofArgs) ([]int64, error) {
	k := c.srv.persist
	logged := k != nil && k.LogOn()
	switch {
	case c.srv.isReplica():
		return nil, errWaitsAOF
	case a.local > 0 && !logged:
		return nil, errWaitsForLog
	}
	local := func() int64 {
		if logged && k.IsDurable(c.wrote) {
			return 1
		}
		return 0
	}
	synced := &c.srv.repl.Synced
	if c.tx == nil && (local() < a.local || synced.Count(c.wrote) < a.replicas) {
		ctx, cancel := context.WithCancel(c.srv.ctx)
		defer cancel()
		if err := c.blockUntil(c.srv.whenSynced(ctx, a, c.wrote), a.timeout); err != nil {
			return nil, err
		}
	}
	return []int64{local(), synced.Count(c.wrote)}, nil
}

// whenSynced returns a channel that is closed when the writes up to position are on disk as the WAITAOF arguments
// require: locally if a.local is positive, and on a.replicas replicas. The channel is also closed when ctx is done.
func (s *Server) whenSynced(ctx context.Context, a waitaofArgs, position int64) <-chan struct{} {
	done := make(chan struct{})
	if a.replicas > 0 {
		s.repl.RequestAcks()
	}
	s.goContained("WAITAOF", func() {
		defer close(done)
		if a.local > 0 {
			_ = s.persist.AwaitDurable(ctx, position)
		}
		others, stop := s.repl.Synced.Await(a.replicas, position)
		defer stop()
		select {
		case <-others:
		case <-ctx.Done():
		}
	})
	return done
}
