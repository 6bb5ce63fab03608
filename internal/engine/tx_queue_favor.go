package engine

import "time"

// This file lets the commands in a queue go before its leases when a holder leaves.
//
// They are woken one at a time, like all waiters. That can be slow, because a woken goroutine may keep its processor
// from the next one. So the commands get only as much time as the holder has taken, and the leases then get some too.

// minFavor is the least time for which commands are favored, and for which leases are afterward.
const minFavor = time.Millisecond

// A favor is a period in which a queue serves its commands first.
type favor struct {
	current *place    // the command that has been woken; nil outside a period
	end     time.Time // of the current or the last period, in real time
}

// startFavor is called when a holder has left.
func (q *requestQueue) startFavor() {
	if q.short == 0 || q.favor.current != nil {
		return
	}
	now := time.Now()
	if now.Sub(q.favor.end) < minFavor {
		return
	}
	q.favor.end = now.Add(max(now.Sub(q.moved), minFavor))
	q.favorFrom(q.first)
}

// favorFrom wakes the first command from p on that need not wait for the keys of q. It ends the period if there is none,
// or if its time is up.
func (q *requestQueue) favorFrom(p *place) {
	now := time.Now()
	for ; p != nil && now.Before(q.favor.end); p = p.next {
		if !p.request.long && !p.isBlocked() {
			q.favor.current = p
			p.wake()
			return
		}
	}
	q.favor = favor{end: now}
}
