package server

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// pushQueues holds an engine's two queues of push messages: key invalidations and published messages.
type pushQueues struct{ invalidations, messages *pushQueue }

// A pushQueue is a FIFO queue of push messages for clients. Messages are added while keys are locked, and sent
// after the locks are released but before the reply to the command that caused them. So by the time any client
// learns of a change, all invalidations for it have been sent. A background goroutine sends the messages that no
// reply follows.
type pushQueue struct {
	eng *engine.Engine

	last atomic.Int64 // sequence number of the last item added
	sent atomic.Int64 // sequence number of the last item sent; changed under sending

	bytes  atomic.Int64 // total weight of the unsent items
	fanOut atomic.Bool  // some queued item has many subscribers

	mu            sync.Mutex // leaf lock
	queue         []pushItem // items that send has not taken yet
	spare         []pushItem // reusable memory for queue
	senderRunning bool       // the background goroutine is running

	buf []byte // see encode

	sending  sync.Mutex  // serializes send; never held while blocking
	takenSeq int64       // highest sequence number up to which any client has called takeFor
	order    []recipient // scratch space for send
	buffers  [][]byte    // free buffers for staged messages
}

type pushItem struct {
	recipient
	all     []pubsub.Subscriber // the subscribers of a published message, including the recipient
	message []byte
	begins  []int  // offset of each message, if several were merged
	other   []byte // message in the other RESP version; built on demand
}

// eachRecipient calls f for each client that has yet to receive x, whose sequence number is number.
func (x *pushItem) eachRecipient(number int64, f func(recipient)) {
	if x.all == nil {
		x.unlessTaken(x.recipient, number, f)
	}
	for _, s := range x.all {
		if c, ok := s.(*conn); ok {
			x.unlessTaken(recipient{c, published}, number, f)
		}
	}
}

func (x *pushItem) unlessTaken(a recipient, number int64, f func(recipient)) {
	if a.lane != published || a.conn.pushes.takenSeq < number {
		f(a)
	}
}

// weight returns the size of the message times the number of its recipients.
func (x *pushItem) weight() int64 { return int64(len(x.message) * max(len(x.all), 1)) }

type recipient struct {
	conn *conn
	lane pushLane
}

// A pushLane determines how a push message is ordered relative to a client's replies.
type pushLane uint8

// The lanes. Messages within one lane stay in order.
const (
	direct    pushLane = iota // sent immediately, and again after unsent replies that may contain the old value
	served                    // sent after the reply of the blocking command that was served
	published                 // sent immediately, also to RESP2 clients
	lanes
)

// add queues the push message x and returns its sequence number. If answered is true, a client's command produced
// the message, and that client will deliver the queued messages when it flushes its own replies. Otherwise add
// starts a background goroutine to deliver them. The caller must ensure that the recipient of x cannot finish
// disconnecting during the call.
func (n *pushQueue) add(x pushItem, answered bool) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(n.queue, x)
	n.bytes.Add(x.weight())
	if !answered {
		n.startSender(x.conn.srv)
	}
	return n.last.Add(1)
}

// startSender starts the background sender unless it is running. n.mu must be held.
func (n *pushQueue) startSender(s *Server) {
	if !n.senderRunning {
		n.senderRunning = true
		s.done.Add(1)
		go n.runSender(s)
	}
}

// sendAsync starts the background sender if there are unsent messages. The caller must ensure that s has at least
// one connected client during the call.
func (n *pushQueue) sendAsync(s *Server) {
	if n.sent.Load() == n.last.Load() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.startSender(s)
}

// runSender is the background sender. It sends queued messages, once the preceding writes are committed, until the
// queue is empty. Server.Close waits for it.
func (n *pushQueue) runSender(s *Server) {
	defer s.done.Done()
	for n.more() {
		last := n.last.Load()
		_ = n.eng.AwaitCommit(s.ctx, n.eng.Latest())
		n.eng.Contained("sending messages", func() { n.send(last) })()
	}
}

// more reports whether the queue has items. If it reports false, the background sender must exit.
func (n *pushQueue) more() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.senderRunning = len(n.queue) > 0
	return n.senderRunning
}

// send delivers the queued push messages, up to and including the given sequence number.
func (n *pushQueue) send(last int64) {
	if n.sent.Load() >= last {
		return
	}
	n.sending.Lock()
	defer n.sending.Unlock()
	sent := n.sent.Load()
	batch := n.take(last - sent)
	order := n.order[:0]
	var bytes int64
	delivered := 0
	for i := range batch {
		bytes += batch[i].weight()
	}
	defer func() {
		for _, to := range order[delivered:] { // only after a panic: clients must not lose messages silently
			to.conn.disconnect()
		}
		clear(order)
		n.order = order
		n.sent.Add(int64(len(batch)))
		n.bytes.Add(-bytes)
		n.recycle(batch)
	}()
	for rest := batch; len(rest) > 0; {
		x := &rest[0]
		many := 1
		if n.takenSeq <= sent {
			many = sameSubscribers(rest)
		}
		x.merge(rest[:many])
		x.eachRecipient(sent+int64(len(batch)-len(rest))+1, func(a recipient) {
			if n.stage(a, x) {
				order = append(order, a)
			}
		})
		rest = rest[many:]
	}
	for _, to := range order {
		to.conn.notify(to.conn.pushes.staged[to.lane].text(), to.lane)
		n.unstage(&to.conn.pushes.staged[to.lane])
		delivered++
	}
}

// take removes and returns the first count items of the queue.
func (n *pushQueue) take(count int64) []pushItem {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fanOut.Store(false)
	all := n.queue
	at := int(max(count, 0))
	if at == len(all) { // keep the spare capacity, or each larger batch would allocate
		n.queue = n.spare
		n.spare = nil
		return all
	}
	n.queue = all[at:]
	return all[:at:at]
}

// maxSpare is the largest capacity, in items, of a slice that is kept for reuse.
const maxSpare = 4 << 10

// recycle clears a sent batch and keeps its memory for reuse.
func (n *pushQueue) recycle(batch []pushItem) {
	clear(batch)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.spare == nil && cap(batch) <= maxSpare {
		n.spare = batch[:0]
	}
}

// takeFor appends the queued messages for c to b, and marks them as delivered to c. n.sending must be held.
func (n *pushQueue) takeFor(c *conn, b []byte) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	number := n.sent.Load()
	for i := range n.queue {
		number++
		x := &n.queue[i]
		x.eachRecipient(number, func(a recipient) {
			if a.conn == c {
				b = append(b, x.text(a)...)
			}
		})
	}
	c.pushes.takenSeq = number
	n.takenSeq = number
	return b
}

// sameSubscribers returns the number of leading items in batch that have the same subscriber list.
func sameSubscribers(batch []pushItem) int {
	first := batch[0].all
	for i := 1; i < len(batch); i++ {
		if next := batch[i].all; len(first) == 0 || len(next) != len(first) || &next[0] != &first[0] {
			return i
		}
	}
	return len(batch)
}

// merge replaces the message of x with the concatenated messages of items, so that they can be sent in one write. x
// must be items[0], and all items must have the same subscribers.
func (x *pushItem) merge(items []pushItem) {
	if len(items) == 1 {
		return
	}
	size := 0
	follow := true // whether the messages are already adjacent in memory, as encode leaves them
	for i := range items {
		next := items[i].message
		follow = follow && size <= cap(x.message)-len(next) && &x.message[:size+1][size] == &next[0]
		size += len(next)
	}
	text := x.message[:0]
	if !follow {
		text = make([]byte, 0, size)
	}
	x.begins = make([]int, len(items))
	for i := range items {
		x.begins[i] = len(text)
		text = text[:len(text)+len(items[i].message)]
		if !follow {
			copy(text[x.begins[i]:], items[i].message)
		}
	}
	x.message = text
}

// text returns the message of x, encoded in the recipient's RESP version. A RESP2 client can receive only pub/sub
// messages, so text returns nil for any other message to such a client.
func (x *pushItem) text(to recipient) []byte {
	mark := byte('*')
	switch {
	case to.conn.pushes.accepted.Load():
		mark = '>'
	case to.lane != published:
		return nil
	}
	if x.message[0] == mark {
		return x.message
	}
	if x.other == nil {
		x.other = bytes.Clone(x.message)
		x.other[0] = mark
		for _, at := range x.begins {
			x.other[at] = mark
		}
	}
	return x.other
}

// staged holds the messages that send is about to write to one client.
type staged struct {
	one []byte // set if there is only one message; shared with other clients
	all []byte
}

func (s *staged) text() []byte {
	if s.one != nil {
		return s.one
	}
	return s.all
}

// stage adds x to the messages that are being collected for one write to the recipient. It reports whether x is the
// first of them.
func (n *pushQueue) stage(to recipient, x *pushItem) (first bool) {
	s := &to.conn.pushes.staged[to.lane]
	text := x.text(to)
	switch {
	case text == nil:
		return false
	case s.one == nil && s.all == nil:
		s.one = text
		return true
	case s.one != nil:
		if last := len(n.buffers) - 1; last >= 0 {
			s.all, n.buffers = n.buffers[last], n.buffers[:last]
		}
		s.all = append(s.all, s.one...)
		s.one = nil
	}
	s.all = append(s.all, text...)
	return false
}

// maxBuffers is the number of staging buffers kept for reuse, each of up to maxPending bytes.
const maxBuffers = 128

// unstage clears s, the messages collected for one client, after they were sent. It keeps the buffer for reuse.
func (n *pushQueue) unstage(s *staged) {
	if s.all != nil && cap(s.all) <= maxPending && len(n.buffers) < maxBuffers {
		n.buffers = append(n.buffers, s.all[:0])
	}
	*s = staged{}
}
