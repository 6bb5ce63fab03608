package node

import (
	"bytes"
	"sync"

	"github.com/residedb/reside/internal/pubsub"
	"github.com/residedb/reside/store/cluster/internal/protocol"
	"github.com/residedb/reside/store/cluster/internal/transport"
)

// A broker sends published messages to all nodes, at most once. Each node numbers its messages, so that receivers
// detect a loss. It implements engine.Broker.
type broker struct {
	node *Node
	hub  pubsub.Hub
	sent uint64 // the value of seq at the last broadcast; belongs to the loop

	mu     sync.Mutex
	seq    uint64
	queue  []numberedMessage
	queued int // bytes in queue
}

type numberedMessage struct {
	pubsub.Message
	seq uint64
}

func (b *broker) Hub() *pubsub.Hub { return &b.hub }

func (b *broker) Notify(m pubsub.Message) { b.hub.Publish(m) }

func (b *broker) Publish(m pubsub.Message) int64 {
	const messageOverhead = 128
	own := pubsub.Message{Kind: m.Kind, Channel: bytes.Clone(m.Channel), Payload: bytes.Clone(m.Payload)}

	// A message that does not fit still takes a number, so that the peers detect its loss.
	b.mu.Lock()
	b.seq++
	if b.queued < maxBacklog {
		b.queue = append(b.queue, numberedMessage{own, b.seq})
		b.queued += messageOverhead + len(m.Channel) + len(m.Payload)
	}
	b.mu.Unlock()

	b.node.signal()
	return b.hub.Publish(m)
}

// reportGap notifies the subscribers on all nodes that messages may have been lost, by skipping a sequence number.
func (b *broker) reportGap() {
	b.mu.Lock()
	b.seq++
	b.mu.Unlock()
	b.node.cfg.OnGap()
}

// broadcast sends the queued messages to the other members.
func (b *broker) broadcast() {
	// The queue and its last number are taken together. If sent covered a message that is still queued, sendSeq would
	// make the peers report a gap and then drop that message as a duplicate.
	b.mu.Lock()
	queue := b.queue
	b.queue = nil
	b.queued = 0
	b.sent = b.seq
	b.mu.Unlock()

	for _, m := range queue {
		for _, p := range b.node.peers.list {
			if b.node.inCluster(p) && p.report.State != protocol.Closed {
				b.node.send(p, transport.Messages, &protocol.Message{
					Kind:      protocol.KindPublish,
					Seq:       m.seq,
					Published: m.Message,
				})
			}
		}
	}
}

// sendSeq sends p the number of the last broadcast message.
func (b *broker) sendSeq(p *peer) {
	// Without this, a peer would notice the loss of the last message only when another one is published.
	if b.sent > 0 {
		b.node.send(p, transport.Messages, &protocol.Message{Kind: protocol.KindPublished, Seq: b.sent})
	}
}

func (b *broker) receive(from *peer, m *protocol.Message) {
	// A message with an old number is a duplicate, or has been overtaken and already reported as lost.
	if m.Seq <= from.published {
		return
	}
	if m.Kind == protocol.KindPublished || m.Seq != from.published+1 {
		b.node.cfg.OnGap()
	}

	from.published = m.Seq
	if m.Kind == protocol.KindPublish {
		b.hub.Publish(m.Published)
	}
}

// checkLast reports a gap unless all messages of a peer that has closed have arrived.
func (b *broker) checkLast(p *peer) {
	if r := p.report; b.node.inCluster(p) && r.State == protocol.Closed && p.published < r.Published {
		p.published = r.Published
		b.node.cfg.OnGap()
	}
}
