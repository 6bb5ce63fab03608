package bench

import (
	google "github.com/google/btree"
	"github.com/tidwall/btree/v2"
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
type counted struct{ *btree.Table[scored] }

func newCounted() counted {
	return counted{btree.NewTableOptions(btree.TableOptions[scored]{Less: scored.less})}
}

func (c counted) put(m scored) { c.Set(m) }

func (c counted) drop(m scored) (was scored) {
	was, _ = c.Delete(m)
	return was
}

func (c counted) ascend(from scored, n int) int {
	page := make([]scored, 0, n)
	for m := range c.Ascend(from) {
		page = append(page, m)
		if len(page) == n {
			break
		}
	}
	return len(page)
}

// treeBoards is a collection of sorted sets that supports rank queries.
type treeBoards struct{ boards[counted] }

func newTreeBoards(shards int, c copying) treeBoards {
	return treeBoards{newBoards(shards, c, newCounted)}
}

func (t treeBoards) rank(key, member string) (int, bool) {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	b := s.items[key]
	score, ok := b.scores[member]
	if !ok {
		return 0, false
	}
	return b.order.IndexOf(scored{score, member})
}

func (t treeBoards) page(key string, first, n int) int {
	s := t.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	b := s.items[key]
	at, ok := b.order.LookupAt(first)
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
