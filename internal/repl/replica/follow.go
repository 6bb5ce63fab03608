package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/replay/eval"
	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
)

// Options configure how Run follows a primary.
type Options struct {
	Sentinels *Sentinels // locates the primary; may be nil
	// Settings is called before each connection.
	Settings func() Settings
	// RetryRefused keeps reconnecting after ErrRefused, because the credentials may change.
	RetryRefused bool
	// Promoted, if not nil, makes the first connection send PSYNC FAILOVER, and is called with the result. Changed,
	// if not nil, is called when the link's state changes.
	Promoted func(error)
	Changed  func()
}

// Settings configure one connection to the primary.
type Settings struct {
	Access
	Host string // address to announce; "" for the connection's source address
	Port int    // port to announce; 0 if the store is not served
}

// A follower replicates from a primary, and reconnects when the connection fails.
type follower struct {
	Options
	link    *repl.Link
	eng     *engine.Engine
	run     *replay.Runner
	scripts *eval.Scripts
	in      *stream // input of the current connection
	begun   bool    // beginApply has been called for the buffered commands
	inquiry *inquiry
	filters filterSource

	// These fields are used only by a partial replica; see unknown.go.
	omitted    omit.Keys
	unverified unverifiedKeys
	logged     map[string]bool // skipped commands that this session has logged

	needFullSync bool      // request a full sync even if the primary could resume
	loading      bool      // the primary has begun a full sync on this connection
	loadFailed   bool      // the last full sync did not complete
	upSince      time.Time // when this connection began to follow the stream
	tally        tally

	address string // address of the last connection attempt
	cause   string // last logged reason for the link being down
}

// Run replicates from the primary of link, reconnecting as needed, until the link ends. It returns the reason.
func Run(link *repl.Link, o Options) error {
	follower := newFollower(link, o)
	defer follower.eng.Log().Resolved("primary") // the next link starts without failures
	ctx := link.Context()
	var retry backoff
	var unapplied *CommandError // the reason for the pending full sync, if there is one
	for ctx.Err() == nil {
		result := follower.attempt(ctx)

		// A failover is waiting for the outcome, even if the connection failed before PSYNC was sent.
		follower.promoted(result.err)
		if ctx.Err() != nil {
			break
		}

		if result.followed {
			unapplied = nil
		}
		if follower.isFinal(result.err) {
			follower.end(result.err, unapplied)
			break
		}

		// A partial resync would meet the same command again. Only a snapshot can carry its result.
		if errors.As(result.err, &unapplied) {
			follower.link.MarkDiverged()
		}

		wait := retry.next(result)
		follower.logDown(result.err, wait)
		follower.updateState(func(s *repl.LinkState) {
			s.Phase = repl.Connecting
			s.Err = result.err
			s.Disconnect = nil
		})
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}

	// The loop may not have run at all.
	follower.promoted(context.Cause(ctx))
	link.End(context.Cause(ctx))
	return context.Cause(ctx)
}

// attempt follows the primary over one connection.
func (c *follower) attempt(ctx context.Context) attempt {
	c.loading = false
	c.upSince = time.Time{}
	followed, err := c.connectContained(ctx)
	a := attempt{err: err, followed: followed, fullSync: c.loading}
	if followed {
		a.id = c.link.ReplInfo().ID
		a.uptime = time.Since(c.upSince)
	}
	if c.loading {
		c.loadFailed = !followed
	}
	return a
}

// isFinal reports whether err ends the link instead of causing a reconnect.
func (c *follower) isFinal(err error) bool {
	if isFinal(err) {
		return true
	}
	return !c.RetryRefused && errors.Is(err, ErrRefused)
}

// end ends the link permanently, with err as the cause. If the link was attempting a full sync to recover from a
// command that it could not apply, unapplied is that command's error, and is included in the cause. Otherwise
// unapplied is nil.
func (c *follower) end(err error, unapplied *CommandError) {
	// This must precede End, after which MarkDiverged does nothing.
	if errors.As(err, new(*CommandError)) {
		c.link.MarkDiverged() // so that the next link does not meet the command again
	}
	c.logEnd(err)
	if unapplied != nil && !errors.Is(err, engine.ErrClosed) {
		err = fmt.Errorf("%w; the full sync to recover from this also failed: %w", unapplied, err)
	}
	c.link.End(err)
}

func newFollower(l *repl.Link, o Options) *follower {
	c := &follower{Options: o, link: l, address: l.Address, eng: l.Engine(), run: replay.New(l.Engine())}
	c.run.Before = c.beginApply
	c.run.Bloom = c.filterParams
	c.scripts = eval.New(c.run)
	c.forgetOmitted() // unknown until the next full sync
	c.tally.counts = l.Commands()
	return c
}

func (c *follower) promoted(err error) {
	if notify := c.Promoted; notify != nil {
		// Clearing the callback also keeps later connections from sending PSYNC FAILOVER again.
		c.Promoted = nil
		notify(err)
	}
}

func (c *follower) updateState(change func(*repl.LinkState)) {
	c.link.Update(func(s *repl.LinkState) {
		change(s)
		c.loading = c.loading || s.Phase == repl.Loading
	})

	// The callback runs without Node.mu, so that it can read the node's status.
	if c.Changed != nil {
		c.Changed()
	}
}

// connectContained calls connect and converts a panic into an error. After a panic the next connection starts with
// a full sync.
func (c *follower) connectContained(ctx context.Context) (followed bool, err error) {
	err = c.eng.Contain(task, func() error {
		followed, err = c.connect(ctx)
		return err
	})
	if errors.Is(err, asynclog.ErrInternal) {
		// The panic may have interrupted a command or a script, so neither the data nor the interpreter can be
		// trusted.
		c.link.MarkDiverged()
		c.needFullSync = true
		c.scripts = eval.New(c.run)
		return false, cmp.Or(c.eng.Err(), err)
	}
	return followed, err
}

// task names this package's work in panic reports.
const task = "following a primary"

// connect connects to the primary, syncs, and applies its stream until the connection fails. followed reports
// whether the sync succeeded.
func (c *follower) connect(ctx context.Context) (followed bool, err error) {
	if err := c.link.Ready(); err != nil {
		return false, err
	}

	// Deferred calls run in reverse, so the connection is closed before end waits for the session's goroutines. None
	// of them is still running when the next connection begins.
	sess := newSession(ctx, c.eng)
	defer func() { err = sess.end(err) }()

	set := c.Settings()
	address := c.link.Address
	if c.Sentinels != nil {
		if address, err = c.Sentinels.find(sess); err != nil {
			return false, err
		}
	}

	c.address = address
	defer c.setSocket(repl.Socket{})
	if sess.Conn, err = c.open(sess.ctx, set.Access, address); err != nil {
		return false, err
	}
	defer sess.Close()

	// Closing the connection makes the session's goroutines fail, so the real cause must be recorded first.
	defer func() { sess.cancel(err) }()

	sess.onRead = c.link.Received
	c.link.Update(func(state *repl.LinkState) {
		state.Address = address
		state.Disconnect = func() { sess.cancel(errKilled) }
	})
	if err := c.sync(sess, set); err != nil {
		return false, err
	}

	c.upSince = time.Now()
	c.inquiry = &inquiry{access: set.Access, address: address}
	c.logUp()

	// The phase changes only after the sync, because it lets the node serve replicas and, without ServeStale, clients.
	c.updateState(func(s *repl.LinkState) {
		s.Phase = repl.Following
		s.Err = nil
		s.Outdated = false
		s.Current = time.Now()
	})
	return true, c.follow(sess)
}

var errKilled = asynclog.Errorf("psync: connection to the primary closed by CLIENT KILL")

// A session is one connection to the primary, with its background goroutines.
type session struct {
	*Conn
	eng    *engine.Engine
	ctx    context.Context
	cancel context.CancelCauseFunc
	tasks  sync.WaitGroup

	temporary bool // it ends when it has caught up, see announceVersion
}

func newSession(ctx context.Context, e *engine.Engine) *session {
	s := &session{eng: e}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	return s
}

// end cancels the session, which is one connection to the primary, because of err. It waits for the session's
// goroutines and returns the error to report. That is err if err is permanent or a CommandError. Otherwise it is
// the first error that canceled the session, which may be earlier than err.
func (s *session) end(err error) error {
	// The goroutines run until the context is canceled, so waiting first would deadlock.
	s.cancel(err)
	s.tasks.Wait()

	// If a goroutine has canceled the session, err usually just reports the closed connection. But Run must see the
	// errors that end the link or require a full sync.
	if isFinal(err) || errors.As(err, new(*CommandError)) {
		return err
	}
	return context.Cause(s.ctx)
}

// everySecond starts a goroutine that calls f once a second, and also whenever the channel now receives a value,
// until ctx is done. An error from f ends the session.
func (s *session) everySecond(ctx context.Context, now <-chan struct{}, f func() error) {
	s.tasks.Go(func() {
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
