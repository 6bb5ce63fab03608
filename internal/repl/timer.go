package repl

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// timerState holds the state of the node's periodic work. It uses the system clock instead of the store's, because
// network timeouts are in real time.
type timerState struct {
	ticker       *time.Timer // nil until first needed
	due          time.Time   // when the timer fires; zero if it is stopped
	pinged       time.Time
	aloneSince   time.Time     // when a primary lost its last replica; zero while it has one
	getAckOffset int64         // offset after the last GETACK
	quiesced     int           // number of active Quiesce calls
	changed      chan struct{} // closed when a replica acknowledges or leaves; nil if there are no waiters
}

// tickInterval is how often the timeouts and output limits of replicas are checked.
const tickInterval = 250 * time.Millisecond

// scheduleTick sets the timer for the next check of the replicas or, if there are none, for the expiration of the
// backlog. n.mu must be held.
func (n *Node) scheduleTick() {
	now := time.Now()
	switch {
	case len(n.replicas) > 0:
		n.aloneSince = time.Time{}
		n.wakeAt(now.Add(tickInterval))
	case !n.ownsStream():
		n.aloneSince = time.Time{}
	case n.config.BacklogTTL > 0:
		if n.aloneSince.IsZero() {
			n.aloneSince = now
		}
		n.wakeAt(n.aloneSince.Add(n.config.BacklogTTL))
	}
}

func (n *Node) wakeAt(t time.Time) {
	switch {
	case n.closed, !n.due.IsZero() && n.due.Before(t):
	case n.ticker == nil:
		n.due = t
		n.ticker = n.after(time.Until(t), n.tick)
	default:
		n.due = t
		n.ticker.Reset(time.Until(t))
	}
}

func (n *Node) tick() {
	if n.backlogExpired() {
		_ = n.runExclusive(context.Background(), func(tx *engine.Tx) error {
			if n.backlogExpired() {
				n.stopStream(tx)
			}
			return nil
		})
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.due = time.Time{}
	n.dropWhere(errTimeout, (*Replica).timedOut)
	n.dropWhere(errOutput, (*Replica).overSoftLimit)
	if n.pinged.IsZero() {
		n.pinged = time.Now()
	}
	if len(n.replicas) > 0 && n.quiesced == 0 && time.Since(n.pinged) > n.config.PingPeriod-tickInterval/2 {
		n.pinged = time.Now()
		n.addControl([]byte(ping))
	}
	n.trim()
	n.updateAccess()
	n.broadcast()
	if !n.eng.Closed() {
		n.expireRefusals()
		n.scheduleTick()
	}
}

// backlogExpired reports whether a primary has had no replicas for BacklogTTL, so that its stream should stop.
func (n *Node) backlogExpired() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ownsStream() && n.config.BacklogTTL > 0 && !n.aloneSince.IsZero() && time.Since(n.aloneSince) >= n.config.BacklogTTL
}

// timedOut reports whether the replica has been unresponsive for longer than repl-timeout. While the replica shares
// an RDB transfer with others, a stall would hold them all up. The limit is then halved, so that the stalled
// replica is dropped before the others time out. Node.mu must be held.
func (p *Replica) timedOut() bool {
	timeout := p.node.config.Timeout
	if p.state == SendingSnapshot && p.from.users > 1 {
		timeout /= 2
	}
	return !p.writing.IsZero() && time.Since(p.writing) > timeout || p.state == Online && p.ID != "" && time.Since(p.lastSeen) > timeout
}

// pendingBytes returns the number of stream bytes not yet sent to the replica. Node.mu must be held.
func (p *Replica) pendingBytes() int64 {
	if !p.attached() {
		return 0
	}
	return p.node.log.end - p.sent
}

// overHardLimit reports whether the replica's pending output exceeds its hard output buffer limit. Output that fits
// in the backlog never does. Node.mu must be held.
func (p *Replica) overHardLimit() bool {
	hard, _, _ := p.conn.Limit()
	return hard > 0 && p.pendingBytes() > max(hard, p.node.config.Backlog+blockBytes)
}

// overSoftLimit reports whether the replica's pending output has exceeded its soft output buffer limit for too
// long. It records when the limit was first exceeded. Node.mu must be held.
func (p *Replica) overSoftLimit() bool {
	_, soft, within := p.conn.Limit()
	if soft == 0 || p.pendingBytes() <= soft {
		p.overSoft = time.Time{}
		return false
	}
	if p.overSoft.IsZero() {
		p.overSoft = time.Now()
	}
	return time.Since(p.overSoft) > within
}
