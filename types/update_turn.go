package types

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/engine"
)

// This file lets calls of Update in one process take turns. Without them, the call that has just written starts its
// next run first and wins again, and a slow function always loses to a fast one.
//
// A value has a queue from its first conflict until no call is left in the queue. During that time new calls join it
// too. A turn is only a hint, because each write still compares the stored bytes.

// maxTurn is the time after which a turn passes on although its call is still running. That call's function may be
// waiting for a call in the queue.
const maxTurn = time.Second

// A turnKey identifies a string, or a field of a hash.
type turnKey struct {
	engine     *engine.Engine
	db         int
	key, field string
}

// A turnQueue orders the calls on one value.
type turnQueue struct {
	key   turnKey
	turn  chan struct{} // full during a turn; a channel serves blocked senders in order of arrival
	calls int           // guarded by turnQueues.mu
}

var turnQueues struct {
	mu    sync.Mutex
	byKey map[turnKey]*turnQueue
	count atomic.Int32 // len(byKey), so that calls need no lock while there are no conflicts
}

// joinQueue adds a call to the queue for key. If there is no queue, it returns nil unless create is set.
func joinQueue(key turnKey, create bool) *turnQueue {
	if !create && turnQueues.count.Load() == 0 {
		return nil
	}
	turnQueues.mu.Lock()
	defer turnQueues.mu.Unlock()
	if q := turnQueues.byKey[key]; q != nil {
		q.calls++
		return q
	}
	if !create {
		return nil
	}

	key.field = strings.Clone(key.field) // the queue can outlive the caller's buffer
	q := &turnQueue{key: key, turn: make(chan struct{}, 1), calls: 1}
	if turnQueues.byKey == nil {
		turnQueues.byKey = map[turnKey]*turnQueue{}
	}
	turnQueues.byKey[key] = q
	turnQueues.count.Add(1)
	return q
}

func (q *turnQueue) leave() {
	turnQueues.mu.Lock()
	defer turnQueues.mu.Unlock()
	q.calls--
	if q.calls == 0 {
		delete(turnQueues.byKey, q.key)
		turnQueues.count.Add(-1)
	}
}

func (q *turnQueue) pass() { <-q.turn }

// localTurns takes the turns of one call. The zero value is ready to use.
type localTurns struct {
	queue *turnQueue  // nil until the call has joined one
	timer *time.Timer // passes the turn on after maxTurn; nil between turns
}

// await waits for a turn if the call has had a conflict, or if other calls are taking turns.
func (t *localTurns) await(ctx context.Context, key turnKey, hasLost bool) error {
	if t.queue == nil {
		t.queue = joinQueue(key, hasLost)
	}
	if t.queue == nil {
		return nil
	}
	select {
	case t.queue.turn <- struct{}{}:
		t.timer = time.AfterFunc(maxTurn, key.engine.Contained("ending the turn of an update", t.queue.pass))
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// release ends the current turn, if there is one. The call stays in the queue, so that new calls keep joining it.
func (t *localTurns) release() {
	if t.timer != nil && t.timer.Stop() {
		t.queue.pass()
	}
	t.timer = nil
}

// end ends the call.
func (t *localTurns) end() {
	if t.queue == nil {
		return
	}
	t.release()
	t.queue.leave()
}
