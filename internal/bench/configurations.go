package bench

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// configurationSize is the number of elements with which the configurations are compared.
const configurationSize = 200_000

// configuration is a way to set up a store.
type configuration struct {
	name string
	open func() configuredStore
}

// bareConfig names the configuration with which the others are compared.
const bareConfig = "bare"

// configurations returns the compared configurations in table order.
func configurations() []configuration {
	return []configuration{
		{bareConfig, func() configuredStore { return configuredStore{Store: store.New(store.Options{})} }},
		{"log", openInTempDir},
		{"listener", openWithListener},
	}
}

// configuredStore is a store and its temporary directory, if it has one.
type configuredStore struct {
	*store.Store
	dir string
}

// Close closes the store and removes its directory.
func (s configuredStore) Close() error { return errors.Join(s.Store.Close(), os.RemoveAll(s.dir)) }

// openInTempDir opens a persistent store with the default options.
func openInTempDir() configuredStore {
	dir, err := os.MkdirTemp("", "reside-bench-")
	check(err)
	s, err := store.Open(dir, store.Options{})
	check(err)
	return configuredStore{s, dir}
}

// openWithListener returns an in-memory store with a subscription that no measured operation matches. The
// subscription ends when the store is closed.
func openWithListener() configuredStore {
	s := store.New(store.Options{})
	_, err := s.EventsWith(background, "session:*", store.EventOptions{Names: []store.EventName{store.EventExpired}})
	check(err)
	return configuredStore{Store: s}
}

// storeOp is an operation that is measured in each configuration.
type storeOp struct {
	name    string
	fill    elementFunc // creates element i, and is not timed
	do      elementFunc // can be repeated after fill
	divisor int         // shortens the table run of a slow operation to 1/divisor of the elements; 0 means 1
}

// elementFunc performs an operation on element i of d.
type elementFunc func(s *store.Store, d *data, i int)

// Names of the operations that the ratio table refers to.
const (
	opSet    = "Set"
	opSetTTL = "Set with TTL"
	opView   = "View of 2 keys"
)

// storeOps returns the measured operations in table order.
func storeOps() []storeOp {
	set := func(s *store.Store, d *data, i int) { resideStrings{s}.set(d.keys.at(i), d.values.at(i)) }
	overwrite := func(s *store.Store, d *data, i int) { resideStrings{s}.set(d.keys.at(i), d.others.at(i)) }
	setTTL := func(s *store.Store, d *data, i int) {
		resideDatabase{s}.setFor(d.keys.at(i), d.values.at(i), time.Hour)
	}
	overwriteTTL := func(s *store.Store, d *data, i int) {
		resideDatabase{s}.setFor(d.keys.at(i), d.others.at(i), time.Hour)
	}
	incr := func(s *store.Store, d *data, i int) { must(resideCounters{s}.incr(d.keys.at(i)) > 0) }
	push := func(s *store.Store, d *data, i int) {
		must(resideQueues{s}.push(d.collectionKey(i, queueSize), d.values.at(i)) > 0)
	}
	addField := func(s *store.Store, d *data, i int) {
		must(resideHashes{s}.set(d.collectionKey(i, 10), d.keys.at(i), d.values.at(i)))
	}
	overwriteField := func(s *store.Store, d *data, i int) {
		must(!resideHashes{s}.set(d.collectionKey(i, 10), d.keys.at(i), d.others.at(i)))
	}
	update := func(s *store.Store, d *data, i int) { transfer(s, d.keys.at(i), d.secondKey(i)) }
	view := func(s *store.Store, d *data, i int) {
		must(resideDatabase{s}.view(d.keys.at(i), d.secondKey(i)) == 2*textLen)
	}
	return []storeOp{
		{name: opSet, fill: set, do: overwrite},
		{name: opSetTTL, fill: setTTL, do: overwriteTTL},
		{name: "Incr", fill: incr, do: incr},
		{name: "HSET", fill: addField, do: overwriteField},
		{name: "PushBack", fill: push, do: push},
		{name: "Update of 2 counters", fill: incr, do: update, divisor: 4},
		{name: opView, fill: set, do: view, divisor: 4},
	}
}

// transfer decrements one counter and increments another in a transaction.
func transfer(s *store.Store, from, to string) {
	check(s.Update(background, func(ctx context.Context, tx *store.Tx) error {
		if _, err := types.NewCounter(tx, from).Decr(ctx); err != nil {
			return err
		}
		_, err := types.NewCounter(tx, to).Incr(ctx)
		return err
	}, from, to))
}

// Indexes of the steps of storeOp.in.
const (
	fillStep = iota
	timedStep
)

// in returns the operation in the configuration c as an implementation with two steps.
func (op storeOp) in(c configuration) impl {
	return newImpl(c.name, c.open, func(s configuredStore, d data) []step {
		return []step{
			fillStep:  {name: "fill", do: func(i int) { op.fill(s.Store, &d, i) }},
			timedStep: {name: op.name, do: func(i int) { op.do(s.Store, &d, i) }},
		}
	})
}

// measure fills a store with the configuration c, and times the operation once with 1 and once with 4 goroutines.
// The function cpuTime returns the CPU time of the process. The store is closed before measure returns, so that its
// background work is not charged to the next configuration.
func (op storeOp) measure(c configuration, d data, cpuTime func() time.Duration) (all []sample) {
	steps, end := op.in(c).open(d)
	defer end()
	runConfig{d, 1, wallClock()}.runParallel(d.order(0), steps[fillStep].do)
	calls := d.count / max(op.divisor, 1)
	perOp := func(t time.Duration) float64 { return float64(t.Nanoseconds()) / float64(calls) }
	for _, workers := range []int{1, 4} {
		order := d.order(uint64(workers))[:calls]
		runtime.GC()
		before := cpuTime()
		took := runConfig{d, workers, wallClock()}.runParallel(order, steps[timedStep].do)
		values := []value{{perOp(took), wallUnit}, {perOp(cpuTime() - before), cpuUnit}}
		all = append(all, sample{"Configurations", configurationKeys(op.name, c.name, workers), d.count, values})
	}
	return all
}

// measureConfigurations measures each operation the given number of times, alternating between the configurations.
func measureConfigurations(ops []storeOp, d data, times int, cpuTime func() time.Duration) (all []sample) {
	for range times {
		for _, op := range ops {
			for _, c := range configurations() {
				all = append(all, op.measure(c, d, cpuTime)...)
			}
		}
	}
	return all
}

func configurationKeys(op, config string, workers int) []keyValue {
	return []keyValue{keyed("op", op), keyed("config", config), keyed("g", strconv.Itoa(workers))}
}
