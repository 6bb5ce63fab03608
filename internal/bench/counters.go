package bench

import (
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/puzpuzpuz/xsync/v4"
	"github.com/tidwall/buntdb"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// counterMap is the interface of the counter workload. Its incr method adds 1 and returns the new value.
type counterMap interface {
	incr(key string) int64
}

func counterWorkload() workload {
	return workload{"counter", []impl{
		newImpl(reside, func() counterMap { return resideCounters{store.New(store.Options{})} }, counterSteps),
		newPeer(oneMap, func(c copying) counterMap { return mapCounters{newMaps[int64](1, c)} }, counterSteps),
		newPeer(manyMap, func(c copying) counterMap { return mapCounters{newMaps[int64](shardCount, c)} }, counterSteps),
		newPeer(syncMap, func(c copying) counterMap { return &syncCounters{copying: c} }, counterSteps),
		newPeer(xsyncV4, func(c copying) counterMap {
			return xsyncCounters{xsync.NewMap[string, int64](), c}
		}, counterSteps),
		newPeer(bunt, func(c copying) counterMap { return buntCounters{openBunt(), c} }, counterSteps),
	}}
}

func counterSteps(m counterMap, d data) []step {
	return []step{
		{name: "incr new", do: func(i int) { must(m.incr(d.keys.at(i)) == 1) }},
		{name: "incr", do: func(i int) { must(m.incr(d.keys.at(i)) == 2) }},
	}
}

type resideCounters struct{ *store.Store }

func (r resideCounters) incr(key string) int64 {
	n, err := types.NewCounter(r, key).Incr(background)
	check(err)
	return n
}

type mapCounters struct{ *maps[int64] }

func (m mapCounters) incr(key string) int64 {
	s := m.shardFor(key)
	s.Lock()
	n := s.items[key] + 1
	if n == 1 {
		key = m.clone(key)
	}
	s.items[key] = n
	s.Unlock()
	return n
}

type syncCounters struct {
	sync.Map
	copying
}

func (m *syncCounters) incr(key string) int64 {
	n, ok := m.Load(key)
	if !ok {
		n, _ = m.LoadOrStore(m.clone(key), new(atomic.Int64))
	}
	return n.(*atomic.Int64).Add(1)
}

type xsyncCounters struct {
	*xsync.Map[string, int64]
	copying
}

func (m xsyncCounters) incr(key string) int64 {
	n, _ := m.Compute(m.clone(key), func(n int64, _ bool) (int64, xsync.ComputeOp) { return n + 1, xsync.UpdateOp })
	return n
}

type buntCounters struct {
	*buntdb.DB
	copying
}

func (b buntCounters) incr(key string) (n int64) {
	check(b.Update(func(tx *buntdb.Tx) error {
		v, err := tx.Get(key)
		if found(err) {
			n, err = strconv.ParseInt(v, 10, 64)
			check(err)
		}
		n++
		_, _, err = tx.Set(b.clone(key), strconv.FormatInt(n, 10), nil)
		return err
	}))
	return n
}
