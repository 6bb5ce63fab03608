package server

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// pushQueues is what clients get that comes by itself: notices of what others have done, and posts, which were
// published.
type pushQueues struct{ invalidations, messages *pushQueue }

// pushQueue are messages for clients, in the order in which they came. They come while keys are locked, and leave when
// none are: before the reply of whoever did it. So a client that hears of a change, by whatever way, finds that
// nobody was left with an old value. A goroutine sends those that no reply follows.
type pushQueue struct {
	eng *engine.Engine

	last atomic.Int64 // how many there ever were
	sent atomic.Int64 // how many of them have left; changed under sending

	bytes  atomic.Int64 // of those that have not
	fanOut atomic.Bool  // some of them go to many

	mu            sync.Mutex // a leaf
	queue         []pushItem // that have not been taken
	spare         []pushItem // memory for queue
	senderRunning bool       // the goroutine runs

	buf []byte // see lay

	sending  sync.Mutex  // nobody waits under it
	takenSeq int64       // the last number up to which a client has taken its messages out of the queue
	order    []recipient // memory for send
	buffers  [][]byte    // and for messages that leave together
}

type pushItem struct {
	recipient
	all     []pubsub.Subscriber // who get it, if it was published; the addressee is one of them
	message []byte
	begins  []int  // where each of them begins, if the message is several
	other   []byte // in the other protocol, once somebody needs that
}

// eachRecipient calls f with whoever gets the notice, which has a number among the others.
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

// weight is how many bytes it has, by client.
func (x *pushItem) weight() int64 { return int64(len(x.message) * max(len(x.all), 1)) }

type recipient struct {
	conn *conn
	lane pushLane
}

// pushLane is how a notice gets to its client.
type pushLane uint8

// The lanes. What is of one has an order.
const (
	direct    pushLane = iota // at once, and again behind replies that may show what it is about
	served                    // behind the reply of a command that was served
	published                 // at once; also to who speaks RESP2
	lanes
)

// add takes a message for a client, who has not left and cannot at the moment. It returns
// the notice's number. answered says that a reply will follow.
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

// startSender lets the goroutine send what there is. mu is held.
func (n *pushQueue) startSender(s *Server) {
	if !n.senderRunning {
		n.senderRunning = true
		s.done.Add(1)
		go n.runSender(s)
	}
}

// sendAsync lets the goroutine of a server that has clients send what there is, if there is something.
func (n *pushQueue) sendAsync(s *Server) {
	if n.sent.Load() == n.last.Load() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.startSender(s)
}

// runSender sends all there is, once it is durable. The server waits for it when it is closed.
func (n *pushQueue) runSender(s *Server) {
	defer s.done.Done()
	for n.more() {
		last := n.last.Load()
		_ = n.eng.AwaitCommit(s.ctx, n.eng.Latest())
		n.eng.Contained("sending messages", func() { n.send(last) })()
	}
}

// more reports whether there is something to send; if not, the goroutine ends.
func (n *pushQueue) more() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.senderRunning = len(n.queue) > 0
	return n.senderRunning
}

// send sees to it that the notices have left, as far as they were counted by last.
func (n *pushQueue) send(last int64) {
	if n.sent.Load() >= last {
		return
	}
	n.sending.Lock()
	defer n.sending.Unlock()
	sent := n.sent.Load()
	batch, order := n.take(last-sent), n.order[:0]
	bytes, delivered := int64(0), 0
	for i := range batch {
		bytes += batch[i].weight()
	}
	defer func() {
		for _, to := range order[delivered:] { // only after a panic: they must not miss messages unnoticed
			to.conn.disconnect()
		}
		clear(order)
		n.order = order
		n.sent.Add(int64(len(batch)))
		n.bytes.Add(-bytes)
		n.recycle(batch)
	}()
	for rest := batch; len(rest) > 0; {
		x, many := &rest[0], 1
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

// take takes the first notices.
func (n *pushQueue) take(count int64) []pushItem {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fanOut.Store(false)
	all, at := n.queue, int(max(count, 0))
	if at == len(all) { // with the room behind them, or else each batch that is longer than the last would need new memory
		n.queue, n.spare = n.spare, nil
		return all
	}
	n.queue = all[at:]
	return all[:at:at]
}

// maxSpare is for how many notices memory is kept.
const maxSpare = 4 << 10

// recycle keeps the memory of notices that have left for others.
func (n *pushQueue) recycle(batch []pushItem) {
	clear(batch)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.spare == nil && cap(batch) <= maxSpare {
		n.spare = batch[:0]
	}
}

// takeFor takes the published messages for a client out of the queue, and adds them to b. sending is held.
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
	c.pushes.takenSeq, n.takenSeq = number, number
	return b
}

// sameSubscribers is how many notices at the beginning go to the same.
func sameSubscribers(batch []pushItem) int {
	first := batch[0].all
	for i := 1; i < len(batch); i++ {
		if next := batch[i].all; len(first) == 0 || len(next) != len(first) || &next[0] != &first[0] {
			return i
		}
	}
	return len(batch)
}

// merge makes one of notices that go to the same, of which it is the first.
func (x *pushItem) merge(all []pushItem) {
	if len(all) == 1 {
		return
	}
	size, follow := 0, true // one behind the other, as lay does it
	for i := range all {
		next := all[i].message
		follow = follow && size <= cap(x.message)-len(next) && &x.message[:size+1][size] == &next[0]
		size += len(next)
	}
	text := x.message[:0]
	if !follow {
		text = make([]byte, 0, size)
	}
	x.begins = make([]int, len(all))
	for i := range all {
		x.begins[i] = len(text)
		if text = text[:len(text)+len(all[i].message)]; !follow {
			copy(text[x.begins[i]:], all[i].message)
		}
	}
	x.message = text
}

// text is the message as a client reads it: nothing if that speaks RESP2 and it was not published.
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

// staged are the messages that are about to leave for a client.
type staged struct {
	one []byte // if there is no other: it is everybody's
	all []byte
}

func (s *staged) text() []byte {
	if s.one != nil {
		return s.one
	}
	return s.all
}

// stage puts a message with the others that are about to leave. It reports whether it is the first.
func (n *pushQueue) stage(to recipient, x *pushItem) (first bool) {
	s, text := &to.conn.pushes.staged[to.lane], x.text(to)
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

// maxBuffers is how many buffers are kept, of up to maxPending bytes each.
const maxBuffers = 128

// unstage forgets messages that have left, and keeps their memory for others.
func (n *pushQueue) unstage(s *staged) {
	if s.all != nil && cap(s.all) <= maxPending && len(n.buffers) < maxBuffers {
		n.buffers = append(n.buffers, s.all[:0])
	}
	*s = staged{}
}
