package engine

import (
	"math/rand/v2"

	"github.com/cespare/xxhash/v2"
)

// This file makes random choices repeatable. The slots of a hash table depend on a secret of the process, which prevents
// hash flooding, so a seeded generator alone does not repeat a choice among them.

// maxRepeatable limits the number of candidates of a repeatable choice, which has to visit all of them.
const maxRepeatable = 10_000

// Repeatable reports whether a random choice among the n entries of a hash table must ignore their slots.
func (tx *Tx) Repeatable(n int) bool { return tx.eng.repeatable && n <= maxRepeatable }

// RandomSlot returns a random number below span, to probe a hash table for an occupied slot.
func (tx *Tx) RandomSlot(span int) int {
	// The number of probes differs between processes, and would shift all later results of a seeded generator.
	if tx.eng.repeatable {
		return rand.IntN(span)
	}
	return tx.IntN(span)
}

// A RandomOrder is a pseudorandom order of byte strings that is the same in every process.
type RandomOrder struct{ salt uint64 }

// RandomOrder draws an order from the transaction's generator.
func (tx *Tx) RandomOrder() RandomOrder { return RandomOrder{tx.random().Uint64()} }

// Rank returns the sort key of name.
func (o RandomOrder) Rank(name []byte) uint64 {
	// The finalizer of SplitMix64 makes the orders of different salts independent.
	x := xxhash.Sum64(name) + o.salt
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// pickEntry returns a uniformly random entry of sp, which belongs to s and must not be empty.
func (tx *Tx) pickEntry(s *stripe, sp *space) (first *Entry) {
	if !tx.Repeatable(sp.keys.len()) {
		for {
			if e := sp.keys.at(tx.RandomSlot(sp.keys.span())); e != nil {
				return e
			}
		}
	}

	order := RandomOrder{s.random().Uint64()}
	var lowest uint64
	for e := range sp.keys.all() {
		if rank := order.Rank(e.Key()); first == nil || rank < lowest {
			first = e
			lowest = rank
		}
	}
	return first
}
