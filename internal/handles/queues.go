package handles

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// A QueueName identifies a queue of package types/queue.
type QueueName struct {
	DB           int
	Prefix, Name string
}

// QueueCounts holds the counters that all handles of a queue share. See queue.Counts.
type QueueCounts struct {
	Succeeded, Failed, TimedOut, Dead, StoreErrors atomic.Int64

	PrefixChecked atomic.Bool // the prefix has been found to strand no jobs
}

// maxQueues is the number of queues that a store lists.
const maxQueues = 1000

// Queues lists the queues that the program has used, for diagnostics.
type Queues struct {
	mu     sync.Mutex
	counts map[QueueName]*QueueCounts
}

// Add registers a queue if it is new, and returns its counters. Once maxQueues are registered, each call for
// another queue returns new counters.
func (q *Queues) Add(name QueueName) *QueueCounts {
	q.mu.Lock()
	defer q.mu.Unlock()
	counts := q.counts[name]
	if counts != nil {
		return counts
	}
	if q.counts == nil {
		q.counts = map[QueueName]*QueueCounts{}
	}
	counts = new(QueueCounts)
	if len(q.counts) < maxQueues {
		q.counts[name] = counts
	}
	return counts
}

// Names returns the registered queues, sorted.
func (q *Queues) Names() []QueueName {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.SortedFunc(maps.Keys(q.counts), func(a, b QueueName) int {
		return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Name, b.Name))
	})
}
