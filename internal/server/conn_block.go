package server

import (
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// blocking tells others that a client's command waits, and lets them end that.
type blocking struct {
	parked    atomic.Pointer[parking] // nil while it does not, or only for the end of a pause
	postponed atomic.Bool             // until the pause is over
	pause     *pause
}

// waits reports whether the command waits: for others, or for the end of a pause. It
// does not any more when it has been served, even if the reply is still to come.
func (b *blocking) waits() bool {
	if b.isPostponed() {
		return true
	}
	p := b.parked.Load()
	if p == nil {
		return false
	}
	select {
	case <-p.woken:
		return false
	default:
		return !p.served.Load()
	}
}

// waitsForNoKey reports whether it waits, and for something else than a key.
func (b *blocking) waitsForNoKey() bool {
	p := b.parked.Load()
	return (p == nil || p.waiter == nil) && b.waits()
}

// isPostponed reports whether the command waits for the end of a pause. When that has come it
// does not, even if its client still has to wake up.
func (b *blocking) isPostponed() bool { return b.postponed.Load() && b.pause.on.Load() }

// end is parking.end for a command that may not wait.
func (b *blocking) end(cancel func(*engine.Waiter) bool, why int32) bool {
	p := b.parked.Load()
	return p != nil && p.end(cancel, why)
}

// parking is a connection that waits in a blocking command.
type parking struct {
	waiter *engine.Waiter // nil if it waits for no key
	stop   func()         // forgets the timeout
	woken  chan struct{}  // closed by end
	served atomic.Bool    // or refused: the reply is there, or soon will be
	why    atomic.Int32   // set before
	out    wire.Writer    // the reply, written by whoever serves the waiter
	err    error          // or what came instead

	demoted <-chan struct{} // see engine.Engine.Demotion

	slot     int                   // of its keys, in a cluster
	redirect atomic.Pointer[error] // set before wokenRedirected
}

// Why a connection stopped waiting without having been served.
const (
	wokenTimeout    = iota + 1
	wokenError      // CLIENT UNBLOCK ERROR
	wokenGone       // the client left or was cut off
	wokenClosed     // the store was closed, and nobody brings a key anything any more
	wokenDemoted    // the store has become a replica
	wokenRedirected // the cluster does not serve the keys here any more
)

var errUnblocked = arg.Error{Code: "UNBLOCKED", Text: "client unblocked via CLIENT UNBLOCK"}

// end stops the wait through the engine's or a transaction's Cancel; it reports
// false if the waiter was served or ended before.
func (p *parking) end(cancel func(*engine.Waiter) bool, why int32) bool {
	if p.waiter != nil && !cancel(p.waiter) || !p.why.CompareAndSwap(0, why) {
		return false
	}
	close(p.woken)
	return true
}

// park makes the connection wait on the keys of a blocking command, which found nothing.
// It ends the transaction.
func (c *conn) park(tx *engine.Tx, cmd *command.Named, argv [][]byte) (*parking, error) {
	if cmd.Needs.Has(runner.Writes) && tx.Demoted() {
		return nil, engine.ErrReplica
	}
	call := c.call(cmd).(command.Keyed)
	// The network buffer is filled on while the call waits: it needs words of its own.
	if err := call.Decode(&c.walker, cloneArgs(argv), c.db); err != nil {
		return nil, err
	}
	c.walker.Keys = nil // the waiter keeps them
	how := call.Wait()
	if how.Before != nil {
		how.Before(tx)
	}
	p := &parking{woken: make(chan struct{}), slot: c.routing.slot, demoted: c.srv.eng.Demotion()}
	p.out.Proto = c.out.Proto
	p.waiter = &engine.Waiter{Keys: how.Keys, ExtraKeys: how.ExtraKeys, Kind: how.Kind, WakeOnDelete: how.WakeOnDelete, Try: func(tx *engine.Tx) error {
		tx.SetTracker(c.tracker)
		if p.err = c.serveParked(tx, cmd, call, &p.out); p.err != engine.ErrEmpty {
			p.served.Store(true)
			if c.tracker != nil {
				c.pushes.held.Store(heldByServer)
			}
		}
		return p.err
	}}
	c.blocking.parked.Store(p)
	// The time begins before anybody can see that the client waits.
	p.stop = c.endAfter(p, how.Timeout)
	tx.Park(p.waiter)
	return p, runner.ErrParked
}

// block waits until somebody serves a parked connection, its time is over, or its client
// leaves.
func (c *conn) block(p *parking) error {
	connected := c.await(p, p.waiter.Done())
	err := c.writeBlockedReply(p)
	if !connected {
		c.closeSilently()
	}
	return err
}

// blockUntil holds the client in a command that waits for no key: until there is closed, or some
// milliseconds are over, 0 for never.
func (c *conn) blockUntil(done <-chan struct{}, millis int64) error {
	p := &parking{woken: make(chan struct{}), demoted: c.srv.eng.Demotion()}
	if c.srv.eng.Replica() { // since the command was admitted
		c.quit = true
		return errDemoted
	}
	p.stop = c.endAfter(p, float64(millis)/1000)
	c.blocking.parked.Store(p)
	connected := c.await(p, done)
	switch why := p.why.Load(); {
	case !connected || why == wokenGone:
		c.closeSilently()
	case why == wokenError:
		return errUnblocked
	case why == wokenDemoted:
		c.quit = true
		return errDemoted
	case why == wokenClosed:
		return c.srv.eng.Err()
	}
	return nil
}

// closeSilently ends the connection, whose client hears nothing any more.
func (c *conn) closeSilently() {
	c.out.Reset()
	c.mark, c.mute, c.quit = 0, skipEvery, true
}

// serveParked runs a parked command for whoever brought its key something. The
// memory may have been used up since it was let in.
func (c *conn) serveParked(tx *engine.Tx, cmd *command.Named, call command.Keyed, out *wire.Writer) error {
	if cmd.Meta().Flags.Has(command.DenyOOM) && tx.Engine().Full() {
		return engine.ErrNoMemory
	}
	return call.Run(tx, out)
}

// maxWaitSeconds is a timeout, in seconds, that is as good as none.
const maxWaitSeconds = 200 * 365 * 24 * 3600

// endAfter ends the wait in some seconds by the engine's clock, 0 for never; whoever
// ends it waits for the keys, so it may be called while they are held. stop
// forgets the time.
func (c *conn) endAfter(p *parking, seconds float64) (stop func()) {
	if seconds <= 0 || seconds >= maxWaitSeconds {
		return func() {}
	}
	timer := afterWait(c.srv.eng.Clock(), time.Duration(seconds*float64(time.Second)), func() { p.end(c.srv.eng.Cancel, wokenTimeout) })
	return func() { timer.Stop() }
}

// await waits until there is closed, as p has been served, or p was ended. It reports false
// if the client hears nothing any more.
func (c *conn) await(p *parking, done <-chan struct{}) (connected bool) {
	c.unpin()
	connected = c.flush()
	if !connected {
		p.end(c.srv.eng.Cancel, wokenGone)
	}
	c.waitParked(p, done)
	p.stop()
	c.blocking.parked.Store(nil)
	c.beginBatch()
	return connected
}

func (c *conn) waitParked(p *parking, done <-chan struct{}) {
	stop, gone := c.watchDisconnect(true)
	defer stop()
	if c.idleTimeout.finishing.Load() || c.killed.Load() {
		p.end(c.srv.eng.Cancel, wokenGone)
	}
	select {
	case <-done:
		return
	case <-p.woken:
		return
	case <-gone:
		p.end(c.srv.eng.Cancel, wokenGone)
	case <-p.demoted:
		p.end(c.srv.eng.Cancel, wokenDemoted)
	case <-c.srv.eng.Done():
		p.end(c.srv.eng.Cancel, wokenClosed)
	}
	// Whoever was quicker has decided by now.
	select {
	case <-done:
	case <-p.woken:
	}
}

// writeBlockedReply writes the reply of a command that has waited.
func (c *conn) writeBlockedReply(p *parking) error {
	switch p.why.Load() {
	case wokenTimeout:
		c.out.NullArray()
	case wokenError:
		return errUnblocked
	case wokenDemoted:
		c.quit = true
		return errDemoted
	case wokenClosed:
		return c.srv.eng.Err()
	case wokenRedirected:
		return *p.redirect.Load()
	case wokenGone:
		c.quit = true
	default:
		c.addCommitPoint(p.waiter.CommitPoint())
		c.mark = c.out.Len()
		c.pushes.held.CompareAndSwap(heldByServer, heldInOut)
		c.out.Raw(p.out.Buf)
		return p.err
	}
	return nil
}
