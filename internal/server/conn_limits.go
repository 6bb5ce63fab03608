package server

import (
	"errors"
	"log/slog"
	"math"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire"
)

// This file limits the memory that one client can make the server allocate. store/LIMITS.md lists all limits.

// maxReply returns the limit for one reply, in bytes.
func (c *conn) maxReply() int64 {
	if n := c.srv.settings.Load().maxReply; n > 0 {
		return n
	}
	return c.srv.eng.DefaultBudget()
}

// replyPerStoredByte bounds the size of a reply that returns stored data once. Small integers are the worst case.
const replyPerStoredByte = 8

// maxOutputSize returns the size to which the reply buffer may grow during the running command.
func (c *conn) maxOutputSize() int {
	size := c.maxReply()
	if c.tx == nil && c.runsWrite() {
		// The command cannot be undone, and its reply may be the only copy of the removed elements.
		size = max(size, replyPerStoredByte*c.eng.PeakMemory())
	}
	if c.sock.Inline() && !c.runsWrite() {
		size = min(size, maxInlineReply)
	}
	size = min(size, math.MaxInt-int64(c.mark)) + int64(c.mark)
	if hard, ok := c.hardLimitLeft(); ok {
		size = min(size, hard)
	}
	return int(size)
}

// hardLimitLeft returns how many bytes the reply buffer may hold before the client reaches its hard output buffer
// limit. The result limited is false if there is no such limit.
func (c *conn) hardLimitLeft() (left int64, limited bool) {
	hard := c.outputLimit().hard
	return hard - c.sock.Buffered(), hard > 0
}

// runsWrite reports whether the running command has the write flag.
func (c *conn) runsWrite() bool {
	id := c.cmd.Load()
	return id > 0 && c.srv.table.All()[id-1].Meta().Flags.Has(command.Write)
}

// errReplySize returns the error of a command whose reply exceeds the limit.
func (c *conn) errReplySize() error {
	return arg.Errf("reply exceeds reply-size-limit (%d bytes)", c.maxReply())
}

// dropReply discards a reply that exceeded the size limit, and normally writes an error instead. It disconnects the
// client if the hard output limit was reached. It also does so if the command may have changed data, because an
// error reply would imply that nothing changed.
func (c *conn) dropReply() {
	c.out.Truncate(c.mark)
	changed := c.runsWrite() && !c.unchanged
	c.unchanged = false
	hard, ok := c.hardLimitLeft()
	overHardLimit := ok && hard <= c.maxReply()
	if changed || overHardLimit {
		c.srv.eng.Log().Emit("output limit", slog.LevelWarn, "client disconnected: reply exceeds the output limit", "client", c.id)
		c.abortConn()
		return
	}
	c.writeError(c.errReplySize())
}

// logQueryLimit logs that the client is disconnected, if a read has failed with err because of the query buffer limit.
// The client receives no reply that would explain it.
func (c *conn) logQueryLimit(err error) {
	if errors.Is(err, wire.ErrQueryLimit) {
		c.srv.eng.Log().Emit("query limit", slog.LevelWarn, "client disconnected: input exceeds client-query-buffer-limit",
			"client", c.id, "addr", c.addr())
	}
}

// checkGrowth returns an OOM error if tx, the transaction of a script or EXEC, uses too much memory. The caller must
// then roll tx back.
func (c *conn) checkGrowth(tx *engine.Tx) error {
	return scripting.CheckGrowth(c.eng, tx, c.memoryAtBegin)
}

// Estimates of the memory that the server needs in addition to the bytes of a name or an argument.
const (
	stateOverhead    = 256 // for a subscription, a watched key or a tracking prefix
	queuedOverhead   = 64  // for a command in MULTI
	argumentOverhead = 24  // for each of its arguments
)

// defaultClientState is the default of client-state-limit. It allows about a million subscriptions.
const defaultClientState = 256 << 20

// clientState is the estimated memory of a connection's subscriptions, watched keys and tracking prefixes.
type clientState struct {
	subscriptions int64 // guarded by subsMu
	watched       int64
	prefixes      int64
}

// stateSize returns the estimated memory of one subscription, watched key or prefix whose name has the given
// length.
func stateSize(length int) int64 { return stateOverhead + int64(length) }

// checkState returns an error if n more bytes of subscriptions, watched keys or tracking prefixes would make the
// connection exceed client-state-limit.
func (c *conn) checkState(n int64) error {
	c.subsMu.Lock()
	defer c.subsMu.Unlock()
	return c.checkStateLocked(n)
}

func (c *conn) checkStateLocked(more int64) error {
	limit := c.srv.settings.Load().clientState
	if more > 0 && c.state.subscriptions+c.state.watched+c.state.prefixes+more > limit {
		return arg.Errf("subscriptions, watched keys and tracking prefixes exceed client-state-limit (%d bytes)", limit)
	}
	return nil
}
