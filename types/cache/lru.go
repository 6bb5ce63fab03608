package cache

import "math"

// An lruList orders the entries of a cache with Options.LRU by their last use, the most recent at the front. It is a
// circular doubly linked list whose nodes are elements of a slice. An entry stores the index of its node in its access
// field, so the entries of other caches need no room for links. Like policy, the list refers to entries by hash.
//
// A node is added and removed together with its entry. The callers of all methods must hold the lock that all
// shards share.
type lruList struct {
	nodes []lruNode // nodes[root] is the sentinel
	free  uint32    // the first unused node, or root; next links the others
}

type lruNode struct {
	hash       uint64
	prev, next uint32 // in an unused node, prev is the node's own index
}

// root is the index of the sentinel node, which precedes the front of the list and follows its back.
const root = 0

func newLRUList() *lruList { return &lruList{nodes: make([]lruNode, 1)} }

// pushFront adds a node for a new entry, and returns its index.
func (l *lruList) pushFront(hash uint64) uint32 {
	i := l.free
	if i == root {
		i = uint32(len(l.nodes))
		l.nodes = append(l.nodes, lruNode{})
	} else {
		l.free = l.nodes[i].next
	}
	l.nodes[i].hash = hash
	l.insertAfter(i, root)
	return i
}

// moveToFront records a use of the entry that has node i and the given hash. Readers find an entry before they
// lock, so it may have been removed, and its node reused. moveToFront then does nothing.
func (l *lruList) moveToFront(i uint32, hash uint64) {
	inUse := uint64(i) < uint64(len(l.nodes)) && l.nodes[i].prev != i
	if inUse && l.nodes[i].hash == hash {
		l.unlink(i)
		l.insertAfter(i, root)
	}
}

// moveToBack makes node i the least recently used.
func (l *lruList) moveToBack(i uint32) {
	l.unlink(i)
	l.insertAfter(i, l.nodes[root].prev)
}

// remove removes node i.
func (l *lruList) remove(i uint32) {
	l.unlink(i)
	l.nodes[i] = lruNode{prev: i, next: l.free}
	l.free = i

	// Nodes cannot move while entries refer to them, so only an empty list can release its memory.
	if l.nodes[root].next == root && len(l.nodes) > minShardSize {
		l.nodes = make([]lruNode, 1)
		l.free = root
	}
}

// back returns the node of the least recently used entry other than that of spare, or root if there is none.
func (l *lruList) back(spare uint32) uint32 {
	i := l.nodes[root].prev
	if i == spare {
		i = l.nodes[i].prev
	}
	return i
}

// hashes returns the hashes of all entries, the most recently used first.
func (l *lruList) hashes() []uint64 {
	all := make([]uint64, 0, len(l.nodes))
	for i := l.nodes[root].next; i != root; i = l.nodes[i].next {
		all = append(all, l.nodes[i].hash)
	}
	return all
}

func (l *lruList) insertAfter(i, prev uint32) {
	next := l.nodes[prev].next
	l.nodes[i].prev = prev
	l.nodes[i].next = next
	l.nodes[prev].next = i
	l.nodes[next].prev = i
}

func (l *lruList) unlink(i uint32) {
	node := l.nodes[i]
	l.nodes[node.prev].next = node.next
	l.nodes[node.next].prev = node.prev
}

// evictLeastRecent evicts the least recently used entry other than the one that w has stored. It reports false if there
// is none. The caller must hold the lock of the shards.
func (c *core) evictLeastRecent(w *write) bool {
	spare := uint32(math.MaxUint32)
	if w.stored != nil {
		spare = w.stored.access.Load()
	}
	node := c.lru.back(spare)
	if node == root {
		return false
	}
	hash := c.lru.nodes[node].hash
	s := c.shardFor(hash)
	at := s.table.Load().findFunc(hash, func(e *header) bool { return e.access.Load() == node })
	c.evict(w, s.policy, at, false)
	return true
}

// trimLRU evicts entries until the cache is within its limits. The caller must hold the lock of the shards.
func (c *core) trimLRU(w *write) {
	for c.overLimit(w) {
		if evicted := c.evictLeastRecent(w); !evicted {
			return
		}
	}
}
