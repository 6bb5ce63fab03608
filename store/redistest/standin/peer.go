package standin

import (
	"bufio"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/server"
)

// Peer is a client as hooks and handlers see it. Any goroutine may write to it.
type Peer struct {
	Resp3       bool   // it speaks RESP3
	SwitchResp3 *bool  // what Resp3 becomes when the handler returns
	Ctx         any    // the handlers' own
	ClientName  string // of CLIENT SETNAME

	mu           sync.Mutex // of out
	out          *bufio.Writer
	closed       atomic.Bool
	onDisconnect []func()
	guest        *server.Guest        // nil without a connection
	run          func(words []string) // answers a command of Redis; if it is nil, local does
	local        server.Local
}

// NewPeer makes a peer without a connection, whose replies go to w.
func NewPeer(w *bufio.Writer) *Peer { return &Peer{out: w} }

// Close ends the connection behind the reply to the running command.
func (c *Peer) Close() { c.closed.Store(true) }

// Closed reports whether Close was called or the client has gone.
func (c *Peer) Closed() bool { return c.closed.Load() || c.guest != nil && c.guest.Gone() }

// OnDisconnect has f called when the connection has ended. A hook or handler calls it.
func (c *Peer) OnDisconnect(f func()) { c.onDisconnect = append(c.onDisconnect, f) }

// Block lets f write while no other handler does.
func (c *Peer) Block(f func(*Writer)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&Writer{c.out, c.proto()})
}

func (c *Peer) proto() int {
	if c.Resp3 {
		return 3
	}
	return 2
}

func (c *Peer) switchProtocol() {
	if to := c.SwitchResp3; to != nil {
		c.Block(func(*Writer) { c.Resp3, c.SwitchResp3 = *to, nil })
	}
}

// Flush sends what was written, as the end of a command does.
func (c *Peer) Flush() { c.Block((*Writer).Flush) }

// WriteOK writes the status OK.
func (c *Peer) WriteOK() { c.WriteInline("OK") }

// WriteError writes an error, which begins with its code.
func (c *Peer) WriteError(e string) { c.Block(func(w *Writer) { w.WriteError(e) }) }

// WriteInline writes a status.
func (c *Peer) WriteInline(s string) { c.Block(func(w *Writer) { w.WriteInline(s) }) }

// WriteBulk writes a string of any bytes.
func (c *Peer) WriteBulk(s string) { c.Block(func(w *Writer) { w.WriteBulk(s) }) }

// WriteInt writes an integer.
func (c *Peer) WriteInt(n int) { c.Block(func(w *Writer) { w.WriteInt(n) }) }

// WriteFloat writes a number, in RESP2 as a string.
func (c *Peer) WriteFloat(n float64) { c.Block(func(w *Writer) { w.WriteFloat(n) }) }

// WriteNull writes that there is no value.
func (c *Peer) WriteNull() { c.Block(func(w *Writer) { w.WriteNull() }) }

// WriteLen writes the head of an array of n values.
func (c *Peer) WriteLen(n int) { c.Block(func(w *Writer) { w.WriteLen(n) }) }

// WriteMapLen writes the head of a map of n pairs.
func (c *Peer) WriteMapLen(n int) { c.Block(func(w *Writer) { w.WriteMapLen(n) }) }

// WriteSetLen writes the head of a set of n values.
func (c *Peer) WriteSetLen(n int) { c.Block(func(w *Writer) { w.WriteSetLen(n) }) }

// WritePushLen writes the head of a push of n values.
func (c *Peer) WritePushLen(n int) { c.Block(func(w *Writer) { w.WritePushLen(n) }) }

// WriteRaw writes what is RESP already.
func (c *Peer) WriteRaw(s string) { c.Block(func(w *Writer) { w.WriteRaw(s) }) }

// WriteStrings writes an array of strings.
func (c *Peer) WriteStrings(strs []string) { c.Block(func(w *Writer) { w.WriteStrings(strs) }) }
