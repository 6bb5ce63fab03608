package bench

import (
	"math"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// board is the interface of the sorted set workloads.
type board interface {
	add(key, member string, score float64) (added bool)
	score(key, member string) (float64, bool)
	from(key string, score float64, n int) int // reads up to n members starting at score and returns the count
}

// ranked is a board that supports rank queries.
type ranked interface {
	board
	rank(key, member string) (int, bool)
	page(key string, first, n int) int
}

// pageSize is the number of members in a range query.
const pageSize = 10

// zsetWorkload returns a workload with sorted sets of 10,000 members.
func zsetWorkload() workload {
	w := treeWorkload("zset of 10000", 10_000)
	w.impls[2] = newPeer(manyMap, func(c copying) board { return newTreeBoards(shardCount, c) }, zsetStepsOf(10_000))
	return w
}

// smallZSetWorkload returns a workload with sorted sets of 1000 members. Together with largeZSetWorkload and
// bigZSetWorkload, it shows how the times grow with the set size.
func smallZSetWorkload() workload { return treeWorkload("zset of 1000", 1000) }
func largeZSetWorkload() workload { return treeWorkload("zset of 100000", 100_000) }
func bigZSetWorkload() workload   { return treeWorkload("one zset", math.MaxInt) }

// treeWorkload returns a workload with sorted sets of size members, and both B-tree libraries as peers.
func treeWorkload(name string, size int) workload {
	steps := zsetStepsOf(size)
	return workload{name, []impl{
		newImpl(reside, openResideBoards, steps),
		newPeer(oneMap, func(c copying) board { return newTreeBoards(1, c) }, steps),
		newPeer(googleTree, func(c copying) board { return newBoards(1, c, newUncounted) }, steps),
	}}
}

func zsetStepsOf(size int) func(board, data) []step {
	return func(b board, d data) []step { return zsetSteps(b, d, min(size, d.count)) }
}

// zsetScore returns a deterministic pseudo-random score for element i.
func zsetScore(i int) float64 { return float64(uint32(i) * 2654435761) }

// zsetSteps returns the benchmark steps for sorted sets with the given number of members.
func zsetSteps(b board, d data, size int) []step {
	key := func(i int) string { return d.collectionKey(i, size) }
	members := func(i int) int { return min(size, d.count-i/size*size) } // size of the set that holds element i
	steps := []step{
		{name: "add new", do: func(i int) { must(b.add(key(i), d.keys.at(i), zsetScore(i))) }},
		{name: "score", do: func(i int) {
			s, ok := b.score(key(i), d.keys.at(i))
			must(ok && s == zsetScore(i))
		}},
		{name: "rank"},
		{name: "10 by rank"},
		{name: "10 by score", do: func(i int) { must(b.from(key(i), zsetScore(i), pageSize) > 0) }},
		{name: "another score", do: func(i int) { must(!b.add(key(i), d.keys.at(i), zsetScore(i+1))) }},
	}
	if r, ok := b.(ranked); ok {
		steps[2].do = func(i int) {
			at, ok := r.rank(key(i), d.keys.at(i))
			must(ok && at < size)
		}
		steps[3].do = func(i int) {
			first := i % size
			must(r.page(key(i), first, pageSize) == min(pageSize, max(members(i)-first, 0)))
		}
	}
	return steps
}

type resideBoards struct{ *store.Store }

func openResideBoards() board { return resideBoards{store.New(store.Options{})} }

func (r resideBoards) of(key string) types.ZSet[string] { return types.NewZSet[string](r, key) }

func (r resideBoards) add(key, member string, score float64) bool {
	added, err := r.of(key).Add(background, member, score)
	check(err)
	return added
}

func (r resideBoards) score(key, member string) (float64, bool) {
	s, ok, err := r.of(key).Score(background, member)
	check(err)
	return s, ok
}

func (r resideBoards) rank(key, member string) (int, bool) {
	n, ok, err := r.of(key).Rank(background, member)
	check(err)
	return int(n), ok
}

func (r resideBoards) from(key string, score float64, n int) int {
	page, err := r.of(key).Range(background, types.ByScore(types.Incl(score), types.MaxScore()).Limit(0, int64(n)))
	check(err)
	return len(page)
}

func (r resideBoards) page(key string, first, n int) int {
	page, err := r.of(key).Range(background, types.ByRank(int64(first), int64(first+n-1)))
	check(err)
	return len(page)
}
