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
	aloneSince   time.Time     // start of the BacklogTTL; zero while the primary has a replica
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
	// One timer serves all deadlines, so it must never be postponed. tick schedules the later ones again.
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
	// The first check avoids locking the whole store at every tick. The second is needed because a replica may have
	// joined while the store was being locked.
	if n.backlogExpired() {
		// A replica that joins needs the ticks, so a slow transaction must not stop them. The next tick tries again.
		ctx, cancel := context.WithTimeout(context.Background(), tickInterval)
		defer cancel()
		_ = n.runExclusive(ctx, func(tx *engine.Tx) error {
			if n.backlogExpired() {
				n.stopStream(tx)
			}
			return nil
		})
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	// due is cleared first, or wakeAt would take this tick for a pending one and set no timer.
	n.due = time.Time{}
	n.dropWhere(errTimeout, (*Replica).timedOut)
	n.dropWhere(errOutput, (*Replica).overSoftLimit)

	if n.pinged.IsZero() {
		n.pinged = time.Now()
	}
	pingDue := time.Since(n.pinged) > n.config.PingPeriod-tickInterval/2
	if len(n.replicas) > 0 && n.quiesced == 0 && pingDue {
		n.pinged = time.Now()
		n.addControl([]byte(ping))
	}

	// No event reports that a sender has advanced or that an acknowledgement has become too old. The backlog,
	// MinReplicas and Drain depend on the tick for that.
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
	if !n.ownsStream() || n.config.BacklogTTL <= 0 || n.aloneSince.IsZero() {
		return false
	}
	return time.Since(n.aloneSince) >= n.config.BacklogTTL
}

// timedOut reports whether the replica has been unresponsive for longer than repl-timeout. While the replica shares
// an RDB transfer with others, a stall would hold them all up. The limit is then halved, so that the stalled
// replica is dropped before the others time out. Node.mu must be held.
func (p *Replica) timedOut() bool {
	timeout := p.node.config.Timeout
	if p.state == SendingSnapshot && p.from.users > 1 {
		timeout /= 2
	}
	if !p.writing.IsZero() && time.Since(p.writing) > timeout {
		return true
	}

	// Silence counts only if acknowledgements are expected, and a replica that used SYNC sends none.
	return p.state == Online && p.ID != "" && time.Since(p.lastSeen) > timeout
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
