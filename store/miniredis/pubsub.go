package miniredis

import (
	"cmp"

	"github.com/residedb/reside/store/redistest/standin"
)

type (
	// A Subscriber receives pub/sub messages without a connection. Publishers do not wait for it: its messages are
	// queued without a limit.
	Subscriber = standin.Subscriber
	// A PubsubMessage is a message received through a channel subscription.
	PubsubMessage = standin.PubsubMessage
	// A PubsubPmessage is a message received through a pattern subscription.
	PubsubPmessage = standin.PubsubPmessage
)

// NewSubscriber returns a Subscriber with no subscriptions. The caller must close it.
func (m *Miniredis) NewSubscriber() *Subscriber { return m.backend.NewSubscriber() }

// Publish publishes message to channel and returns the number of subscriptions that received it.
func (m *Miniredis) Publish(channel, message string) int {
	return directOrZero(m.db(), func(t *tx) int { return t.do("PUBLISH", channel, message).int() })
}

// PubSubChannels returns the sorted channels that have subscribers and match pattern. An empty pattern matches all
// channels.
func (m *Miniredis) PubSubChannels(pattern string) []string {
	return directOrZero(m.db(), func(t *tx) []string { return t.do("PUBSUB", "CHANNELS", cmp.Or(pattern, "*")).texts() })
}

// PubSubNumSub returns the number of subscribers of each channel.
func (m *Miniredis) PubSubNumSub(channels ...string) map[string]int {
	return directOrZero(m.db(), func(t *tx) map[string]int {
		counts := map[string]int{}
		for _, c := range channels {
			counts[c] = t.do("PUBSUB", "NUMSUB", c).at(1).int()
		}
		return counts
	})
}

// PubSubNumPat returns the number of pattern subscriptions.
func (m *Miniredis) PubSubNumPat() int { return m.backend.PatternSubscriptions() }
