// Package pubsub implements the publish/subscribe broker. Goroutines of the program and clients of any server share
// one Hub, so each can receive the other's messages.
//
//	Publish ▸ subscribers of the channel ▸ Take
//	        ▸ subscribers of each matching pattern ▸ Take
//
// A publisher never waits for a subscriber. Each subscriber buffers its own messages and limits that buffer. All
// subscribers receive messages in the same order.
package pubsub

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/glob"
)

// Kind is the kind of a subscription.
type Kind uint8

// Subscription kinds. Shard channels have their own namespace, and patterns do not match them.
const (
	Channel Kind = iota
	Pattern
	Shard
	Kinds // number of kinds
)

// Message is a published message. Its byte slices belong to the publisher, so a subscriber must copy them to retain
// them.
type Message struct {
	Kind    Kind // Channel or Shard; Pattern when delivered to a pattern subscription
	Channel []byte
	Pattern []byte // the matching pattern, if Kind is Pattern
	Payload []byte

	// Subscribers lists all subscribers of the channel or pattern that is being delivered to. The slice is
	// immutable and may be retained.
	Subscribers []Subscriber

	// Answered is true if the publisher is a client that awaits a reply. The server then flushes the message to its
	// subscribers before it sends that reply.
	Answered bool
	// Posted is set by the first client connection that takes the message, which queues it for all connections in
	// Subscribers.
	Posted bool
}

// Subscriber receives published messages.
type Subscriber interface {
	// Take delivers m. A hub delivers one message at a time, and the publisher may hold locks. Take must not block,
	// call the hub or the engine, or retain m.
	Take(m *Message)
}

// Hub is a pub/sub broker that tracks subscriptions and delivers messages. The zero value is ready to use.
type Hub struct {
	count atomic.Int64 // number of subscriptions

	mu       sync.Mutex // only subscribers' locks may be acquired while it is held
	topics   [Kinds]map[string]*topic
	patterns []*topic // pattern topics in creation order; nil where one was removed
	message  Message  // the message being delivered
}

// topic is a channel or pattern that has at least one subscription.
type topic struct {
	kind Kind
	name []byte
	at   int // index in Hub.patterns
	subs []*Subscription
	list []Subscriber // cached subscribers of subs; nil if it must be rebuilt
}

// subscribers returns the topic's subscribers as a cached, immutable slice.
func (t *topic) subscribers() []Subscriber {
	if t.list == nil {
		t.list = make([]Subscriber, len(t.subs))
		for i, s := range t.subs {
			t.list[i] = s.to
		}
	}
	return t.list
}

// Subscription connects one subscriber to one channel or pattern.
type Subscription struct {
	hub   *Hub
	topic *topic
	to    Subscriber
	at    int // index in topic.subs
}

// Subscribe adds a subscriber to the channel or pattern name. The subscriber receives every matching message until the
// subscription ends.
func (h *Hub) Subscribe(k Kind, name string, to Subscriber) *Subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[k][name]
	if t == nil {
		t = h.open(k, name)
	}
	s := &Subscription{h, t, to, len(t.subs)}
	t.subs = append(t.subs, s)
	t.list = nil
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
		t.at = len(h.patterns)
		h.patterns = append(h.patterns, t)
	}
	return t
}

// End cancels the subscription. No message is delivered for it after End returns. End must be called only once.
func (s *Subscription) End() {
	h := s.hub
	t := s.topic
	h.mu.Lock()
	defer h.mu.Unlock()
	last := len(t.subs) - 1
	t.subs[s.at] = t.subs[last]
	t.subs[s.at].at = s.at
	t.subs[last] = nil
	t.subs = t.subs[:last]
	t.list = nil
	h.count.Add(-1)
	if last > 0 {
		return
	}
	delete(h.topics[t.kind], string(t.name))
	if t.kind == Pattern {
		h.dropPattern(t)
	}
}

// dropPattern removes t from h.patterns by leaving a gap, and compacts the slice once half of it is gaps. Amortized
// O(1).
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

// Publish delivers m to the subscriptions of its channel and of all matching patterns, and returns their number.
// O(subscriptions of the channel + patterns).
func (h *Hub) Publish(m Message) (n int64) {
	h.each(m, func(t *topic) {
		h.message.Subscribers = t.subscribers()
		h.message.Posted = false
		for _, s := range h.message.Subscribers {
			s.Take(&h.message)
		}
		n += int64(len(t.subs))
	})
	return n
}

// CountReceivers returns the number of subscriptions that Publish would deliver m to.
func (h *Hub) CountReceivers(m Message) (n int64) {
	h.each(m, func(t *topic) { n += int64(len(t.subs)) })
	return n
}

// each calls f with every topic (subscribed channel or pattern) that matches m's channel. During each call, h.mu is
// held and h.message is the message for that topic's subscribers.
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

// HasSubscribers reports whether the hub has any subscription.
func (h *Hub) HasSubscribers() bool { return h.count.Load() != 0 }

// Len returns the number of distinct channels or patterns of kind k that have subscribers.
func (h *Hub) Len(k Kind) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.topics[k])
}

// Names returns the subscribed names of kind k that match the glob pattern, in no particular order. A nil pattern
// matches all names.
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

// Subscribers returns the number of subscriptions of kind k to name.
func (h *Hub) Subscribers(k Kind, name []byte) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.topics[k][string(name)]; t != nil {
		return int64(len(t.subs))
	}
	return 0
}
