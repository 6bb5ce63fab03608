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
// Mutual exclusion depends only on the lock's key. Losing the queue, or ignoring it as Try and earlier versions do,
// affects only the order.

// turnScript takes the lock if it is the caller's turn, and otherwise adds the caller to the queue.
//
// KEYS[3] to KEYS[5] are the queue, the turn and the waiting flag. ARGV[3] to ARGV[8] are the caller's entry, whether
// this is the waiter's first attempt, the microseconds for which it and the next waiter of its process have waited (or
// -1), the poll interval in milliseconds, and the channel. Keys are rewritten only when they are about to expire, so
// most polls write nothing.
var turnScript = newAcquireScript(8, `
local queue, turn, flag = KEYS[3], KEYS[4], KEYS[5]
local entry, isNew, age, nextAge = ARGV[3], ARGV[4] == '1', tonumber(ARGV[5]), tonumber(ARGV[6])
local poll = math.max(tonumber(ARGV[7]), 250)
local clock = redis.call('TIME')
local now = clock[1] * 1000000 + clock[2]
local function first()
	return redis.call('ZRANGE', queue, 0, 0)[1]
end

local wasFirst, score = first(), tonumber(redis.call('ZSCORE', queue, entry))
if isNew or not score then
	local least = score or 0
	if isNew and not score then -- the end of the queue, even if the clock stands still or has gone back
		least = (tonumber(redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES')[2]) or 0) + 1
	end
	score = math.max(now - age, least)
	redis.call('ZADD', queue, score, entry)
end
if redis.call('PTTL', queue) < 3 * poll then
	redis.call('PEXPIRE', queue, 20 * poll)
end

local head, delay = first(), 0
local since = head == wasFirst and head ~= entry and tonumber(redis.call('GET', turn))
if since and since <= now then
	delay = tonumber(string.match(head, '^%d+')) - math.floor((now - since) / 1000)
	if delay <= 0 then
		redis.call('ZREM', queue, head)
		head = first()
	end
end
if delay <= 0 then
	delay = 0
	redis.call('DEL', turn)
end

if head ~= entry or not `+setLock+` then
	if head ~= entry and delay == 0 and redis.call('EXISTS', KEYS[1]) == 0 then
		delay = tonumber(string.match(head, '^%d+'))
		redis.call('SET', turn, now, 'PX', delay + 20 * poll)
		if head ~= wasFirst then
			redis.pcall('PUBLISH', ARGV[8], KEYS[1])
		end
	end
	if redis.call('PTTL', flag) < 3 * poll then
		redis.call('SET', flag, '1', 'PX', 20 * poll)
	end
	return -delay
end
if nextAge < 0 then
	redis.call('ZREM', queue, entry)
else
	redis.call('ZADD', queue, math.max(now - nextAge, score + 1), entry)
end`)

// withdrawScript removes the entry ARGV[1] from the queue KEYS[2]. If it was that entry's turn, it deletes the turn
// KEYS[3], and announces on the channel ARGV[2] that the lock KEYS[1] is free.
var withdrawScript = scriptrun.New(`
local wasFirst = redis.call('ZRANGE', KEYS[2], 0, 0)[1] == ARGV[1]
redis.call('ZREM', KEYS[2], ARGV[1])
if wasFirst then
	redis.call('DEL', KEYS[3])
	if redis.call('EXISTS', KEYS[1]) == 0 and redis.call('EXISTS', KEYS[2]) == 1 then
		redis.pcall('PUBLISH', ARGV[2], KEYS[1])
	end
end
return 0`)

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
