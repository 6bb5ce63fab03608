package main

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A scenario is a condition under which calls are measured.
type scenario struct {
	name         string
	small, large int                 // the two numbers of elements
	applies      func(*dataset) bool // nil for all

	elementSize int   // in bytes; 0 for short elements
	extraBytes  int64 // a tolerance for the elements' size
	inTx        bool  // the call runs in Store.Update, which keeps an undo log
	loops       int   // the number of open loops on each key, in each direction
	live        *int  // if not nil, all but this number of the fields and of the other keys have expired
}

// The smaller size is above the limits of the compact encodings, and the larger one is far enough from it.
const (
	smallSize = 600
	largeSize = 12 * smallSize
)

// manyLoops replaces scenario.loops to check that the cost of a call does not depend on it.
const manyLoops = 24

var (
	plain         = &scenario{name: "alone", small: smallSize, large: largeSize}
	inTransaction = &scenario{name: "in a transaction", small: smallSize, large: largeSize, inTx: true}
	mostlyExpired = expiredBut("mostly expired", 64)
	allExpired    = expiredBut("all expired", 0)

	besideLoops = &scenario{
		name: "beside loops", small: smallSize, large: largeSize, loops: 2,
		applies: func(d *dataset) bool { return d.loops != nil },
	}

	// The smaller data fills a batch of 1 MiB, and the larger one a batch of 128 elements.
	largeElements = &scenario{
		name: "with large elements", small: 20, large: 160, elementSize: 64 << 10, extraBytes: 1 << 20,
		applies: func(d *dataset) bool { return d.hasElements },
	}

	scenarios = []*scenario{plain, inTransaction, mostlyExpired, allExpired, besideLoops, largeElements}
)

func expiredBut(name string, live int) *scenario {
	expires := func(d *dataset) bool { return d.expires }
	return &scenario{name: name, small: smallSize, large: largeSize, live: &live, applies: expires}
}

// Both keys have the same data. A call gets the second if it takes another handle or a destination.
const (
	mainKey  = "a"
	otherKey = "b"
)

// A dataset is a kind of value on which calls run.
type dataset struct {
	name        string
	fill        func(f *fixture, key string) // may be nil
	loops       func(f *fixture, key string) // opens a loop in each direction; may be nil
	loopsShare  bool                         // the loops share what a write saves, so their number does not affect its cost
	hasElements bool                         // they come from fixture.element
	expires     bool                         // fill honors scenario.live
	withKeys    bool                         // the store also has as many other keys as the value has elements
}

// A fixture is a store with a dataset of n elements.
type fixture struct {
	*scenario
	data     *dataset
	n        int
	store    *store.Store
	db       store.DB // the store, or a transaction
	cleanups []func()
}

var (
	ctx   = context.Background()
	start = time.Unix(1_800_000_000, 0)
)

// A stoppedClock never fires its timers, so nothing expires in the background.
type stoppedClock time.Time

func (c stoppedClock) Now() time.Time                              { return time.Time(c) }
func (c stoppedClock) AfterFunc(time.Duration, func()) store.Timer { return c }
func (stoppedClock) Stop() bool                                    { return true }

// templates holds a filled store for each fixture, because copying it takes much less time than filling another.
type templates map[templateID]*store.Store

type templateID struct {
	data           *dataset
	live           *int
	n, elementSize int
}

const templateKey = "template"

func (all templates) close() {
	for _, s := range all {
		check(s.Close())
	}
	clear(all)
}

// get returns the template for f.
func (all templates) get(f fixture) *store.Store {
	id := templateID{f.data, f.live, f.n, f.elementSize}
	if s := all[id]; s != nil {
		return s
	}

	f.store = store.New(store.Options{Clock: stoppedClock(start)})
	if f.data.fill != nil {
		f.data.fill(&f, templateKey)
	}
	for i := 0; f.data.withKeys && i < f.n; i++ {
		check(types.NewString[int](f.store, f.element(i)).SetFor(ctx, i, f.ttl(i)))
	}
	all[id] = f.store
	return f.store
}

// newFixture returns a fixture whose clock is a minute past start.
func newFixture(all templates, data *dataset, in *scenario, n int) *fixture {
	f := &fixture{scenario: in, data: data, n: n}
	var o store.Options
	bridge.OptionsOf(&o).Engine = bridge.Engine(all.get(*f)).Fork(clocks.Adapt(stoppedClock(start.Add(time.Minute))))
	f.store = store.New(o)
	f.db = f.store

	// A fork shares its values until their first write, which would then have to copy one.
	for _, key := range []string{mainKey, otherKey} {
		must(f.store.Copy(ctx, templateKey, key))
		for range in.loops {
			data.loops(f, key)
		}
	}
	must(f.store.Delete(ctx, templateKey))
	return f
}

func (f *fixture) close() {
	for _, cleanup := range f.cleanups {
		cleanup()
	}
	check(f.store.Close())
}

// element returns element i.
func (f *fixture) element(i int) string {
	return fmt.Sprintf("%012d", i) + strings.Repeat(" ", f.elementSize)
}

func (f *fixture) elements() []string {
	all := make([]string, f.n)
	for i := range all {
		all[i] = f.element(i)
	}
	return all
}

// ttl returns the TTL of element i, counted from start.
func (f *fixture) ttl(i int) time.Duration {
	if f.live != nil && i >= *f.live {
		return time.Second
	}
	return 2 * time.Hour
}

func (f *fixture) entryID(i int) types.EntryID { return types.EntryID{Ms: uint64(i + 1)} }

// point returns the position of element i, on a grid that is about 10 km wide.
func point(i int) types.Point { return types.Point{Lon: float64(i%100) / 10, Lat: float64(i/100) / 10} }

// openLoop starts a loop that lasts as long as f, and returns its first element.
func openLoop[E any](f *fixture, all iter.Seq2[E, error]) E {
	next, stop := iter.Pull2(all)
	f.cleanups = append(f.cleanups, stop)
	first, err, _ := next()
	return must(first, err)
}

var (
	nothing = &dataset{name: "no data"}

	list = &dataset{
		name: "a list", hasElements: true,
		fill: func(f *fixture, key string) { must(types.NewList[string](f.store, key).PushBack(ctx, f.elements()...)) },
		loops: func(f *fixture, key string) {
			openLoop(f, types.NewList[string](f.store, key).All(ctx))
			openLoop(f, types.NewList[string](f.store, key).Backward(ctx))
		},
	}

	set = &dataset{
		name: "a set", hasElements: true,
		fill:  func(f *fixture, key string) { must(types.NewSet[string](f.store, key).Add(ctx, f.elements()...)) },
		loops: func(f *fixture, key string) { openLoop(f, types.NewSet[string](f.store, key).All(ctx)) },
	}

	zset = &dataset{
		name: "a sorted set", hasElements: true,
		fill: func(f *fixture, key string) {
			for i := range f.n {
				must(types.NewZSet[string](f.store, key).Add(ctx, f.element(i), float64(i)))
			}
		},
		loops: zsetLoops, loopsShare: true,
	}

	geo = &dataset{
		name: "locations",
		fill: func(f *fixture, key string) {
			for i := range f.n {
				must(types.NewGeo[string](f.store, key).Add(ctx, types.Location[string]{Member: f.element(i), At: point(i)}))
			}
		},
		loops: zsetLoops, loopsShare: true,
	}

	hash = &dataset{
		name: "a hash", hasElements: true, expires: true,
		fill: func(f *fixture, key string) {
			for i := range f.n {
				var o types.HSetOptions
				if f.live != nil {
					o.Expiry = types.After(f.ttl(i))
				}
				field := types.Pair[string, string]{Key: f.element(i), Value: "1"}
				must(types.NewHash[string, string](f.store, key).SetWith(ctx, o, field))
			}
		},
		loops: func(f *fixture, key string) { openLoop(f, types.NewHash[string, string](f.store, key).All(ctx)) },
	}

	// Half of the entries are pending.
	stream = &dataset{
		name: "a stream", hasElements: true,
		fill: func(f *fixture, key string) {
			s := types.NewStream[string](f.store, key)
			for i := range f.n {
				check(s.AddAs(ctx, f.entryID(i), f.element(i)))
			}
			must(s.Group("group").Create(ctx, types.EntryID{}))
			for m, err := range s.Group("group").Messages(ctx, "other") {
				if must(m, err).ID == f.entryID(f.n/2) {
					break
				}
			}
		},
		loops: func(f *fixture, key string) { openLoop(f, types.NewStream[string](f.store, key).Backward(ctx)) },
	}

	text = &dataset{name: "a long string", fill: func(f *fixture, key string) {
		check(types.NewString[string](f.store, key).Set(ctx, strings.Join(f.elements(), "")))
	}}

	counter = &dataset{name: "a number", withKeys: true, fill: func(f *fixture, key string) {
		must(types.NewCounter(f.store, key).Incr(ctx))
	}}

	hyperLogLog = &dataset{name: "a HyperLogLog", fill: func(f *fixture, key string) {
		// The dense encoding has the same size for any number of elements.
		h := types.NewHyperLogLog[int](f.store, key)
		for i := range 5000 + f.n {
			must(h.Add(ctx, i))
		}
	}}

	bloomFilter = &dataset{name: "a Bloom filter", fill: func(f *fixture, key string) {
		must(types.NewBloomFilter[string](f.store, key).AddEach(ctx, f.elements()...))
	}}

	document = &dataset{name: "a document", fill: func(f *fixture, key string) {
		fields := map[string]any{"few": []int{1}, "number": 1}
		for _, name := range f.elements() {
			fields[name] = 1
		}
		check(types.NewDocument[map[string]any](f.store, key).Set(ctx, fields))
	}}
)

func zsetLoops(f *fixture, key string) {
	openLoop(f, types.NewZSet[string](f.store, key).All(ctx))
	openLoop(f, types.NewZSet[string](f.store, key).Backward(ctx))
}

// amongKeys returns a dataset that has d and many other keys.
func amongKeys(d *dataset) *dataset {
	among := *d
	among.name += " among keys"
	among.withKeys = true
	return &among
}
