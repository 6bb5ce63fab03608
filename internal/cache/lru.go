package cache

import "sync"

// An lruList orders the entries of a cache with Options.LRU by their last use, the most recent at the front. It is a
// circular doubly linked list whose nodes are elements of a slice. An entry stores the index of its node in its access
// field, so the entries of other caches need no room for links. Like policy, the list refers to entries by hash.
//
// A node is added and removed together with its entry, under the lock of the entry's shard.
type lruList struct {
	mu    sync.Mutex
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
	l.mu.Lock()
	defer l.mu.Unlock()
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

// moveToFront records a use of the entry that has node i and the given hash. Readers do not lock the shard, so the
// entry may have been removed, and its node reused. moveToFront then does nothing.
func (l *lruList) moveToFront(i uint32, hash uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	inUse := uint64(i) < uint64(len(l.nodes)) && l.nodes[i].prev != i
	if inUse && l.nodes[i].hash == hash {
		l.unlink(i)
		l.insertAfter(i, root)
	}
}

// moveToBack makes node i the least recently used.
func (l *lruList) moveToBack(i uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlink(i)
	l.insertAfter(i, l.nodes[root].prev)
}

// remove removes node i.
func (l *lruList) remove(i uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlink(i)
	l.nodes[i] = lruNode{prev: i, next: l.free}
	l.free = i

	// Nodes cannot move while entries refer to them, so only an empty list can release its memory.
	if l.nodes[root].next == root && len(l.nodes) > minShardSize {
		l.nodes = make([]lruNode, 1)
		l.free = root
	}
}

// back returns the hash of the least recently used entry other than spareHash. ok is false if there is none.
func (l *lruList) back(spareHash uint64) (hash uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.nodes[root].prev
	if i != root && l.nodes[i].hash == spareHash {
		i = l.nodes[i].prev
	}
	return l.nodes[i].hash, i != root
}

// hashes returns the hashes of all entries, the most recently used first.
func (l *lruList) hashes() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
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

// leastRecent returns the least recently used entry of c whose hash is not spareHash, or nil if there is none.
func leastRecent[K comparable, V any](c *Cache[K, V], spareHash uint64) *Entry[K, V] {
	for {
		hash, ok := c.lru.back(spareHash)
		if !ok {
			return nil
		}

		// The lock waits for a concurrent removal of the entry, after which the list has another node at its back.
		shard := c.shardFor(hash)
		shard.Lock()
		e, _ := shard.table.Load().find(hash, nil)
		shard.Unlock()
		if e != nil {
			return e
		}
	}
}
