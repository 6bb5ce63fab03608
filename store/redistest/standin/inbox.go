package standin

import (
	"sync"

	"github.com/residedb/reside/internal/pubsub"
)

// An inbox forwards messages from the pub/sub broker, which must not block, to channels.
type inbox struct {
	plain   queue[PubsubMessage]
	matched queue[PubsubPmessage]
}

// queueBuffer is the number of unread messages that need no goroutine.
const queueBuffer = 256

func (in *inbox) open() {
	in.plain.out = make(chan PubsubMessage, queueBuffer)
	in.matched.out = make(chan PubsubPmessage, queueBuffer)
}

func (in *inbox) Take(m *pubsub.Message) {
	if m.Kind == pubsub.Pattern {
		in.matched.add(PubsubPmessage{string(m.Pattern), string(m.Channel), string(m.Payload)})
	} else {
		in.plain.add(PubsubMessage{string(m.Channel), string(m.Payload)})
	}
}

// A queue is a channel without a limit. While the channel is full, a goroutine forwards the further messages.
type queue[M any] struct {
	out chan M

	mu      sync.Mutex
	backlog []M
	stop    chan struct{} // ends the goroutine; nil while there is none
	closed  bool
}

func (q *queue[M]) add(m M) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}
	if q.stop == nil {
		select {
		case q.out <- m:
			return
		default:
			q.stop = make(chan struct{}, 1)
			go q.forward(q.stop)
		}
	}
	q.backlog = append(q.backlog, m)
}

func (q *queue[M]) forward(stop <-chan struct{}) {
	for m, ok := q.next(); ok; m, ok = q.next() {
		select {
		case q.out <- m:
		case <-stop:
		}
	}
}

// next removes the first message of the backlog. If there is none, the goroutine must end.
func (q *queue[M]) next() (m M, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.backlog) == 0 {
		q.stop = nil
		if q.closed {
			close(q.out)
		}
		return m, false
	}
	m = q.backlog[0]
	q.backlog = q.backlog[1:]
	return m, true
}

// dropBacklog discards the messages that do not fit into the channel, so that the goroutine ends.
func (q *queue[M]) dropBacklog() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.backlog = nil
	select {
	case q.stop <- struct{}{}:
	default:
	}
}

// close closes the channel after the last message. It reports whether a goroutine is still forwarding messages.
func (q *queue[M]) close() (forwarding bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	if q.stop != nil {
		return true
	}
	close(q.out)
	return false
}
