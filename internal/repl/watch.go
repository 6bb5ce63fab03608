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
func (r *Node) scheduleTick() {
	now := time.Now()
	switch {
	case len(r.replicas) > 0:
		r.aloneSince = time.Time{}
		r.wakeAt(now.Add(tickInterval))
	case !r.ownsStream():
		r.aloneSince = time.Time{}
	case r.config.BacklogTTL > 0:
		if r.aloneSince.IsZero() {
			r.aloneSince = now
		}
		r.wakeAt(r.aloneSince.Add(r.config.BacklogTTL))
	}
}

func (r *Node) wakeAt(t time.Time) {
	switch {
	case r.closed, !r.due.IsZero() && r.due.Before(t):
	case r.ticker == nil:
		r.due, r.ticker = t, r.after(time.Until(t), r.tick)
	default:
		r.due = t
		r.ticker.Reset(time.Until(t))
	}
}

func (r *Node) tick() {
	if r.backlogExpired() {
		_ = r.runExclusive(context.Background(), func(tx *engine.Tx) error {
			if r.backlogExpired() {
				r.stopStream(tx)
			}
			return nil
		})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.due = time.Time{}
	r.dropWhere(errTimeout, (*Replica).timedOut)
	r.dropWhere(errOutput, (*Replica).overSoftLimit)
	if r.pinged.IsZero() {
		r.pinged = time.Now()
	}
	if len(r.replicas) > 0 && r.quiesced == 0 && time.Since(r.pinged) > r.config.PingPeriod-tickInterval/2 {
		r.pinged = time.Now()
		r.addControl([]byte(ping))
	}
	r.trim()
	r.updateAccess()
	r.broadcast()
	if !r.eng.Closed() {
		r.expireRefusals()
		r.scheduleTick()
	}
}

// backlogExpired reports whether a primary has been without replicas for so long that its stream ends.
func (r *Node) backlogExpired() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ownsStream() && r.config.BacklogTTL > 0 && !r.aloneSince.IsZero() && time.Since(r.aloneSince) >= r.config.BacklogTTL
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
