package standin

import (
	"bufio"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/server"
)

// A Peer represents a client in hooks and command handlers. Its Write methods are safe for concurrent use.
type Peer struct {
	Resp3       bool   // the client uses RESP3
	SwitchResp3 *bool  // if not nil, the value of Resp3 after the handler returns
	Ctx         any    // arbitrary data for use by handlers
	ClientName  string // the name from CLIENT SETNAME

	mu           sync.Mutex // guards out
	out          *bufio.Writer
	closed       atomic.Bool
	onDisconnect []func()
	guest        *server.Guest        // nil if there is no connection
	run          func(words []string) // runs a built-in command; if nil, local is used
	local        server.Local
}

// NewPeer returns a Peer that has no connection and writes its replies to w.
func NewPeer(w *bufio.Writer) *Peer { return &Peer{out: w} }

// Close closes the connection after the reply to the current command has been sent.
func (c *Peer) Close() { c.closed.Store(true) }

// Closed reports whether Close was called or the client has disconnected.
func (c *Peer) Closed() bool { return c.closed.Load() || (c.guest != nil && c.guest.Gone()) }

// OnDisconnect registers f to be called after the connection has closed. It must be called from a hook or handler.
func (c *Peer) OnDisconnect(f func()) { c.onDisconnect = append(c.onDisconnect, f) }

// Block calls f with exclusive access to the peer's Writer, so that its writes are not interleaved with others.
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
		c.Block(func(*Writer) {
			c.Resp3 = *to
			c.SwitchResp3 = nil
		})
	}
}

// Flush sends the buffered replies. It is called automatically after each command.
func (c *Peer) Flush() { c.Block((*Writer).Flush) }

// WriteOK writes the simple string OK.
func (c *Peer) WriteOK() { c.WriteInline("OK") }

// WriteError writes an error reply. e must begin with the error code.
func (c *Peer) WriteError(e string) { c.Block(func(w *Writer) { w.WriteError(e) }) }

// WriteInline writes a simple string.
func (c *Peer) WriteInline(s string) { c.Block(func(w *Writer) { w.WriteInline(s) }) }

// WriteBulk writes a bulk string.
func (c *Peer) WriteBulk(s string) { c.Block(func(w *Writer) { w.WriteBulk(s) }) }

// WriteInt writes an integer.
func (c *Peer) WriteInt(n int) { c.Block(func(w *Writer) { w.WriteInt(n) }) }

// WriteInt64 writes a 64-bit integer.
func (c *Peer) WriteInt64(n int64) { c.Block(func(w *Writer) { w.WriteInt64(n) }) }

// WriteFloat writes a double, or a bulk string in RESP2.
func (c *Peer) WriteFloat(n float64) { c.Block(func(w *Writer) { w.WriteFloat(n) }) }

// WriteNull writes a null reply.
func (c *Peer) WriteNull() { c.Block(func(w *Writer) { w.WriteNull() }) }

// WriteNullArray writes a null array, or a null in RESP3.
func (c *Peer) WriteNullArray() { c.Block((*Writer).WriteNullArray) }

// WriteLen writes the header of an array of n values.
func (c *Peer) WriteLen(n int) { c.Block(func(w *Writer) { w.WriteLen(n) }) }

// WriteMapLen writes the header of a map of n pairs.
func (c *Peer) WriteMapLen(n int) { c.Block(func(w *Writer) { w.WriteMapLen(n) }) }

// WriteSetLen writes the header of a set of n values.
func (c *Peer) WriteSetLen(n int) { c.Block(func(w *Writer) { w.WriteSetLen(n) }) }

// WritePushLen writes the header of a push message of n values.
func (c *Peer) WritePushLen(n int) { c.Block(func(w *Writer) { w.WritePushLen(n) }) }

// WriteRaw writes s, which must already be encoded as RESP.
func (c *Peer) WriteRaw(s string) { c.Block(func(w *Writer) { w.WriteRaw(s) }) }

// WriteStrings writes an array of strings.
func (c *Peer) WriteStrings(strs []string) { c.Block(func(w *Writer) { w.WriteStrings(strs) }) }
