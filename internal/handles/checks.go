package handles

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/hashslot"
)

// This file records the checks that a store has passed, because a program may create a handle for each request.

// CopyChecks records the databases that are not the destination of an unfinished remote.Copy.
type CopyChecks struct {
	mu     sync.Mutex
	passed []int
}

// Passed reports whether Pass has been called for db.
func (c *CopyChecks) Passed(db int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.passed, db)
}

// Pass records that db is not the destination of an unfinished copy.
func (c *CopyChecks) Pass(db int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.passed, db) {
		c.passed = append(c.passed, db)
	}
}

// EvictionChecks records when the servers of a remote store have last passed evictable.Check.
type EvictionChecks struct {
	AskedForLocks atomic.Bool // see evictable.WarnOfLocks

	mu        sync.Mutex
	isCluster bool              // each node has its own policy
	passed    map[int]time.Time // by the result of slotOf
}

// LastPassed returns the time of the last call of Pass for the server of key, or the zero time.
func (c *EvictionChecks) LastPassed(key string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.passed[c.slotOf(key)]
}

// Pass records that the server of key cannot evict it. isCluster reports whether that server is a node of a cluster.
func (c *EvictionChecks) Pass(key string, isCluster bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.passed == nil {
		c.passed = map[int]time.Time{}
	}
	c.isCluster = c.isCluster || isCluster
	c.passed[c.slotOf(key)] = time.Now()
}

// slotOf returns the hash slot of key in a cluster, and otherwise -1. The caller must hold c.mu.
func (c *EvictionChecks) slotOf(key string) int {
	if !c.isCluster {
		return -1
	}
	return hashslot.KeySlot([]byte(key))
}
