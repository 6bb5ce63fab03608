package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// blocking lets other goroutines see that a client is blocked, and unblock it.
type blocking struct {
	parked    atomic.Pointer[parking] // nil unless the client is in a blocking command
	postponed atomic.Bool             // waiting for the end of a pause
	pause     *pause
}

// waits reports whether the client is blocked, in a blocking command or by a pause. A client that has been served
// is no longer blocked, even if its reply is not written yet.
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

// waitsForNoKey reports whether the client is blocked on something other than a key.
func (b *blocking) waitsForNoKey() bool {
	p := b.parked.Load()
	return (p == nil || p.waiter == nil) && b.waits()
}

// isPostponed reports whether the client is waiting for a pause to end. It reports false once the pause is over,
// even if the client has not woken up yet.
func (b *blocking) isPostponed() bool { return b.postponed.Load() && b.pause.on.Load() }

// end unblocks the client and records reason. tx is the caller's transaction on all keys, or nil.
// It reports false if the client is not in a blocking command, or was already served or unblocked.
func (b *blocking) end(tx *engine.Tx, reason int32) bool {
	p := b.parked.Load()
	return p != nil && p.end(tx, reason)
}

// parking is the state of a client that waits in a blocking command.
type parking struct {
	waiter *engine.Waiter // nil if the client is not waiting for keys
	eng    *engine.Engine // the engine of waiter
	stop   func()         // cancels the timeout
	woken  chan struct{}  // closed by end
	served atomic.Bool    // the command has produced a reply or an error, or is about to
	why    atomic.Int32   // a woken constant; set before woken is closed
	out    wire.Writer    // the reply, written by the transaction that serves the waiter
	err    error          // the error, if there is no reply

	demoted <-chan struct{} // see engine.Engine.Demotion

	argv     [][]byte              // a copy of the command line, if the command waits for keys
	slot     int                   // slot of the keys, in a cluster
	redirect atomic.Pointer[error] // set before wokenRedirected
}

// Reasons why a client was unblocked without being served.
const (
	wokenTimeout    = iota + 1
	wokenError      // CLIENT UNBLOCK ERROR
	wokenGone       // the client disconnected or was killed
	wokenClosed     // the store was closed
	wokenDemoted    // the store has become a replica
	wokenRedirected // this cluster node no longer serves the keys
)

var errUnblocked = arg.Error{Code: "UNBLOCKED", Text: "client unblocked via CLIENT UNBLOCK"}

// end unblocks the waiting client and records reason, a constant such as wokenGone. tx is the caller's transaction
// on all keys, or nil. It reports false if the client was already served or unblocked.
func (p *parking) end(tx *engine.Tx, reason int32) bool {
	if p.waiter != nil && !p.cancel(tx) {
		return false
	}
	if !p.why.CompareAndSwap(0, reason) {
		return false
	}
	close(p.woken)
	return true
}

func (p *parking) cancel(tx *engine.Tx) bool {
	if tx != nil && tx.Engine() == p.eng {
		return tx.Cancel(p.waiter)
	}
	return p.eng.Cancel(p.waiter)
}

// park registers the client as a waiter on the keys of a blocking command that found no data. It returns
// runner.ErrParked, which ends the transaction.
func (c *conn) park(tx *engine.Tx, cmd *command.Named, argv [][]byte) (*parking, error) {
	if cmd.Needs.Has(runner.Writes) && tx.Demoted() {
		return nil, engine.ErrReplica
	}
	call := c.calls.get(cmd).keyed
	// Copy the arguments, because the network buffer is reused while the client is blocked.
	argv = cloneArgs(argv)
	if err := call.Decode(&c.walker, argv[cmd.Meta().NameLen():], c.db); err != nil {
		return nil, err
	}
	c.walker.Keys = nil // now owned by the waiter
	how := call.Wait()
	if how.Before != nil {
		how.Before(tx)
	}
	parked := &parking{eng: c.eng, woken: make(chan struct{}), argv: argv, slot: c.routing.slot, demoted: c.eng.Demotion()}
	parked.out.Proto = c.out.Proto
	parked.waiter = how.Waiter(cmd.Meta().Flags, func(tx *engine.Tx) error {
		tx.SetTracker(c.tracker)
		parked.err = c.serveParked(tx, cmd, argv, call, &parked.out)
		if parked.err != engine.ErrEmpty {
			parked.served.Store(true)
			if c.tracker != nil {
				c.pushes.held.Store(heldByServer)
			}
		}
		return parked.err
	})
	c.blocking.parked.Store(parked)
	// Start the timeout before other goroutines can see that the client is blocked.
	parked.stop = c.endAfter(parked, how.Timeout)
	tx.Park(parked.waiter)
	return parked, runner.ErrParked
}

// block waits until the client's blocking command, whose state is p, is served, times out or loses its connection.
// It then writes the command's reply.
func (c *conn) block(p *parking) error {
	connected := c.await(p, p.waiter.Done())
	err := c.writeBlockedReply(p)
	if !connected {
		c.closeSilently()
	}
	return err
}

// blockUntil blocks the client in a command that has no keys, such as WAIT, until done is closed or millis
// milliseconds have passed. Zero means no timeout.
func (c *conn) blockUntil(done <-chan struct{}, millis int64) error {
	p := &parking{woken: make(chan struct{}), demoted: c.eng.Demotion()}
	if c.eng.Replica() { // demoted since the command was admitted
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
		return c.eng.Err()
	}
	return nil
}

// closeSilently discards pending replies and makes the connection close without sending more.
func (c *conn) closeSilently() {
	c.discardReplies()
	c.mute = skipEvery
	c.quit = true
}

// serveParked retries a blocked command in the transaction that made its key ready. It checks the user's permissions
// and maxmemory again, because they may have changed since the command was admitted.
func (c *conn) serveParked(tx *engine.Tx, cmd *command.Named, argv [][]byte, call command.Keyed, out *wire.Writer) error {
	if closed, _ := c.sock.ClientClosed(); closed {
		return context.Canceled // a popped element would be lost
	}
	if c.restricted() {
		if err := c.authorize(cmd, argv, fromClient); err != nil {
			return err
		}
	}
	if cmd.Meta().Flags.Has(command.DenyOOM) && tx.Engine().Full() {
		return engine.ErrNoMemory
	}
	return call.Run(tx, out)
}

// maxWaitSeconds is the timeout from which a wait is treated as indefinite.
const maxWaitSeconds = 200 * 365 * 24 * 3600

// endAfter starts the timeout of the blocking command p. It unblocks the client after the given number of seconds
// on the engine's clock, or never if seconds is 0. The returned function cancels the timeout. endAfter acquires no
// key locks itself, so the caller may hold the locks of the command's keys.
func (c *conn) endAfter(p *parking, seconds float64) (stop func()) {
	if seconds <= 0 || seconds >= maxWaitSeconds {
		return func() {}
	}
	timer := afterWait(c.eng.Clock(), time.Duration(seconds*float64(time.Second)), func() { p.end(nil, wokenTimeout) })
	return func() { timer.Stop() }
}

// await flushes pending replies and waits for the blocking command p to end. It ends when done is closed, which
// means that it was served, or when the client is unblocked. await reports false if the flush failed and the client
// must get no more replies.
func (c *conn) await(p *parking, done <-chan struct{}) (connected bool) {
	c.notifyRouter(eventBlocking)
	connected = c.flush()
	if !connected {
		p.end(nil, wokenGone)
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
		p.end(nil, wokenGone)
	}
	select {
	case <-done:
		return
	case <-p.woken:
		return
	case <-gone:
		p.end(nil, wokenGone)
	case <-p.demoted:
		p.end(nil, wokenDemoted)
	case <-c.eng.Done():
		p.end(nil, wokenClosed)
	}
	// Either the client was served first or end succeeded; wait for the signal.
	select {
	case <-done:
	case <-p.woken:
	}
}

// writeBlockedReply writes the reply of a blocking command whose wait has ended, or returns its error.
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
		return c.eng.Err()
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
