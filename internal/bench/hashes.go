package bench

import (
	"math"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// hashMap is the interface of the hash workloads.
type hashMap interface {
	set(key, field, value string) (added bool)
	get(key, field string) (string, bool)
}

func hashWorkload() workload      { return workload{"hash of 1000", hashImpls(1000)} }
func smallHashWorkload() workload { return workload{"hash of 10", hashImpls(10)} }
func oneHashWorkload() workload   { return workload{"one hash", hashImpls(math.MaxInt)} }

func hashImpls(size int) []impl {
	steps := func(m hashMap, d data) []step { return hashSteps(m, d, size) }
	return []impl{
		newImpl(reside, func() hashMap { return resideHashes{store.New(store.Options{})} }, steps),
		newPeer(oneMap, func(c copying) hashMap { return mapHashes{newMaps[map[string]string](1, c)} }, steps),
		newPeer(manyMap, func(c copying) hashMap { return mapHashes{newMaps[map[string]string](shardCount, c)} }, steps),
	}
}

func hashSteps(m hashMap, d data, size int) []step {
	return []step{
		{name: "set new", do: func(i int) { must(m.set(d.collectionKey(i, size), d.keys.at(i), d.values.at(i))) }},
		{name: "get", do: func(i int) {
			v, ok := m.get(d.collectionKey(i, size), d.keys.at(i))
			must(ok && len(v) == textLen)
		}},
		{name: "set existing", do: func(i int) { must(!m.set(d.collectionKey(i, size), d.keys.at(i), d.others.at(i))) }},
	}
}

type resideHashes struct{ *store.Store }

func (r resideHashes) set(key, field, value string) bool {
	added, err := types.NewHash[string, string](r, key).Set(background, field, value)
	check(err)
	return added
}

func (r resideHashes) get(key, field string) (string, bool) {
	v, ok, err := types.NewHash[string, string](r, key).Get(background, field)
	check(err)
	return v, ok
}

type mapHashes struct{ *maps[map[string]string] }

func (m mapHashes) set(key, field, value string) (added bool) {
	value = m.clone(value)
	s := m.shardFor(key)
	s.Lock()
	defer s.Unlock()
	h := s.items[key]
	if h == nil {
		h = map[string]string{}
		s.items[m.clone(key)] = h
	}
	before := len(h)
	h[cloneIfNew(m.copying, h, field)] = value
	return len(h) > before
}

func (m mapHashes) get(key, field string) (string, bool) {
	s := m.shardFor(key)
	s.RLock()
	v, ok := s.items[key][field]
	s.RUnlock()
	return v, ok
}
