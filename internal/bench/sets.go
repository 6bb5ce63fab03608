package bench

import (
	"math"
	"sync"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// setMap is the interface of the set workloads.
type setMap interface {
	add(key, member string) (added bool)
	contains(key, member string) bool
}

func setWorkload() workload    { return workload{"set of 1000", setImpls(1000)} }
func oneSetWorkload() workload { return workload{"one set", setImpls(math.MaxInt)} }

func setImpls(size int) []impl {
	steps := func(m setMap, d data) []step { return setSteps(m, d, size) }
	return []impl{
		newImpl(reside, func() setMap { return resideSets{store.New(store.Options{})} }, steps),
		newPeer(oneMap, func(c copying) setMap { return mapSets{newMaps[map[string]struct{}](1, c)} }, steps),
		newPeer(manyMap, func(c copying) setMap { return mapSets{newMaps[map[string]struct{}](shardCount, c)} }, steps),
	}
}

func setSteps(m setMap, d data, size int) []step {
	key := func(i int) string { return d.collectionKey(i, size) }
	return []step{
		{name: "add new", do: func(i int) { must(m.add(key(i), d.keys.at(i))) }},
		{name: "contains, yes", do: func(i int) { must(m.contains(key(i), d.keys.at(i))) }},
		{name: "contains, no", do: func(i int) { must(!m.contains(key(i), d.absent.at(i))) }},
		{name: "add again", do: func(i int) { must(!m.add(key(i), d.keys.at(i))) }},
	}
}

type resideSets struct{ *store.Store }

func (r resideSets) add(key, member string) bool {
	n, err := types.NewSet[string](r, key).Add(background, member)
	check(err)
	return n == 1
}

func (r resideSets) contains(key, member string) bool {
	found, err := types.NewSet[string](r, key).Contains(background, member)
	check(err)
	return found
}

type mapSets struct {
	*maps[map[string]struct{}]
}

func (m mapSets) add(key, member string) bool {
	s := m.shardFor(key)
	s.Lock()
	defer s.Unlock()
	set := s.items[key]
	if set == nil {
		set = map[string]struct{}{}
		s.items[m.clone(key)] = set
	}
	_, had := set[member]
	if !had {
		set[m.clone(member)] = struct{}{}
	}
	return !had
}

func (m mapSets) contains(key, member string) bool {
	s := m.shardFor(key)
	s.RLock()
	_, ok := s.items[key][member]
	s.RUnlock()
	return ok
}

// setPair is the interface of the workload with two sets.
type setPair interface {
	addTo(set int, member string)
	intersect() (n int) // computes the intersection and returns its size
	union() (n int)
	subtract() (n int) // computes first minus second and returns its size
}

// setPairWorkload returns a workload with two sets. Each holds two thirds of the elements, so they share one third.
func setPairWorkload() workload {
	return workload{"two sets", []impl{
		newImpl(reside, func() setPair { return residePair{store.New(store.Options{})} }, setPairSteps),
		newPeer(oneMap, func(c copying) setPair { return &mapPair{copying: c} }, setPairSteps),
	}}
}

func setPairSteps(p setPair, d data) []step {
	third := d.count / 3
	all := func(name string, f func() int, want int) step {
		return step{name: name, all: true, do: func(int) { must(f() == want) }}
	}
	return []step{
		{name: "add new", do: func(i int) {
			if i < d.count-third {
				p.addTo(0, d.keys.at(i))
			}
			if i >= third {
				p.addTo(1, d.keys.at(i))
			}
		}},
		all("intersection, each", p.intersect, d.count-2*third),
		all("union, each", p.union, d.count),
		all("difference, each", p.subtract, third),
	}
}

type residePair struct{ *store.Store }

func (r residePair) set(i int) types.Set[string] {
	return types.NewSet[string](r, [...]string{"first", "second"}[i])
}

func (r residePair) addTo(set int, member string) {
	n, err := r.set(set).Add(background, member)
	check(err)
	must(n == 1)
}

func (r residePair) intersect() int { return count(r.set(0).Inter(background, r.set(1))) }
func (r residePair) union() int     { return count(r.set(0).Union(background, r.set(1))) }
func (r residePair) subtract() int  { return count(r.set(0).Diff(background, r.set(1))) }

func count(members []string, err error) int {
	check(err)
	return len(members)
}

// mapPair implements setPair with two maps and a lock.
type mapPair struct {
	sync.RWMutex
	copying
	sets [2]map[string]struct{}
}

func (m *mapPair) addTo(set int, member string) {
	m.Lock()
	defer m.Unlock()
	if m.sets[set] == nil {
		m.sets[set] = map[string]struct{}{}
	}
	m.sets[set][m.clone(member)] = struct{}{}
}

// pick appends to dst those members of src that are also in other, if shared is true, or that are not in other, if
// shared is false. It returns the extended slice.
func (m *mapPair) pick(src, other map[string]struct{}, shared bool, dst []string) []string {
	for member := range src {
		if _, ok := other[member]; ok == shared {
			dst = append(dst, member)
		}
	}
	return dst
}

func (m *mapPair) intersect() int {
	m.RLock()
	defer m.RUnlock()
	return len(m.pick(m.sets[0], m.sets[1], true, nil))
}

func (m *mapPair) union() int {
	m.RLock()
	defer m.RUnlock()
	return len(m.pick(m.sets[1], m.sets[0], false, m.pick(m.sets[0], nil, false, nil)))
}

func (m *mapPair) subtract() int {
	m.RLock()
	defer m.RUnlock()
	return len(m.pick(m.sets[0], m.sets[1], false, nil))
}
