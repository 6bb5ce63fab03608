package bench

import (
	google "github.com/google/btree"
	"github.com/tidwall/btree"
)

type scored struct {
	score  float64
	member string
}

func (a scored) less(b scored) bool {
	return a.score < b.score || (a.score == b.score && a.member < b.member)
}

// order is an ordered index of the members of a sorted set.
type order interface {
	put(m scored)
	drop(m scored) (was scored)
	ascend(from scored, n int) int
}

// sorted is a simple hand-written sorted set: a map for the scores and a B-tree for the order.
type sorted[O order] struct {
	scores map[string]float64
	order  O
}

// boards maps keys to sorted sets that use the tree type O.
type boards[O order] struct {
	*maps[*sorted[O]]
	newOrder func() O
}

func newBoards[O order](shards int, c copying, newOrder func() O) boards[O] {
	return boards[O]{newMaps[*sorted[O]](shards, c), newOrder}
}

func (t boards[O]) add(key, member string, score float64) bool {
	s := t.shardFor(key)
	s.Lock()
	defer s.Unlock()
	b := s.items[key]
	if b == nil {
		b = &sorted[O]{map[string]float64{}, t.newOrder()}
		s.items[t.clone(key)] = b
	}
	old, had := b.scores[member]
	if had {
		member = b.order.drop(scored{old, member}).member
	} else {
		member = t.clone(member)
	}
	b.scores[member] = score
	b.order.put(scored{score, member})
	return !had
}

func (t boards[O]) score(key, member string) (float64, bool) {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	if b := s.items[key]; b != nil {
		score, ok := b.scores[member]
		return score, ok
	}
	return 0, false
}

func (t boards[O]) from(key string, score float64, n int) int {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	return s.items[key].order.ascend(scored{score: score}, n)
}

// counted wraps tidwall/btree, which tracks subtree sizes and so supports access by rank.
type counted struct{ *btree.BTreeG[scored] }

func newCounted() counted {
	return counted{btree.NewBTreeGOptions(scored.less, btree.Options{NoLocks: true})}
}

func (c counted) put(m scored) { c.Set(m) }

func (c counted) drop(m scored) (was scored) {
	was, _ = c.Delete(m)
	return was
}

func (c counted) ascend(from scored, n int) int {
	page := make([]scored, 0, n)
	c.Ascend(from, func(m scored) bool {
		page = append(page, m)
		return len(page) < n
	})
	return len(page)
}

// treeBoards is a collection of sorted sets that supports rank queries.
type treeBoards struct{ boards[counted] }

func newTreeBoards(shards int, c copying) treeBoards {
	return treeBoards{newBoards(shards, c, newCounted)}
}

// rank finds the member's rank by binary search, because the tree can return the item at a rank but not the rank of
// an item.
func (t treeBoards) rank(key, member string) (int, bool) {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	b := s.items[key]
	score, ok := b.scores[member]
	if !ok {
		return 0, false
	}
	lo := 0
	hi := b.order.Len()
	want := scored{score, member}
	for lo < hi {
		mid := (lo + hi) / 2
		if at, _ := b.order.GetAt(mid); at.less(want) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, true
}

func (t treeBoards) page(key string, first, n int) int {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	b := s.items[key]
	at, ok := b.order.GetAt(first)
	if !ok {
		return 0
	}
	return b.order.ascend(at, n)
}

// uncounted wraps google/btree, which does not support ranks.
type uncounted struct{ *google.BTreeG[scored] }

func newUncounted() uncounted { return uncounted{google.NewG(32, scored.less)} }

func (u uncounted) put(m scored) { u.ReplaceOrInsert(m) }

func (u uncounted) drop(m scored) (was scored) {
	was, _ = u.Delete(m)
	return was
}

func (u uncounted) ascend(from scored, n int) int {
	page := make([]scored, 0, n)
	u.AscendGreaterOrEqual(from, func(m scored) bool {
		page = append(page, m)
		return len(page) < n
	})
	return len(page)
}
