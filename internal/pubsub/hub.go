// Package pubsub carries messages from those who publish to those who subscribe, whoever they are:
// goroutines of the program and clients of any server hear each other.
//
//	Publish ▸ subscribers of the channel ▸ Take
//	        ▸ subscribers of each pattern that fits it ▸ Take
//
// Nobody waits for a subscriber, who keeps what it takes as long as it likes, and bounds that. All
// subscribers take messages in the same order.
package pubsub

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/glob"
)

// Kind is what somebody subscribes to.
type Kind uint8

// The kinds. Shard channels are apart from channels, and patterns do not fit them.
const (
	Channel Kind = iota
	Pattern
	Shard
	Kinds // how many there are
)

// Message is what was published. Its bytes are the publisher's: who keeps them copies them.
type Message struct {
	Kind    Kind // Channel or Shard; Pattern for who subscribes to one
	Channel []byte
	Pattern []byte // of the subscription, for who subscribes to one
	Payload []byte

	// Subscribers are all that get it by this subscription's name. The list is never modified, and may be kept.
	Subscribers []Subscriber

	// Answered says that the publisher will get a reply from the server that all clients have, and
	// that messages leave before that.
	Answered bool
	// Posted says that a client's connection has taken it for those of all others.
	Posted bool
}

// Subscriber takes messages.
type Subscriber interface {
	// Take is called for one message of the hub at a time, while the publisher may have locks: it returns at
	// once, calls neither hub nor engine, and does not keep m.
	Take(m *Message)
}

// Hub knows who subscribes to what. The zero value is ready.
type Hub struct {
	count atomic.Int64 // subscriptions

	mu       sync.Mutex // a leaf, but for those of subscribers
	topics   [Kinds]map[string]*topic
	patterns []*topic // those of the kind, in the order in which they came; nil for those that have ended
	message  Message  // that is handed out
}

// topic is a name to which somebody subscribes.
type topic struct {
	kind Kind
	name []byte
	at   int // in Hub.patterns
	subs []*Subscription
	list []Subscriber // of subs, nil if it is to be made anew
}

// subscribers lists who subscribes.
func (t *topic) subscribers() []Subscriber {
	if t.list == nil {
		t.list = make([]Subscriber, len(t.subs))
		for i, s := range t.subs {
			t.list[i] = s.to
		}
	}
	return t.list
}

// Subscription is one subscriber's to one name.
type Subscription struct {
	hub   *Hub
	topic *topic
	to    Subscriber
	at    int // in of.subs
}

// Subscribe lets somebody take what is published from now on, until the subscription ends.
func (h *Hub) Subscribe(k Kind, name string, to Subscriber) *Subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[k][name]
	if t == nil {
		t = h.open(k, name)
	}
	s := &Subscription{h, t, to, len(t.subs)}
	t.subs, t.list = append(t.subs, s), nil
	h.count.Add(1)
	return s
}

func (h *Hub) open(k Kind, name string) *topic {
	t := &topic{kind: k, name: []byte(name)}
	if h.topics[k] == nil {
		h.topics[k] = map[string]*topic{}
	}
	h.topics[k][name] = t
	if k == Pattern {
		t.at, h.patterns = len(h.patterns), append(h.patterns, t)
	}
	return t
}

// End ends the subscription: nothing is taken any more when it returns. It is called once.
func (s *Subscription) End() {
	h, t := s.hub, s.topic
	h.mu.Lock()
	defer h.mu.Unlock()
	last := len(t.subs) - 1
	t.subs[s.at] = t.subs[last]
	t.subs[s.at].at = s.at
	t.subs[last] = nil
	t.subs, t.list = t.subs[:last], nil
	h.count.Add(-1)
	if last > 0 {
		return
	}
	delete(h.topics[t.kind], string(t.name))
	if t.kind == Pattern {
		h.dropPattern(t)
	}
}

// dropPattern leaves a gap in the list of patterns, and closes all gaps once they are half of it. Amortized O(1).
func (h *Hub) dropPattern(t *topic) {
	h.patterns[t.at] = nil
	if 2*len(h.topics[Pattern]) > len(h.patterns) {
		return
	}
	h.patterns = slices.DeleteFunc(h.patterns, func(x *topic) bool { return x == nil })
	for i, x := range h.patterns {
		x.at = i
	}
}

// Publish hands a message to all who subscribe to its channel, and returns how many
// subscriptions that were. O(subscriptions of the channel + patterns).
func (h *Hub) Publish(m Message) (n int64) {
	h.each(m, func(t *topic) {
		h.message.Subscribers, h.message.Posted = t.subscribers(), false
		for _, s := range h.message.Subscribers {
			s.Take(&h.message)
		}
		n += int64(len(t.subs))
	})
	return n
}

// CountReceivers is how many subscriptions Publish would find.
func (h *Hub) CountReceivers(m Message) (n int64) {
	h.each(m, func(t *topic) { n += int64(len(t.subs)) })
	return n
}

// each calls f for the message's channel and all patterns that fit, while h.message is what their
// subscribers get.
func (h *Hub) each(m Message, f func(*topic)) {
	if h.count.Load() == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	defer func() { h.message = Message{} }()
	if t := h.topics[m.Kind][string(m.Channel)]; t != nil {
		h.message = m
		f(t)
	}
	if m.Kind == Shard {
		return
	}
	for _, t := range h.patterns {
		if t != nil && glob.Match(t.name, m.Channel) {
			h.message = Message{Kind: Pattern, Channel: m.Channel, Pattern: t.name, Payload: m.Payload, Answered: m.Answered}
			f(t)
		}
	}
}

// HasSubscribers reports whether there is a subscription at all.
func (h *Hub) HasSubscribers() bool { return h.count.Load() != 0 }

// Len is to how many different names of a kind somebody subscribes.
func (h *Hub) Len(k Kind) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.topics[k])
}

// Names are those of a kind that fit a pattern, in no order, nil for all.
func (h *Hub) Names(k Kind, pattern []byte) [][]byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := [][]byte{}
	for _, t := range h.topics[k] {
		if pattern == nil || glob.Match(pattern, t.name) {
			list = append(list, t.name)
		}
	}
	return list
}

// Subscribers is how many subscribe to a name.
func (h *Hub) Subscribers(k Kind, name []byte) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.topics[k][string(name)]; t != nil {
		return int64(len(t.subs))
	}
	return 0
}
