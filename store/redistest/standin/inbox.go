package standin

import (
	"sync"

	"github.com/residedb/reside/internal/pubsub"
)

// inbox takes messages from the hub, where nobody may wait, to channels without a buffer. Each message on its way
// has a goroutine, which waits for that of the one before.
type inbox struct {
	plain   chan PubsubMessage
	matched chan PubsubPmessage

	mu   sync.Mutex
	last chan struct{} // closed when the last message is received or dropped; nil before the first
	lost chan struct{} // closed to drop those on their way
	shut bool
}

func (in *inbox) open() {
	in.plain, in.matched, in.lost = make(chan PubsubMessage), make(chan PubsubPmessage), make(chan struct{})
}

func (in *inbox) Take(m *pubsub.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.shut {
		return
	}
	before := in.last
	in.last = make(chan struct{})
	if m.Kind == pubsub.Pattern {
		go send(in.matched, PubsubPmessage{string(m.Pattern), string(m.Channel), string(m.Payload)}, before, in.lost, in.last)
	} else {
		go send(in.plain, PubsubMessage{string(m.Channel), string(m.Payload)}, before, in.lost, in.last)
	}
}

func send[M any](to chan<- M, m M, before, lost <-chan struct{}, done chan<- struct{}) {
	defer close(done)
	if before != nil {
		<-before
	}
	select {
	case to <- m:
	case <-lost:
	}
}

// wait returns when the messages so far are received or dropped, or stop is closed.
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

// drop forgets the messages that are on their way.
func (in *inbox) drop() {
	in.mu.Lock()
	defer in.mu.Unlock()
	close(in.lost)
	in.lost = make(chan struct{})
}

func (in *inbox) close() {
	in.mu.Lock()
	in.shut = true
	in.mu.Unlock()
	in.drop()
	in.wait(nil)
	close(in.plain)
	close(in.matched)
}
