package bench

import (
	"time"

	"github.com/puzpuzpuz/xsync/v4"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// getWorkloads returns the workloads that measure Get for non-string values and for stores with non-default
// options.
func getWorkloads() []workload {
	bare := func() *store.Store { return store.New(store.Options{}) }
	limited := func(o store.Options) func() *store.Store {
		o.MaxMemory = 1 << 40
		return func() *store.Store { return store.New(o) }
	}
	return []workload{
		scalarWorkload("number", func(i int) int64 { return int64(i) }),
		scalarWorkload("bool", func(i int) bool { return i%2 == 0 }),
		storeConfig{open: bare}.workload("store, bare"),
		storeConfig{open: bare, db: 3}.workload("store, database 3"),
		storeConfig{open: bare, expiry: types.After(time.Hour)}.workload("store, deadlines"),
		storeConfig{open: openLogged}.workload("store, log"),
		storeConfig{open: limited(store.Options{Eviction: store.AllKeysLRU})}.workload("store, LRU"),
		storeConfig{open: limited(store.Options{Eviction: store.AllKeysLFU})}.workload("store, LFU"),
		storeConfig{open: limited(store.Options{Eviction: store.AllKeysTinyLFU})}.workload("store, TinyLFU"),
	}
}

// scalarWorkload returns a workload that reads values of type T, which a map stores natively and Reside stores as
// text.
func scalarWorkload[T comparable](name string, value func(i int) T) workload {
	return workload{name, []impl{
		newImpl(reside, func() *store.Store { return store.New(store.Options{}) }, func(s *store.Store, d data) []step {
			return getSteps(d, func(i int) { check(types.NewString[T](s, d.keys.at(i)).Set(background, value(i))) }, func(i int) {
				v, ok, _ := types.NewString[T](s, d.keys.at(i)).Get(background)
				must(ok && v == value(i))
			})
		}),
		newPeer(xsyncV4, func(c copying) copying { return c }, func(c copying, d data) []step {
			m := xsync.NewMap[string, T]()
			return getSteps(d, func(i int) { m.Store(c.clone(d.keys.at(i)), value(i)) }, func(i int) {
				v, ok := m.Load(d.keys.at(i))
				must(ok && v == value(i))
			})
		}),
	}}
}

func getSteps(d data, set, get func(i int)) []step {
	often := zipf(d.count)
	return []step{{name: "set new", do: set}, {name: "get, hit", do: get}, {name: "get, Zipf", do: func(i int) { get(int(often[i])) }}}
}

// storeConfig describes a store, and the database and expiry of the strings in it.
type storeConfig struct {
	open   func() *store.Store
	db     int
	expiry types.Expiry
}

// workload returns a Get workload for the configuration. It includes a plain xsync map as a common baseline for
// comparing configurations.
func (o storeConfig) workload(name string) workload {
	steps := func(m readMap, d data, set func(key, value string)) []step {
		return getSteps(d, func(i int) { set(d.keys.at(i), d.values.at(i)) }, func(i int) {
			_, ok := m.get(d.keys.at(i))
			must(ok)
		})
	}
	return workload{name, []impl{
		newImpl(reside, o.open, func(s *store.Store, d data) []step {
			s = s.Select(o.db)
			return steps(resideStrings{s}, d, func(key, value string) {
				_, err := types.NewString[string](s, key).SetWith(background, value, types.SetOptions{Expiry: o.expiry})
				check(err)
			})
		}),
		newPeer(xsyncV4, func(c copying) readMap { return xsyncStrings{xsync.NewMap[string, string](), c} },
			func(m readMap, d data) []step { return steps(m, d, m.set) }),
	}}
}

// openLogged opens a store with SyncAlways, so that writes become visible only after they are logged. The store is
// for read benchmarks, which never access the log, so it uses an in-memory log instead of a file.
func openLogged() *store.Store {
	s, err := store.OpenBackend(background, store.Options{
		Snapshots:     new(persist.MemorySnapshots),
		Log:           new(persist.MemoryLog),
		Sync:          store.SyncAlways,
		Save:          []store.SaveRule{},
		GrowthPercent: -1,
	})
	check(err)
	return s
}
