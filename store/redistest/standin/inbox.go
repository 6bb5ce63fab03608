package standin

import (
	"sync"

	"github.com/residedb/reside/internal/pubsub"
)

// An inbox forwards messages from the pub/sub broker, which must not block, to unbuffered channels. Each pending
// message has a goroutine, which waits for that of the previous message to preserve the order.
type inbox struct {
	plain   chan PubsubMessage
	matched chan PubsubPmessage

	mu      sync.Mutex
	last    chan struct{} // closed when the last message is received or dropped; nil before the first
	dropped chan struct{} // closed to drop the pending messages
	closed  bool
}

func (in *inbox) open() {
	in.plain = make(chan PubsubMessage)
	in.matched = make(chan PubsubPmessage)
	in.dropped = make(chan struct{})
}

func (in *inbox) Take(m *pubsub.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	before := in.last
	in.last = make(chan struct{})
	if m.Kind == pubsub.Pattern {
		go send(in.matched, PubsubPmessage{string(m.Pattern), string(m.Channel), string(m.Payload)}, before, in.dropped, in.last)
	} else {
		go send(in.plain, PubsubMessage{string(m.Channel), string(m.Payload)}, before, in.dropped, in.last)
	}
}

func send[M any](to chan<- M, m M, before, dropped <-chan struct{}, done chan<- struct{}) {
	defer close(done)
	if before != nil {
		<-before
	}
	select {
	case to <- m:
	case <-dropped:
	}
}

// wait blocks until all pending messages have been received or dropped, or stop is closed.
func (in *inbox) wait(stop <-chan struct{}) {
	in.mu.Lock()
	last := in.last
	in.mu.Unlock()
	if last == nil {
		return
	}
	select {
	case <-last:
	case <-stop:
	}
}

// drop discards the pending messages.
func (in *inbox) drop() {
	in.mu.Lock()
	defer in.mu.Unlock()
	close(in.dropped)
	in.dropped = make(chan struct{})
}

func (in *inbox) close() {
	in.mu.Lock()
	in.closed = true
	in.mu.Unlock()
	in.drop()
	in.wait(nil)
	close(in.plain)
	close(in.matched)
}
