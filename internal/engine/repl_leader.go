package engine

import (
	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/pubsub"
)

// A Broker carries the messages of an engine that is part of a cluster node. Its methods may be called while stripes
// are held. They must not block, call the engine, or retain a message's bytes.
type Broker interface {
	// Hub returns the subscriptions of the node, which all of its engines share.
	Hub() *pubsub.Hub
	// Publish sends m to the subscribers on all nodes, and returns the number of those on this node.
	Publish(m pubsub.Message) int64
	// Notify sends the keyspace notification m to the subscribers on this node.
	Notify(m pubsub.Message)
}

// SetBroker makes the engine publish through b. It must be called before the engine is used.
func (e *Engine) SetBroker(b Broker) { e.broker = b }

// Lead turns an unused fork of a replica into the working engine of a shard's leader.
//
// A leader can be deposed without noticing, so even data that it has not changed may be stale. Lead therefore gives
// every stripe a nonzero position, which makes every call wait for [Journal.AwaitCommit].
//
// If reason is not nil, the engine rejects writes with it, and neither expires nor evicts keys.
func (e *Engine) Lead(to Journal, b Broker, log *asynclog.Log, reason error) {
	tx := e.beginAll(false)
	defer tx.End()
	e.broker = b
	e.log = log

	// The floor must be set first, because setPosition and Attach copy it to the stripes.
	e.journal.floor = LeadPosition
	e.leadErr = reason
	tx.setPosition(LeadPosition)
	tx.Attach(e.guardLevel(to))

	// Without Promote the fork remains a replica, which rejects writes and deletes no keys by itself.
	if reason == nil {
		tx.Promote()
	}
}

// LeadPosition is the position of an engine after [Engine.Lead].
const LeadPosition = 1

// InheritConfig gives e the configuration of parent, with an equal share of its MaxMemory and MaxHistory among the
// given number of engines.
func (e *Engine) InheritConfig(parent *Engine, shares int) {
	e.Configure(func(c *Config) {
		// The TinyLFU state is guarded by the stripes of its engine, so it must not be shared with the parent.
		own := c.frequencies
		*c = *parent.Config()
		c.frequencies = own
		c.ScriptMemory = parent.ScriptMemory()
		c.MaxHistory /= int64(shares)
		if c.MaxMemory > 0 {
			c.MaxMemory = max(c.MaxMemory/int64(shares), 1)
		}
	})
}
