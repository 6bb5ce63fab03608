package standin

import (
	"maps"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/pubsub"
)

// A PubsubMessage is a message received through a channel subscription.
type PubsubMessage struct {
	Channel string // the channel it was published to
	Message string // its payload
}

// A PubsubPmessage is a message received through a pattern subscription.
type PubsubPmessage struct {
	Pattern string // the pattern that matched
	Channel string // the channel it was published to
	Message string // its payload
}

// A Subscriber receives pub/sub messages without a connection. Publishers do not wait for it: its messages are
// queued without a limit.
type Subscriber struct {
	backend *Backend
	inbox   inbox

	mu    sync.Mutex
	names [pubsub.Kinds]map[string]*pubsub.Subscription // nil after Close
}

// NewSubscriber returns a Subscriber with no subscriptions.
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

// Messages returns the channel that delivers messages for subscriptions made with Subscribe.
func (s *Subscriber) Messages() <-chan PubsubMessage { return s.inbox.plain.out }

// Pmessages returns the channel that delivers messages for subscriptions made with Psubscribe.
func (s *Subscriber) Pmessages() <-chan PubsubPmessage { return s.inbox.matched.out }

// Subscribe subscribes to channel c and returns the total number of subscriptions.
func (s *Subscriber) Subscribe(c string) int { return s.set(pubsub.Channel, c, true) }

// Unsubscribe unsubscribes from channel c and returns the total number of subscriptions.
func (s *Subscriber) Unsubscribe(c string) int { return s.set(pubsub.Channel, c, false) }

// Psubscribe subscribes to the pattern pat and returns the total number of subscriptions.
func (s *Subscriber) Psubscribe(pat string) int { return s.set(pubsub.Pattern, pat, true) }

// Punsubscribe unsubscribes from the pattern pat and returns the total number of subscriptions.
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

// Count returns the number of channel and pattern subscriptions.
func (s *Subscriber) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.names[pubsub.Channel]) + len(s.names[pubsub.Pattern])
}

// Channels returns the subscribed channels, sorted.
func (s *Subscriber) Channels() []string { return s.sorted(pubsub.Channel) }

// Patterns returns the subscribed patterns, sorted.
func (s *Subscriber) Patterns() []string { return s.sorted(pubsub.Pattern) }

func (s *Subscriber) sorted(k pubsub.Kind) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.names[k]))
}

// Publish delivers msg to this subscriber only: once if it subscribes to channel c, and once for the first pattern
// that matches c. It returns the number of deliveries, from 0 to 2.
func (s *Subscriber) Publish(c, msg string) (n int) {
	m := pubsub.Message{Channel: []byte(c), Payload: []byte(msg)}
	if slices.Contains(s.Channels(), c) {
		s.inbox.Take(&m)
		n++
	}
	for _, p := range s.Patterns() {
		m.Kind = pubsub.Pattern
		m.Pattern = []byte(p)
		if glob.Match(m.Pattern, m.Channel) {
			s.inbox.Take(&m)
			n++
			break
		}
	}
	return n
}

// Close ends all subscriptions, and closes Messages and Pmessages after the messages that are still unread.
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
	plainLeft := s.inbox.plain.close()
	matchedLeft := s.inbox.matched.close()
	if plainLeft || matchedLeft {
		return // Server.Close must find s, in case the messages are never read
	}
	b := s.backend
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subscribers = slices.DeleteFunc(slices.Clone(b.subscribers), func(x *Subscriber) bool { return x == s })
}

// PatternSubscriptions returns the total number of pattern subscriptions of all clients and Subscribers.
func (b *Backend) PatternSubscriptions() (n int) {
	h := b.eng.Hub()
	for _, pattern := range h.Names(pubsub.Pattern, nil) {
		n += int(h.Subscribers(pubsub.Pattern, pattern))
	}
	return n
}
