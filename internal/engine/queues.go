package engine

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A QueueName identifies a queue of package types/queue. The engine only lists the queues in use, for diagnostics.
type QueueName struct {
	DB           int
	Prefix, Name string
}

// QueueCounts holds the counters that all handles of a queue share. See queue.Counts.
type QueueCounts struct {
	Succeeded, Failed, TimedOut, Dead, StoreErrors atomic.Int64

	PrefixChecked atomic.Bool // the prefix has been found to strand no jobs
}

// maxQueues is the number of queues that an engine lists.
const maxQueues = 1000

type queues struct {
	mu     sync.Mutex
	counts map[QueueName]*QueueCounts
	whole  []int // the databases that a queue has found not to be half copied
}

// IsWhole reports whether MarkWhole has been called for db.
func (e *Engine) IsWhole(db int) bool {
	e.queues.mu.Lock()
	defer e.queues.mu.Unlock()
	return slices.Contains(e.queues.whole, db)
}

// MarkWhole records that db is not the destination of an unfinished remote.Copy.
func (e *Engine) MarkWhole(db int) {
	e.queues.mu.Lock()
	defer e.queues.mu.Unlock()
	if !slices.Contains(e.queues.whole, db) {
		e.queues.whole = append(e.queues.whole, db)
	}
}

// AddQueue registers a queue if it is new, and returns its counters. Once maxQueues are registered, each call for
// another queue returns new counters.
func (e *Engine) AddQueue(name QueueName) *QueueCounts {
	e.queues.mu.Lock()
	defer e.queues.mu.Unlock()
	counts := e.queues.counts[name]
	if counts != nil {
		return counts
	}
	if e.queues.counts == nil {
		e.queues.counts = map[QueueName]*QueueCounts{}
	}
	counts = new(QueueCounts)
	if len(e.queues.counts) < maxQueues {
		e.queues.counts[name] = counts
	}
	return counts
}

// Queues returns the registered queues, sorted.
func (e *Engine) Queues() []QueueName {
	e.queues.mu.Lock()
	defer e.queues.mu.Unlock()
	return slices.SortedFunc(maps.Keys(e.queues.counts), func(a, b QueueName) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Name, b.Name))
	})
}
