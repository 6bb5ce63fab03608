package miniredis

import (
	"cmp"

	"github.com/residedb/reside/store/redistest/standin"
)

type (
	// Subscriber hears messages without a connection. Who publishes goes on when they have been received.
	Subscriber = standin.Subscriber
	// PubsubMessage is a message for who subscribes to its channel.
	PubsubMessage = standin.PubsubMessage
	// PubsubPmessage is a message for who subscribes to a pattern.
	PubsubPmessage = standin.PubsubPmessage
)

// NewSubscriber makes one that subscribes to nothing yet. The caller closes it.
func (m *Miniredis) NewSubscriber() *Subscriber { return m.backend.NewSubscriber() }

// Publish sends a message, and returns how many subscriptions it has reached.
func (m *Miniredis) Publish(channel, message string) int {
	defer m.backend.AwaitSubscribers(nil)
	return directOrZero(m.db(), func(t *tx) int { return t.do("PUBLISH", channel, message).int() })
}

// PubSubChannels are the channels with subscribers that fit a pattern, all for "", sorted.
func (m *Miniredis) PubSubChannels(pattern string) []string {
	return directOrZero(m.db(), func(t *tx) []string { return t.do("PUBSUB", "CHANNELS", cmp.Or(pattern, "*")).texts() })
}

// PubSubNumSub counts the subscribers of each channel.
func (m *Miniredis) PubSubNumSub(channels ...string) map[string]int {
	return directOrZero(m.db(), func(t *tx) map[string]int {
		counts := map[string]int{}
		for _, c := range channels {
			counts[c] = t.do("PUBSUB", "NUMSUB", c).at(1).int()
		}
		return counts
	})
}

// PubSubNumPat counts the subscriptions to patterns.
func (m *Miniredis) PubSubNumPat() int { return m.backend.PatternSubscriptions() }
