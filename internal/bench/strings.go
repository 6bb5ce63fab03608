package bench

import (
	"sync"

	"github.com/puzpuzpuz/xsync/v4"
	"github.com/tidwall/buntdb"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// stringMap is the interface of the string workload.
type stringMap interface {
	// get returns the value. A copying implementation returns a copy.
	get(key string) (string, bool)
	// look reads the value without allocating a copy, and returns its length.
	look(key string) (int, bool)
	set(key, value string)
	remove(key string) bool
}

func stringWorkload() workload { return workload{"string", stringImpls(stringSteps)} }

func stringImpls(steps func(stringMap, data) []step) []impl {
	return []impl{
		newImpl(reside, func() stringMap { return resideStrings{store.New(store.Options{})} }, steps),
		newPeer(oneMap, func(c copying) stringMap { return mapStrings{newMaps[string](1, c)} }, steps),
		newPeer(manyMap, func(c copying) stringMap { return mapStrings{newMaps[string](shardCount, c)} }, steps),
		newPeer(syncMap, func(c copying) stringMap { return &syncStrings{copying: c} }, steps),
		newPeer(xsyncV4, func(c copying) stringMap { return xsyncStrings{xsync.NewMap[string, string](), c} }, steps),
		newPeer(bunt, func(c copying) stringMap { return buntStrings{openBunt(), c} }, steps),
	}
}

func stringSteps(m stringMap, d data) []step {
	return []step{
		{name: "set new", do: func(i int) { m.set(d.keys.at(i), d.values.at(i)) }},
		{name: "get, hit", do: func(i int) {
			v, ok := m.get(d.keys.at(i))
			must(ok && len(v) == textLen)
		}},
		{name: "look, hit", do: func(i int) {
			n, ok := m.look(d.keys.at(i))
			must(ok && n == textLen)
		}},
		{name: "get, miss", do: func(i int) {
			_, ok := m.get(d.absent.at(i))
			must(!ok)
		}},
		{name: "set existing", do: func(i int) { m.set(d.keys.at(i), d.others.at(i)) }},
		{name: "delete", do: func(i int) { must(m.remove(d.keys.at(i))) }},
	}
}

// length returns the result of a map lookup with the value replaced by its length.
func length(v string, ok bool) (int, bool) { return len(v), ok }

type resideStrings struct{ *store.Store }

func (r resideStrings) get(key string) (string, bool) {
	v, ok, err := types.NewString[string](r, key).Get(background)
	check(err)
	return v, ok
}

func (r resideStrings) look(key string) (int, bool) {
	var room [textLen]byte
	v, ok, err := types.NewString[string](r, key).AppendTo(background, room[:0])
	check(err)
	return len(v), ok
}

func (r resideStrings) set(key, value string) {
	check(types.NewString[string](r, key).Set(background, value))
}

func (r resideStrings) remove(key string) bool {
	ok, err := types.NewString[string](r, key).Delete(background)
	check(err)
	return ok
}

type mapStrings struct{ *maps[string] }

func (m mapStrings) get(key string) (string, bool) { return m.cloneResult(m.shardFor(key).load(key)) }
func (m mapStrings) look(key string) (int, bool)   { return length(m.shardFor(key).load(key)) }

func (m mapStrings) set(key, value string) {
	value = m.clone(value)
	s := m.shardFor(key)
	s.Lock()
	s.items[cloneIfNew(m.copying, s.items, key)] = value
	s.Unlock()
}

func (m mapStrings) remove(key string) bool {
	s := m.shardFor(key)
	s.Lock()
	_, ok := s.items[key]
	delete(s.items, key)
	s.Unlock()
	return ok
}

type syncStrings struct {
	sync.Map
	copying
}

func (m *syncStrings) get(key string) (string, bool) { return m.cloneResult(m.load(key)) }
func (m *syncStrings) look(key string) (int, bool)   { return length(m.load(key)) }

func (m *syncStrings) load(key string) (string, bool) {
	v, ok := m.Load(key)
	if !ok {
		return "", false
	}
	return v.(string), true
}

func (m *syncStrings) set(key, value string) { m.Store(m.clone(key), m.clone(value)) }

func (m *syncStrings) remove(key string) bool {
	_, ok := m.LoadAndDelete(key)
	return ok
}

type xsyncStrings struct {
	*xsync.Map[string, string]
	copying
}

func (m xsyncStrings) get(key string) (string, bool) { return m.cloneResult(m.Load(key)) }
func (m xsyncStrings) look(key string) (int, bool)   { return length(m.Load(key)) }
func (m xsyncStrings) set(key, value string)         { m.Store(m.clone(key), m.clone(value)) }

func (m xsyncStrings) remove(key string) bool {
	_, ok := m.LoadAndDelete(key)
	return ok
}

type buntStrings struct {
	*buntdb.DB
	copying
}

func openBunt() *buntdb.DB {
	db, err := buntdb.Open(":memory:")
	check(err)
	return db
}

func (b buntStrings) get(key string) (string, bool) { return b.cloneResult(b.load(key)) }
func (b buntStrings) look(key string) (int, bool)   { return length(b.load(key)) }

func (b buntStrings) load(key string) (v string, ok bool) {
	err := b.View(func(tx *buntdb.Tx) (err error) {
		v, err = tx.Get(key)
		return err
	})
	return v, found(err)
}

func (b buntStrings) set(key, value string) {
	check(b.Update(func(tx *buntdb.Tx) error {
		_, _, err := tx.Set(b.clone(key), b.clone(value), nil)
		return err
	}))
}

func (b buntStrings) remove(key string) bool {
	return found(b.Update(func(tx *buntdb.Tx) error {
		_, err := tx.Delete(key)
		return err
	}))
}

// found returns true if err is nil and false if it is buntdb.ErrNotFound. It panics on any other error.
func found(err error) bool {
	if err == buntdb.ErrNotFound {
		return false
	}
	check(err)
	return true
}
