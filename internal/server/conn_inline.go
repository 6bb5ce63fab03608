package server

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// This file decides what a connection from Dial does inline, which means inside its client's Write.
//
// Neither a deadline nor Close can interrupt the client's goroutine there. So a command runs inline only if its time
// does not depend on the amount of data, and it neither waits nor calls the user's hook. Before anything else, serve
// returns errMove, and the connection's own goroutine continues until the connection is idle. If a command has been
// read by then, the rest of its work is in conn.postponed.

var errMove = errors.New("server: internal signal: the connection must continue on its own goroutine")

// moveContext is the context of an inline command that would have to wait. It is done, with the cause errMove.
var moveContext = func() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(errMove)
	return ctx
}()

// serveInline serves the connection until it is idle or must move.
func (c *conn) serveInline() {
	eng := c.srv.eng // c must not be used once it is idle
	if !c.canServeInline() || !eng.BeginQuick() {
		return
	}
	defer eng.EndQuick()
	_ = c.serveContained() // errNoInput or errMove
}

// canServeInline reports whether the state of the connection and the server allows any work inline.
func (c *conn) canServeInline() bool {
	userCode := c.guest != nil || (c.hook != nil && !c.srv.inlineHook)
	evictsClients := c.srv.settings.Load().clientMemory != 0 // evicting a blocked client may wait for its keys
	return !userCode && !evictsClients && c.router == nil && c.replica == nil
}

// mustMove reports whether an inline connection must move before its next command.
func (c *conn) mustMove() bool {
	return c.out.Len() > maxPending || c.sock.Buffered() > maxWaiting
}

// beginInMemory prepares an in-memory connection for the command in argv, for which find has returned cmd and err. It
// reports false if the connection must move first.
func (c *conn) beginInMemory(cmd *command.Named, argv [][]byte, err error) bool {
	if err == nil && c.sock.Inline() && c.canRunInline(cmd, argv) {
		return true
	}

	// Clients do not wait for the reply to SUBSCRIBE, and expect to receive whatever they publish next. So their Write
	// waits for it. It must not wait for other commands, or their timeouts would start late.
	const subscription = command.PubSub | command.AllowSubscribed
	if err != nil || cmd.Meta().Flags&subscription != subscription {
		c.sock.Detach()
	}
	return !c.sock.Inline()
}

// canRunInline reports whether the call of cmd in argv takes a bounded time, unless it finds its keys reserved.
func (c *conn) canRunInline(cmd *command.Named, argv [][]byte) bool {
	switch cmd.Meta().Cost {
	case command.CostArgs:
		return true
	case command.CostCollectionIfCount:
		return len(argv) == 2 || c.isSmall(argv[1])
	case command.CostCollection:
		return c.isSmall(argv[1])
	default:
		return false
	}
}

// isSmall reports whether a command can quickly visit all elements of key. It reports false if the key is reserved.
func (c *conn) isSmall(key []byte) (small bool) {
	k := c.key(key)
	_, err := runner.RunKey(c.beginKeyWait(nil), c.eng, runner.SharedRead, k, func(tx *engine.Tx) error {
		e, err := tx.LookupNoEffects(k)
		small = e == nil || !e.MayBeLarge() || !engine.IsLargeRead(e.Collection(), elements(e))
		return err
	})
	return err == nil && small
}

// maxInlineReply is the most output that a read produces inline. Copying a longer string takes too long.
const maxInlineReply = 1 << 20

// mustRepeat reports whether an inline command that has returned err must run again after the connection has moved. It
// has then changed nothing: it has found a key reserved, or is a read with a long reply.
func (c *conn) mustRepeat(err error) bool {
	if c.out.Overflowed() {
		return !c.runsWrite()
	}
	return err != nil && errors.Is(err, errMove)
}

// hasLeftBlockingCall reports whether cmd is a blocking command whose client has closed the connection, so that an
// element that it pops would be lost. A hook may inject exactly that fault, by delaying the command.
func (c *conn) hasLeftBlockingCall(cmd *command.Named) bool {
	if c.hook != nil || !cmd.Meta().Flags.Has(command.Blocking) {
		return false
	}
	closed, _ := c.sock.ClientClosed()
	return closed
}

// flushMayWait reports whether sending the buffered replies may have to wait for the disk, or to send messages to other
// clients.
func (c *conn) flushMayWait() bool {
	n := c.srv.invalidations
	return c.eng.MustWait(c.commitPoint) || n.last.Load() > n.sent.Load()
}

// postponeDispatch makes the connection's goroutine dispatch the command in argv.
func (c *conn) postponeDispatch(argv [][]byte) {
	c.postponed = func() { c.dispatch(argv) }
}

// postponeProtocolError makes the connection's goroutine handle the error of a read, and close the connection.
func (c *conn) postponeProtocolError(err error) {
	c.postponed = func() {
		c.reportProtocolError(err)
		c.quit = true
	}
}

// runPostponed does the work that could not be done inline.
func (c *conn) runPostponed() {
	work := c.postponed
	c.postponed = nil
	work()
	c.dispatching = false
}
