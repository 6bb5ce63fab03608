package standin

import (
	"maps"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/pubsub"
)

// PubsubMessage is a message for who subscribes to its channel.
type PubsubMessage struct {
	Channel string // where it was published
	Message string // its payload
}

// PubsubPmessage is a message for who subscribes to a pattern.
type PubsubPmessage struct {
	Pattern string // of the subscription
	Channel string // where it was published
	Message string // its payload
}

// Subscriber hears messages without a connection. Who publishes goes on when they have been received.
type Subscriber struct {
	backend *Backend
	inbox   inbox

	mu    sync.Mutex
	names [pubsub.Kinds]map[string]*pubsub.Subscription // nil once it is closed
}

// NewSubscriber makes one that subscribes to nothing yet.
func (b *Backend) NewSubscriber() *Subscriber {
	s := &Subscriber{backend: b, names: [pubsub.Kinds]map[string]*pubsub.Subscription{pubsub.Channel: {}, pubsub.Pattern: {}}}
	s.inbox.open()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subscribers = append(slices.Clip(b.subscribers), s)
	return s
}

func (b *Backend) allSubscribers() []*Subscriber {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.subscribers
}

// AwaitSubscribers returns when each Subscriber has received what was published, or stop is closed.
func (b *Backend) AwaitSubscribers(stop <-chan struct{}) {
	for _, s := range b.allSubscribers() {
		s.inbox.wait(stop)
	}
}

// Messages has what comes by Subscribe.
func (s *Subscriber) Messages() <-chan PubsubMessage { return s.inbox.plain }

// Pmessages has what comes by Psubscribe.
func (s *Subscriber) Pmessages() <-chan PubsubPmessage { return s.inbox.matched }

// Subscribe adds a channel, and returns Count.
func (s *Subscriber) Subscribe(c string) int { return s.set(pubsub.Channel, c, true) }

// Unsubscribe removes a channel, and returns Count.
func (s *Subscriber) Unsubscribe(c string) int { return s.set(pubsub.Channel, c, false) }

// Psubscribe adds a pattern, and returns Count.
func (s *Subscriber) Psubscribe(pat string) int { return s.set(pubsub.Pattern, pat, true) }

// Punsubscribe removes a pattern, and returns Count.
func (s *Subscriber) Punsubscribe(pat string) int { return s.set(pubsub.Pattern, pat, false) }

func (s *Subscriber) set(k pubsub.Kind, name string, on bool) int {
	s.mu.Lock()
	switch have := s.names[k][name]; {
	case on && have == nil && s.names[k] != nil:
		s.names[k][name] = s.backend.eng.Hub().Subscribe(k, name, &s.inbox)
	case !on && have != nil:
		have.End()
		delete(s.names[k], name)
	}
	s.mu.Unlock()
	return s.Count()
}

// Count is how many channels and patterns it has.
func (s *Subscriber) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names[pubsub.Channel]) + len(s.names[pubsub.Pattern])
}

// Channels are its channels, sorted.
func (s *Subscriber) Channels() []string { return s.sorted(pubsub.Channel) }

// Patterns are its patterns, sorted.
func (s *Subscriber) Patterns() []string { return s.sorted(pubsub.Pattern) }

func (s *Subscriber) sorted(k pubsub.Kind) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.names[k]))
}

// Publish sends a message to this subscriber alone, by the channel and by one pattern, and returns by how many of the two.
func (s *Subscriber) Publish(c, msg string) (n int) {
	m := pubsub.Message{Channel: []byte(c), Payload: []byte(msg)}
	if slices.Contains(s.Channels(), c) {
		s.inbox.Take(&m)
		n++
	}
	for _, p := range s.Patterns() {
		if m.Kind, m.Pattern = pubsub.Pattern, []byte(p); glob.Match(m.Pattern, m.Channel) {
			s.inbox.Take(&m)
			n++
			break
		}
	}
	s.inbox.wait(nil)
	return n
}

// Close ends all subscriptions, and closes Messages and Pmessages.
func (s *Subscriber) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names[pubsub.Channel] == nil {
		return
	}
	for _, kind := range s.names {
		for _, sub := range kind {
			sub.End()
		}
	}
	clear(s.names[:])
	s.inbox.close()
	b := s.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subscribers = slices.DeleteFunc(slices.Clone(b.subscribers), func(x *Subscriber) bool { return x == s })
}

// PatternSubscriptions counts those of clients and of each Subscriber.
func (b *Backend) PatternSubscriptions() (n int) {
	h := b.eng.Hub()
	for _, pattern := range h.Names(pubsub.Pattern, nil) {
		n += int(h.Subscribers(pubsub.Pattern, pattern))
	}
	return n
}
