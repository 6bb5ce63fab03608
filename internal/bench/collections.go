package bench

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// collectionWorkloads returns the workloads that read one collection of a fixed size. Unlike in the other workloads,
// no implementation looks for the collection by name: Reside reuses a handle, and the peer is a single locked map or
// deque. Each step makes one call per element of the data, so a small collection is read many times.
func collectionWorkloads() (all []workload) {
	for _, size := range []int{1000, 10_000, 100_000} {
		all = append(all, workload{fmt.Sprint("one collection of ", size), []impl{
			newImpl(reside, func() *store.Store { return store.New(store.Options{}) },
				func(s *store.Store, d data) []step { return resideCollectionSteps(s, d, min(size, d.count)) }),
			newPeer(oneMap, func(c copying) copying { return c },
				func(c copying, d data) []step { return lockedCollectionSteps(c, d, min(size, d.count)) }),
		}})
	}
	return all
}

// collectionReads holds one implementation's operations on filled collections.
type collectionReads struct {
	score    func(member string) (float64, bool)
	contains func(member string) bool
	get      func(field string) (string, bool)
	pop      func(list int) (string, bool)
}

// steps returns the steps for collections of size elements. A list cannot be popped repeatedly, so the data fills
// many lists of that size, and all goroutines pop from the same list until it is empty.
func (r collectionReads) steps(d data, size int) []step {
	element := func(i int) int { return int(uint32(i) % uint32(size)) }
	var current atomic.Int64
	return []step{
		{name: "ZSCORE", do: func(i int) {
			i = element(i)
			score, ok := r.score(d.keys.at(i))
			must(ok && score == zsetScore(i))
		}},
		{name: "SISMEMBER", do: func(i int) { must(r.contains(d.keys.at(element(i)))) }},
		{name: "HGET", do: func(i int) {
			v, ok := r.get(d.keys.at(element(i)))
			must(ok && len(v) == textLen)
		}},
		{name: "LPOP", do: func(int) {
			for {
				list := current.Load()
				if v, ok := r.pop(int(list)); ok {
					must(len(v) == textLen)
					return
				}
				current.CompareAndSwap(list, list+1)
			}
		}},
	}
}

func resideCollectionSteps(s *store.Store, data data, size int) []step {
	for i := range size {
		resideBoards{s}.add("zset", data.keys.at(i), zsetScore(i))
		resideSets{s}.add("set", data.keys.at(i))
		resideHashes{s}.set("hash", data.keys.at(i), data.values.at(i))
	}
	var lists []types.List[string]
	for i := range data.count {
		key := data.collectionKey(i, size)
		if (resideQueues{s}).push(key, data.values.at(i)) == 1 {
			lists = append(lists, types.NewList[string](s, key))
		}
	}
	zset := types.NewZSet[string](s, "zset")
	set := types.NewSet[string](s, "set")
	hash := types.NewHash[string, string](s, "hash")
	return collectionReads{
		score: func(member string) (float64, bool) { return checked(zset.Score(background, member)) },
		contains: func(member string) bool {
			ok, err := set.Contains(background, member)
			check(err)
			return ok
		},
		get: func(field string) (string, bool) { return checked(hash.Get(background, field)) },
		pop: func(list int) (string, bool) { return checked(lists[list].PopFront(background)) },
	}.steps(data, size)
}

// checked returns the result of a lookup without its error. It panics if err is not nil.
func checked[V any](v V, ok bool, err error) (V, bool) {
	check(err)
	return v, ok
}

func lockedCollectionSteps(c copying, d data, size int) []step {
	zset := &shard[float64]{items: map[string]float64{}}
	set := &shard[struct{}]{items: map[string]struct{}{}}
	hash := &shard[string]{items: map[string]string{}}
	for i := range size {
		zset.items[c.clone(d.keys.at(i))] = zsetScore(i)
		set.items[c.clone(d.keys.at(i))] = struct{}{}
		hash.items[c.clone(d.keys.at(i))] = c.clone(d.values.at(i))
	}
	lists := make([]lockedDeque, (d.count+size-1)/size)
	for i := range d.count {
		list := &lists[i/size]
		list.values = append(list.values, c.clone(d.values.at(i)))
	}
	return collectionReads{
		score: zset.load,
		contains: func(member string) bool {
			_, ok := set.load(member)
			return ok
		},
		get: func(field string) (string, bool) { return c.cloneResult(hash.load(field)) },
		pop: func(list int) (string, bool) { return c.cloneResult(lists[list].popFront()) },
	}.steps(d, size)
}

// lockedDeque is a slice with a lock.
type lockedDeque struct {
	sync.Mutex
	values []string
}

func (q *lockedDeque) popFront() (v string, ok bool) {
	q.Lock()
	ok = len(q.values) > 0
	if ok {
		v = q.values[0]
		q.values[0] = ""
		q.values = q.values[1:]
	}
	q.Unlock()
	return v, ok
}
