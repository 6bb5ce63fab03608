package types

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/engine"
)

// This file lets the idle consumers of a group share the search for abandoned messages. One timer wakes one consumer at
// a time, so their number does not affect the cost of waiting. A consumer that finds a message wakes the next one.

// An idleKey identifies the consumers that would find the same messages.
type idleKey struct {
	engine     *engine.Engine
	db         int
	key, group string
	retryAfter time.Duration
	tries      int64
}

// An idleQueue has the consumers of this process that wait for a message of one group.
type idleQueue struct {
	key     idleKey
	waiters list.List // of context.CancelFunc
	timer   clocks.Timer
}

var idleQueues struct {
	sync.Mutex // also guards the fields of each queue
	byKey      map[idleKey]*idleQueue
}

func (g *rawGroup) idleKey() idleKey {
	t := g.stream.tgt
	return idleKey{t.Engine, t.DB, g.stream.name(), g.name, g.retryAfter, g.tries}
}

// joinIdleQueue arranges for wake to be called when it is the caller's turn to search. If no other consumer waits, that
// is after delay. The caller must call leave when it stops waiting.
func joinIdleQueue(key idleKey, delay time.Duration, wake context.CancelFunc) (leave func()) {
	idleQueues.Lock()
	defer idleQueues.Unlock()
	q := idleQueues.byKey[key]
	if q == nil {
		q = &idleQueue{key: key}
		q.startTimer(delay)
		if idleQueues.byKey == nil {
			idleQueues.byKey = map[idleKey]*idleQueue{}
		}
		idleQueues.byKey[key] = q
	}

	place := q.waiters.PushBack(wake)
	return func() {
		idleQueues.Lock()
		defer idleQueues.Unlock()
		q.remove(place)
	}
}

// wakeIdleConsumer makes one waiting consumer search, if there is one.
func wakeIdleConsumer(key idleKey) {
	idleQueues.Lock()
	defer idleQueues.Unlock()
	if q := idleQueues.byKey[key]; q != nil {
		q.wakeFirst()
	}
}

func (q *idleQueue) startTimer(delay time.Duration) {
	e := q.key.engine
	q.timer = e.Clock().AfterFunc(delay, e.Contained("waking a consumer", func() {
		idleQueues.Lock()
		defer idleQueues.Unlock()
		q.wakeFirst()
		if q.waiters.Len() > 0 {
			q.startTimer(q.key.retryAfter)
		}
	}))
}

func (q *idleQueue) wakeFirst() {
	if first := q.waiters.Front(); first != nil {
		first.Value.(context.CancelFunc)()
		q.remove(first)
	}
}

// remove removes a waiter unless it has been woken, and ends the queue with its last one.
func (q *idleQueue) remove(place *list.Element) {
	q.waiters.Remove(place)
	if q.waiters.Len() == 0 && idleQueues.byKey[q.key] == q {
		q.timer.Stop()
		delete(idleQueues.byKey, q.key)
	}
}
