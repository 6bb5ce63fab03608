package lock

import (
	"context"
	"crypto/rand"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge/scriptrun"
)

// A lock's queue in the store is a sorted set with one entry for each process that waits. The score is the time at
// which the process's first waiter arrived, by the store's clock. A waiter takes the lock only if its entry is the
// first.
//
// Waiters send no heartbeats. A waiter that finds the lock free but another entry first records the time in the turn
// key, and each request by the first entry deletes that key. If it becomes older than the first entry's grace period,
// that entry is removed. A process that was only slow then adds its entry again, with its original time.
//
// Mutual exclusion depends only on the lock's key. Losing the queue, or ignoring it as Try does, affects only
// the order.

// The grace period covers a lost notification, after which the waiter polls, and a slow request.
const (
	minGrace = 500 * time.Millisecond
	maxGrace = 5 * time.Second
)

// newEntry returns a unique name for an entry in a queue. It begins with the grace period in milliseconds.
func newEntry(poll time.Duration) string {
	grace := minGrace + 2*min(poll, (maxGrace-minGrace)/2)
	return strconv.FormatInt(grace.Milliseconds(), 10) + ":" + rand.Text()
}

// acquireInTurn makes one attempt for w, the first waiter of q. Its results are those of acquire.
func (l *Lock) acquireInTurn(ctx context.Context, q *queue, w *waiter) (*Lease, time.Duration, error) {
	next := q.second()
	now := l.eng.Clock().Now()
	nextAge := int64(-1)
	age := func(w *waiter) int64 { return max(now.Sub(w.arrived).Microseconds(), 0) }
	if next != nil {
		nextAge = age(next)
	}
	lease, delay, err := l.acquire(ctx, func(value string) (int64, error) {
		return l.run(ctx, turnScript, value, []string{l.queue, l.turn(), l.waiting},
			q.entry, !w.tried, age(w), nextAge, l.poll.Milliseconds(), l.channel())
	})
	q.enrolled = lease == nil || next != nil
	return lease, delay, err
}

// withdrawWait is the longest time for which withdraw delays its caller.
const withdrawWait = 100 * time.Millisecond

// withdraw removes an entry from the lock's queue, even if ctx is done. It waits briefly for the result, because the
// process may be about to exit.
func (l *Lock) withdraw(ctx context.Context, entry string) {
	ctx = context.WithoutCancel(ctx)
	wait, done := context.WithTimeout(ctx, withdrawWait)
	go l.eng.Contained("lock withdrawal", func() {
		defer done()
		_, err := scriptrun.Run[int64](ctx, l.store, withdrawScript, []string{l.key, l.queue, l.turn()}, entry, l.channel())
		l.log("lock: cannot leave the queue of waiters", err)
	})()
	<-wait.Done()
}
