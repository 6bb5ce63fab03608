package uplink

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/obey"
	"github.com/residedb/reside/internal/relay"
	"github.com/residedb/reside/internal/report"
)

// Options say whom a store follows, and how.
type Options struct {
	Sentinels *Sentinels // that know the address, nil for none
	// Settings are asked for at each connection.
	Settings func() Settings
	// Insist goes on after ErrRefused, as the settings may change.
	Insist bool
	// Promoted makes the first connection ask the server to be a primary, and is told what became of that. It
	// may be nil, and so may Changed, which is told when the link's state has changed.
	Promoted func(error)
	Changed  func()
}

// Settings are those of a connection.
type Settings struct {
	Access
	Host string // where the store is served, "" for the address that it connects from
	Port int    // 0 if it is not served
}

// copier follows a server over one connection after another.
type copier struct {
	Options
	link    *relay.Link
	eng     *engine.Engine
	run     *obey.Runner
	scripts scripts
	in      *stream // of the connection
	begun   bool    // the link knows of the commands that were read

	anew    bool      // the server would go on, but the store needs all
	outside time.Time // when the part was filled anew for what came from outside

	address string // of the server that was tried last
	cause   string // why the link is down, as the logger knows it
}

// How long to wait before the next connection.
const (
	firstWait   = 10 * time.Millisecond
	longestWait = time.Second
)

// rarely is how often a part may have to be filled anew.
const rarely = 10 * time.Minute

// Run works a link until it ends, and returns why.
func Run(l *relay.Link, o Options) error {
	c, ctx := newCopier(l, o), l.Context()
	for wait := firstWait; ctx.Err() == nil; wait = min(2*wait, longestWait) {
		followed, err := c.connectContained(ctx)
		c.promoted(err)
		if ctx.Err() != nil {
			break
		}
		if !c.goesOn(err) {
			c.tellEnd(err)
			l.End(err)
			break
		}
		c.tellDown(err)
		if followed {
			wait = firstWait
		}
		c.tell(func(s *relay.LinkState) { s.Phase, s.Err, s.Cut = relay.Connecting, err, nil })
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	c.promoted(context.Cause(ctx))
	l.End(context.Cause(ctx))
	return context.Cause(ctx)
}

func newCopier(l *relay.Link, o Options) *copier {
	c := &copier{Options: o, link: l, address: l.Address, eng: l.Engine(), run: obey.New(l.Engine())}
	c.run.Before, c.scripts.run = c.doing, c.run
	return c
}

// goesOn reports whether there is to be another connection behind an error.
func (c *copier) goesOn(err error) bool {
	if errors.Is(err, engine.ErrOutside) {
		c.link.Stray()
		again := !c.outside.IsZero() && time.Since(c.outside) < rarely
		c.anew, c.outside = true, time.Now()
		return !again
	}
	var command *CommandError
	if errors.As(err, &command) {
		c.link.Stray() // so that the next link does not meet it again
	}
	return !isFinal(err) && (c.Insist || !errors.Is(err, ErrRefused))
}

func (c *copier) promoted(err error) {
	if tell := c.Promoted; tell != nil {
		c.Promoted = nil
		tell(err)
	}
}

func (c *copier) tell(change func(*relay.LinkState)) {
	if c.link.Update(change); c.Changed != nil {
		c.Changed()
	}
}

// connectContained is connect. After a panic it returns an error, and the next connection starts with a full
// synchronization.
func (c *copier) connectContained(ctx context.Context) (followed bool, err error) {
	err = c.eng.Contain(task, func() error {
		followed, err = c.connect(ctx)
		return err
	})
	if errors.Is(err, report.ErrInternal) {
		c.link.Stray()
		c.anew, c.scripts = true, scripts{run: c.run}
		return false, cmp.Or(c.eng.Err(), err)
	}
	return followed, err
}

// task names the work of this package when it panics.
const task = "following a primary"

// connect follows the server for as long as a connection lasts.
func (c *copier) connect(ctx context.Context) (followed bool, err error) {
	if err := c.link.Ready(); err != nil {
		return false, err
	}
	s := newSession(ctx, c.eng)
	defer func() { err = s.end(err) }()
	set, address := c.Settings(), c.link.Address
	if c.Sentinels != nil {
		if address, err = c.Sentinels.find(s); err != nil {
			return false, err
		}
	}
	c.address = address
	defer c.setSocket(relay.Socket{})
	if s.Conn, err = c.open(s.ctx, set.Access, address); err != nil {
		return false, err
	}
	defer s.Close()
	s.heard = c.link.Received
	c.link.Update(func(state *relay.LinkState) { state.Address, state.Cut = address, func() { s.cancel(errCut) } })
	if err := c.sync(s, set); err != nil {
		return false, err
	}
	c.tellUp()
	c.tell(func(s *relay.LinkState) {
		s.Phase, s.Err, s.Outdated, s.Current = relay.Following, nil, false, time.Now()
	})
	return true, c.follow(s)
}

var errCut = report.Errorf("psync: the connection was cut by CLIENT KILL")

// session is a connection with what is done beside it.
type session struct {
	*Conn
	eng    *engine.Engine
	ctx    context.Context
	cancel context.CancelCauseFunc
	beside sync.WaitGroup
}

func newSession(ctx context.Context, e *engine.Engine) *session {
	s := &session{eng: e}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	return s
}

// end ends the session, and returns the first error that it has met.
func (s *session) end(err error) error {
	s.cancel(err)
	if s.beside.Wait(); isFinal(err) {
		return err
	}
	return context.Cause(s.ctx)
}

// everySecond calls f each second, and when there is something in now, until ctx ends. An error ends the session.
func (s *session) everySecond(ctx context.Context, now <-chan struct{}, f func() error) {
	s.beside.Go(func() {
		t := time.NewTicker(time.Second)
		defer t.Stop()
		for {
			select {
			case <-t.C:
			case <-now:
			case <-ctx.Done():
				return
			}
			if err := s.eng.Contain(task, f); err != nil {
				s.cancel(err)
			}
		}
	})
}
