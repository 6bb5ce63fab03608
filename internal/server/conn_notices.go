package server

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/pubsub"
)

// mail is what clients get that comes by itself: notices of what others have done, and posts, which were
// published.
type mail struct{ notices, posts *notices }

// notices are messages for clients, in the order in which they came. They come while keys are locked, and leave when
// none are: before the reply of whoever did it. So a client that hears of a change, by whatever way, finds that
// nobody was left with an old value. A goroutine sends those that no reply follows.
type notices struct {
	eng *engine.Engine

	last atomic.Int64 // how many there ever were
	sent atomic.Int64 // how many of them have left; changed under sending

	bytes atomic.Int64 // of those that have not
	wide  atomic.Bool  // some of them go to many

	mu      sync.Mutex // a leaf
	queue   []notice   // that have not been taken
	spare   []notice   // memory for queue
	helping bool       // the goroutine runs

	room []byte // see lay

	sending sync.Mutex  // nobody waits under it
	caught  int64       // the last number up to which a client has taken its messages out of the queue
	order   []addressee // memory for send
	buffers [][]byte    // and for messages that leave together
}

type notice struct {
	addressee
	all     []pubsub.Subscriber // who get it, if it was published; the addressee is one of them
	message []byte
	begins  []int  // where each of them begins, if the message is several
	other   []byte // in the other protocol, once somebody needs that
}

// to calls f with whoever gets the notice, which has a number among the others.
func (x *notice) to(number int64, f func(addressee)) {
	if x.all == nil {
		x.unlessCaught(x.addressee, number, f)
	}
	for _, s := range x.all {
		if c, ok := s.(*conn); ok {
			x.unlessCaught(addressee{c, published}, number, f)
		}
	}
}

func (x *notice) unlessCaught(a addressee, number int64, f func(addressee)) {
	if a.by != published || a.conn.pushes.caught < number {
		f(a)
	}
}

// weight is how many bytes it has, by client.
func (x *notice) weight() int64 { return int64(len(x.message) * max(len(x.all), 1)) }

type addressee struct {
	conn *conn
	by   lane
}

// lane is how a notice gets to its client.
type lane uint8

// The lanes. What is of one has an order.
const (
	direct    lane = iota // at once, and again behind replies that may show what it is about
	served                // behind the reply of a command that was served
	published             // at once; also to who speaks RESP2
	lanes
)

// add takes a message for a client, who has not left and cannot at the moment. It returns
// the notice's number. answered says that a reply will follow.
func (n *notices) add(x notice, answered bool) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.queue = append(n.queue, x)
	n.bytes.Add(x.weight())
	if !answered {
		n.assist(x.conn.srv)
	}
	return n.last.Add(1)
}

// assist lets the goroutine send what there is. mu is held.
func (n *notices) assist(s *Server) {
	if !n.helping {
		n.helping = true
		s.done.Add(1)
		go n.help(s)
	}
}

// leaveTo lets the goroutine of a server that has clients send what there is, if there is something.
func (n *notices) leaveTo(s *Server) {
	if n.sent.Load() == n.last.Load() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.assist(s)
}

// help sends all there is, once it is durable. The server waits for it when it is closed.
func (n *notices) help(s *Server) {
	defer s.done.Done()
	for n.more() {
		last := n.last.Load()
		_ = n.eng.AwaitCommit(s.life, n.eng.Latest())
		n.eng.Contained("sending messages", func() { n.send(last) })()
	}
}

// more reports whether there is something to send; if not, the goroutine ends.
func (n *notices) more() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.helping = len(n.queue) > 0
	return n.helping
}

// send sees to it that the notices have left, as far as they were counted by last.
func (n *notices) send(last int64) {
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
			to.conn.cut()
		}
		clear(order)
		n.order = order
		n.sent.Add(int64(len(batch)))
		n.bytes.Add(-bytes)
		n.giveBack(batch)
	}()
	for rest := batch; len(rest) > 0; {
		x, many := &rest[0], 1
		if n.caught <= sent {
			many = sameSubscribers(rest)
		}
		x.joined(rest[:many])
		x.to(sent+int64(len(batch)-len(rest))+1, func(a addressee) {
			if n.stage(a, x) {
				order = append(order, a)
			}
		})
		rest = rest[many:]
	}
	for _, to := range order {
		to.conn.notify(to.conn.pushes.staged[to.by].text(), to.by)
		n.unstage(&to.conn.pushes.staged[to.by])
		delivered++
	}
}

// take takes the first notices.
func (n *notices) take(count int64) []notice {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wide.Store(false)
	all, at := n.queue, int(max(count, 0))
	if at == len(all) { // with the room behind them, or else each batch that is longer than the last would need new memory
		n.queue, n.spare = n.spare, nil
		return all
	}
	n.queue = all[at:]
	return all[:at:at]
}

// mostSpare is for how many notices memory is kept.
const mostSpare = 4 << 10

// giveBack keeps the memory of notices that have left for others.
func (n *notices) giveBack(batch []notice) {
	clear(batch)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.spare == nil && cap(batch) <= mostSpare {
		n.spare = batch[:0]
	}
}

// of takes the published messages for a client out of the queue, and adds them to b. sending is held.
func (n *notices) of(c *conn, b []byte) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	number := n.sent.Load()
	for i := range n.queue {
		number++
		x := &n.queue[i]
		x.to(number, func(a addressee) {
			if a.conn == c {
				b = append(b, x.text(a)...)
			}
		})
	}
	c.pushes.caught, n.caught = number, number
	return b
}

// sameSubscribers is how many notices at the beginning go to the same.
func sameSubscribers(batch []notice) int {
	first := batch[0].all
	for i := 1; i < len(batch); i++ {
		if next := batch[i].all; len(first) == 0 || len(next) != len(first) || &next[0] != &first[0] {
			return i
		}
	}
	return len(batch)
}

// joined makes one of notices that go to the same, of which it is the first.
func (x *notice) joined(all []notice) {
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
func (x *notice) text(to addressee) []byte {
	mark := byte('*')
	switch {
	case to.conn.pushes.accepted.Load():
		mark = '>'
	case to.by != published:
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
func (n *notices) stage(to addressee, x *notice) (first bool) {
	s, text := &to.conn.pushes.staged[to.by], x.text(to)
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

// mostBuffers is how many buffers are kept, of up to maxPending bytes each.
const mostBuffers = 128

// unstage forgets messages that have left, and keeps their memory for others.
func (n *notices) unstage(s *staged) {
	if s.all != nil && cap(s.all) <= maxPending && len(n.buffers) < mostBuffers {
		n.buffers = append(n.buffers, s.all[:0])
	}
	*s = staged{}
}
