package repl

import (
	"context"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// watching is what time does to a stream and its replicas. It is that of the system, as networks do not go by a
// store's clock.
type watching struct {
	ticker *time.Timer // nil until there was something to watch
	due    time.Time   // when it rings, zero if it does not
	pinged time.Time
	alone  time.Time     // since when a primary has no replicas, zero while it has some
	asked  int64         // the offset behind the last GETACK
	quiet  int           // how many have called Hush
	news   chan struct{} // closed when a replica has acknowledged something or left; nil if nobody waits
}

// lookEvery is how often replicas are looked after.
const lookEvery = 250 * time.Millisecond

// watch arms the timer for the next thing that is due. mu is held.
func (r *Relay) watch() {
	now := time.Now()
	switch {
	case len(r.replicas) > 0:
		r.alone = time.Time{}
		r.ringAt(now.Add(lookEvery))
	case !r.speaks():
		r.alone = time.Time{}
	case r.config.BacklogTTL > 0:
		if r.alone.IsZero() {
			r.alone = now
		}
		r.ringAt(r.alone.Add(r.config.BacklogTTL))
	}
}

func (r *Relay) ringAt(t time.Time) {
	switch {
	case r.closed, !r.due.IsZero() && r.due.Before(t):
	case r.ticker == nil:
		r.due, r.ticker = t, r.after(time.Until(t), r.tick)
	default:
		r.due = t
		r.ticker.Reset(time.Until(t))
	}
}

func (r *Relay) tick() {
	if r.forsaken() {
		_ = r.whole(context.Background(), func(tx *engine.Tx) error {
			if r.forsaken() {
				r.rest(tx)
			}
			return nil
		})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.due = time.Time{}
	r.dropWhere(errSilent, (*Replica).silent)
	r.dropWhere(errOutput, (*Replica).overSoftLimit)
	if r.pinged.IsZero() {
		r.pinged = time.Now()
	}
	if len(r.replicas) > 0 && r.quiet == 0 && time.Since(r.pinged) > r.config.PingPeriod-lookEvery/2 {
		r.pinged = time.Now()
		r.remark([]byte(ping))
	}
	r.trim()
	r.judge()
	r.announce()
	if !r.eng.Closed() {
		r.review()
		r.watch()
	}
}

// forsaken reports whether a primary has been without replicas for so long that its stream ends.
func (r *Relay) forsaken() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.speaks() && r.config.BacklogTTL > 0 && !r.alone.IsZero() && time.Since(r.alone) >= r.config.BacklogTTL
}

// silent reports whether the replica is to be taken for dead. One that holds others up in a transfer has half the
// time, so that they do not give up, too. mu is held.
func (p *Replica) silent() bool {
	patience := p.r.config.Timeout
	if p.state == Filling && p.from.users > 1 {
		patience /= 2
	}
	return !p.writing.IsZero() && time.Since(p.writing) > patience || p.state == Online && p.ID != "" && time.Since(p.heard) > patience
}

// waiting is how many bytes it has still to get. mu is held.
func (p *Replica) waiting() int64 {
	if !p.placed() {
		return 0
	}
	return p.r.log.end - p.sent
}

// overHardLimit does not count what the backlog has anyway. mu is held.
func (p *Replica) overHardLimit() bool {
	hard, _, _ := p.to.Limit()
	return hard > 0 && p.waiting() > max(hard, p.r.config.Backlog+blockBytes)
}

// overSoftLimit notes since when it is, too. mu is held.
func (p *Replica) overSoftLimit() bool {
	_, soft, within := p.to.Limit()
	if soft == 0 || p.waiting() <= soft {
		p.overSoft = time.Time{}
		return false
	}
	if p.overSoft.IsZero() {
		p.overSoft = time.Now()
	}
	return time.Since(p.overSoft) > within
}
