package repl

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// timerState is what time does to a stream and its replicas. It is that of the system, as networks do not go by a
// store's clock.
type timerState struct {
	ticker       *time.Timer // nil until there was something to watch
	due          time.Time   // when it rings, zero if it does not
	pinged       time.Time
	aloneSince   time.Time     // since when a primary has no replicas, zero while it has some
	getAckOffset int64         // the offset behind the last GETACK
	quiesced     int           // how many have called Quiesce
	changed      chan struct{} // closed when a replica has acknowledged something or left; nil if nobody waits
}

// tickInterval is how often replicas are looked after.
const tickInterval = 250 * time.Millisecond

// scheduleTick arms the timer for the next thing that is due. mu is held.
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
		n.due, n.ticker = t, n.after(time.Until(t), n.tick)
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

// backlogExpired reports whether a primary has been without replicas for so long that its stream ends.
func (n *Node) backlogExpired() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ownsStream() && n.config.BacklogTTL > 0 && !n.aloneSince.IsZero() && time.Since(n.aloneSince) >= n.config.BacklogTTL
}

// timedOut reports whether the replica is to be taken for dead. One that holds others up in a transfer has half the
// time, so that they do not give up, too. mu is held.
func (p *Replica) timedOut() bool {
	timeout := p.node.config.Timeout
	if p.state == SendingSnapshot && p.from.users > 1 {
		timeout /= 2
	}
	return !p.writing.IsZero() && time.Since(p.writing) > timeout || p.state == Online && p.ID != "" && time.Since(p.lastSeen) > timeout
}

// pendingBytes is how many bytes it has still to get. mu is held.
func (p *Replica) pendingBytes() int64 {
	if !p.attached() {
		return 0
	}
	return p.node.log.end - p.sent
}

// overHardLimit does not count what the backlog has anyway. mu is held.
func (p *Replica) overHardLimit() bool {
	hard, _, _ := p.conn.Limit()
	return hard > 0 && p.pendingBytes() > max(hard, p.node.config.Backlog+blockBytes)
}

// overSoftLimit notes since when it is, too. mu is held.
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
