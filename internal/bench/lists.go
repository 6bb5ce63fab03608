package bench

import (
	"slices"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// queues is the interface of the list workloads.
type queues interface {
	push(key, value string) (length int)
	pop(key string) (string, bool)              // may return the stored string
	popCopy(key string) (string, bool)          // a copying peer returns a copy
	slice(key string, from, n int) []string     // may return the stored strings
	sliceCopy(key string, from, n int) []string // a copying peer returns copies
}

// queueSize is the length of each list.
const queueSize = 1000

func listWorkload() workload { return workload{"list of 1000", listImpls(queueSize)} }

func listImpls(size int) []impl {
	steps := func(q queues, d data) []step { return listSteps(q, d, size) }
	return []impl{
		newImpl(reside, func() queues { return resideQueues{store.New(store.Options{})} }, steps),
		newPeer(oneMap, func(c copying) queues { return sliceQueues{newMaps[[]string](1, c)} }, steps),
		newPeer(manyMap, func(c copying) queues { return sliceQueues{newMaps[[]string](shardCount, c)} }, steps),
	}
}

// oneListWorkload returns a workload with all elements in one list.
func oneListWorkload() workload {
	return workload{"one list", []impl{
		newImpl(reside, func() queues { return resideQueues{store.New(store.Options{})} }, oneListSteps),
		newPeer(oneMap, func(c copying) queues { return sliceQueues{newMaps[[]string](1, c)} }, oneListSteps),
	}}
}

// rangeSize is the number of elements read by a range step.
const rangeSize = 100

func oneListSteps(q queues, d data) []step {
	const key = "list"
	of := func(read func(key string, from, n int) []string) func(i int) {
		return func(i int) { must(len(read(key, min(i, d.count-rangeSize), rangeSize)) == rangeSize) }
	}
	return append([]step{
		{name: "push back", do: func(i int) { must(q.push(key, d.values.at(i)) > 0) }},
		{name: "range of 100", do: of(q.slice)},
		{name: "range of 100, copied", do: of(q.sliceCopy)},
	}, popSteps(q, d, func(int) string { return key })...)
}

// popSteps returns three benchmark steps: pop all list elements, push them again, and pop them again while copying
// each value.
func popSteps(q queues, d data, key func(i int) string) []step {
	of := func(pop func(key string) (string, bool)) func(i int) {
		return func(i int) {
			v, ok := pop(key(i))
			must(ok && len(v) == textLen)
		}
	}
	return []step{
		{name: "pop front", do: of(q.pop)},
		{name: "push back again", do: func(i int) { must(q.push(key(i), d.values.at(i)) > 0) }},
		{name: "pop front, copied", do: of(q.popCopy)},
	}
}

func listSteps(q queues, d data, size int) []step {
	key := func(i int) string { return d.collectionKey(i, size) }
	return append([]step{
		{name: "push back", do: func(i int) { must(q.push(key(i), d.values.at(i)) > 0) }},
		{name: "pop front and push back", do: func(i int) {
			v, ok := q.pop(key(i))
			must(ok && len(v) == textLen)
			must(q.push(key(i), v) > 0)
		}},
	}, popSteps(q, d, key)...)
}

type resideQueues struct{ *store.Store }

func (r resideQueues) push(key, value string) int {
	n, err := types.NewList[string](r, key).PushBack(background, value)
	check(err)
	return int(n)
}

func (r resideQueues) pop(key string) (string, bool) {
	v, ok, err := types.NewList[string](r, key).PopFront(background)
	check(err)
	return v, ok
}

func (r resideQueues) popCopy(key string) (string, bool) { return r.pop(key) }

func (r resideQueues) slice(key string, from, n int) []string {
	vs, err := types.NewList[string](r, key).Range(background, int64(from), int64(from+n-1))
	check(err)
	return vs
}

func (r resideQueues) sliceCopy(key string, from, n int) []string { return r.slice(key, from, n) }

// sliceQueues implements queues with slices, using append to push and reslicing to pop.
type sliceQueues struct{ *maps[[]string] }

func (q sliceQueues) push(key, value string) int {
	value = q.clone(value)
	s := q.shardFor(key)
	s.Lock()
	defer s.Unlock()
	list, ok := s.items[key]
	if !ok {
		key = q.clone(key)
	}
	list = append(list, value)
	s.items[key] = list
	return len(list)
}

func (q sliceQueues) pop(key string) (string, bool) {
	s := q.shardFor(key)
	s.Lock()
	defer s.Unlock()
	list := s.items[key]
	if len(list) == 0 {
		return "", false
	}
	v := list[0]
	list[0] = ""
	if len(list) == 1 {
		delete(s.items, key)
	} else {
		s.items[key] = list[1:]
	}
	return v, true
}

func (q sliceQueues) popCopy(key string) (string, bool) { return q.cloneResult(q.pop(key)) }

func (q sliceQueues) slice(key string, from, n int) []string {
	s := q.shardFor(key)
	s.RLock()
	defer s.RUnlock()
	return slices.Clone(s.items[key][from : from+n])
}

func (q sliceQueues) sliceCopy(key string, from, n int) []string {
	list := q.slice(key, from, n) // strings are immutable, so they can be copied without the lock
	for i, v := range list {
		list[i] = q.clone(v)
	}
	return list
}
