package server

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/durable"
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

// shutdown ends the server: Serve returns ErrClosed. While it waits for replicas clients cannot write.
func (c *conn) shutdown(a shutdownArgs) (r reply.None, err error) {
	s := c.srv
	if a.abort {
		return r, orElse(s.stopping.abort(c), nil, errNoShutdown)
	}
	c.line.HandOver()
	s.failing.abort(c)
	goOn := func() {}
	if !a.now && s.hasReplicas() {
		goOn, err = s.lastCall()
	}
	if err == nil && s.keeper != nil {
		s.relay.KeepPlace()
		err = s.keeper.Finish(s.life, lastSave(a), a.force)
	}
	if err != nil {
		goOn()
		return r, errNotShutDown
	}
	c.silence()
	go func() {
		_ = s.Close()
		goOn()
	}()
	return r, nil
}

// lastCall waits for the replicas, and keeps the stream where it is until goOn is called.
func (s *Server) lastCall() (goOn func(), err error) {
	unpause, resume := s.pause.hold(), s.relay.Hush()
	ctx := s.stopping.begin(s.life)
	if ctx == nil {
		ctx = s.life
	} else {
		defer s.stopping.end()
	}
	s.awaitReplicas(ctx)
	return func() { resume(); unpause() }, ctx.Err()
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

// awaitReplicas gives the server's replicas time to get all that was written. The caller has hushed the relay.
func (s *Server) awaitReplicas(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.Load().shutdownTimeout)
	defer cancel()
	_ = s.relay.Drain(ctx) // who is late takes all anew next time
}

// finishAll lets every client have the replies to what it has sent, and then the replicas all that this has written.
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
	defer s.relay.Hush()()
	s.awaitReplicas(ctx)
	for _, c := range s.clients() {
		c.finish()
	}
}

func (s *Server) hasReplicas() bool { return slices.ContainsFunc(s.clients(), (*conn).isReplica) }

func (c *conn) isReplica() bool { return c.class() == "replica" }
