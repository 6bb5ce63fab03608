package command

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/set"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
)

// This file chooses elements of hash tables independently of their slots, which differ between processes.

// needsRanks reports whether a choice among the elements of c must use shuffled or firstRanked.
func needsRanks(tx *engine.Tx, c slotted) bool {
	// Only a hash table, or a hash with expired fields, has empty slots.
	return tx.Repeatable(c.Len()) && c.Span() > c.Len()
}

// firstRanked returns the slot of a uniformly random element of c, which must not be empty. O(n).
func firstRanked(tx *engine.Tx, c slotted) int {
	order := tx.RandomOrder()
	first := -1
	var lowest uint64
	for i := range c.Span() {
		if !c.Has(i) {
			continue
		}
		if rank := order.Rank(nameAt(c, i)); first < 0 || rank < lowest {
			first = i
			lowest = rank
		}
	}
	return first
}

// shuffled returns the occupied slots of c in random order. O(n log n).
func shuffled(tx *engine.Tx, c slotted) []int {
	order := tx.RandomOrder()
	ranks := make([]uint64, c.Span())
	slots := make([]int, 0, c.Len())
	for i := range c.Span() {
		if c.Has(i) {
			ranks[i] = order.Rank(nameAt(c, i))
			slots = append(slots, i)
		}
	}
	slices.SortFunc(slots, func(i, j int) int { return cmp.Compare(ranks[i], ranks[j]) })
	return slots
}

// nameAt returns the member or field in slot i of a hash table.
func nameAt(c slotted, i int) (name []byte) {
	switch c := c.(type) {
	case *set.Set:
		name = c.At(i, nil)
	case *hash.Hash:
		name, _ = c.At(i)
	case hash.Live:
		name, _ = c.At(i)
	case *zset.ZSet:
		name = c.At(i).Member
	}
	return name
}
