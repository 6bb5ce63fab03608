package bench

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The scale of the measurement of calls beside slow calls.
const (
	pauseElements = 1_000_000 // strings, fields of the hash and members of the sorted set
	pauseValueLen = 100
	probeInterval = 50 * time.Microsecond
	slowTxTime    = 50 * time.Millisecond
	slowUpdates   = 20 // the idle period and the long View last as long as this many Updates
	viewedKeys    = 200
	parallelViews = 8
)

// The units of the results, all in milliseconds.
const (
	tailUnit = "p99.9-ms" // 99.9th percentile of the latency
	maxUnit  = "max-ms"   // maximum latency
	workUnit = "work-ms"  // duration of the slow work
)

// pauseCase is one row of the table of calls beside slow calls.
type pauseCase struct {
	name  string
	unit  string  // the figure that is limited, or "" if there is no limit
	limit float64 // in milliseconds
	run   pauseFunc
}

// A pauseFunc runs slow work once. It returns the latency of each probing call and the duration of the work, in
// milliseconds.
type pauseFunc func(p *pauseStore) (latencies []float64, took float64)

func pauseCases() []pauseCase {
	return []pauseCase{
		{"Set, idle", "", 0, beside((*pauseStore).set, (*pauseStore).idle)},
		{"Set during Save", tailUnit, 2, beside((*pauseStore).set, (*pauseStore).save)},
		{"Hash.Set in the large hash during Save", tailUnit, 2, beside((*pauseStore).setField, (*pauseStore).save)},
		{"Get beside 20 Updates of 50 ms on another key", tailUnit, 2, beside((*pauseStore).get, (*pauseStore).updates)},
		{"Set beside a View of 200 other keys", tailUnit, 2, beside((*pauseStore).set, (*pauseStore).longView)},
		{"Set beside Entries of the large hash", maxUnit, 30, beside((*pauseStore).set, (*pauseStore).entries)},
		{"View of 50 ms, 8 at once on one key", maxUnit, 150, (*pauseStore).concurrentViews},
		{"Save without other callers", "", 0, func(p *pauseStore) ([]float64, float64) { return nil, ms(p.save) }},
	}
}

// pauseStore is a persistent store that holds n strings, a hash of n fields and a sorted set of n members.
type pauseStore struct {
	db     *store.Store
	count  int
	txTime time.Duration // how long a slow transaction sleeps
	keys   texts         // of the strings; also the fields and the members
	txKeys []string      // used only by the slow transactions
	hash   types.Hash[string, string]
	digits string // the values are substrings of it
	writes int    // number of values written so far
}

// openPauseStore creates and fills a store in the empty directory dir. The caller must close it.
func openPauseStore(dir string, n int, txTime time.Duration) *pauseStore {
	// An automatic snapshot would disturb the other rows, and make Save fail with ErrSaving.
	db, err := store.Open(dir, store.Options{Save: []store.SaveRule{}, GrowthPercent: -1})
	check(err)
	p := &pauseStore{
		db: db, count: n, txTime: txTime, keys: textsOf("key", n),
		hash:   types.NewHash[string, string](db, "hash"),
		digits: strings.Repeat("0123456789", pauseValueLen/10+1),
	}
	zset := types.NewZSet[string](db, "zset")
	for i := range n {
		p.set(i)
		p.setField(i)
		_, err := zset.Add(background, p.keys.at(i), float64(i))
		check(err)
	}
	for i := range viewedKeys {
		p.txKeys = append(p.txKeys, fmt.Sprint("account:", i))
		check(types.NewString[string](db, p.txKeys[i]).Set(background, p.nextValue()))
	}
	p.save() // so that the log of the initial data is not being written during the first row
	return p
}

func (p *pauseStore) close() { check(p.db.Close()) }

// nextValue returns one of ten values in turn, so that most writes change the stored bytes.
func (p *pauseStore) nextValue() string {
	p.writes++
	return p.digits[p.writes%10:][:pauseValueLen]
}

func (p *pauseStore) set(i int) {
	check(types.NewString[string](p.db, p.keys.at(i)).Set(background, p.nextValue()))
}

func (p *pauseStore) get(i int) { mustRead(background, types.NewString[string](p.db, p.keys.at(i))) }

// mustRead reads s, and panics if it does not exist.
func mustRead(ctx context.Context, s types.String[string]) {
	_, ok, err := s.Get(ctx)
	check(err)
	must(ok)
}

func (p *pauseStore) setField(i int) {
	_, err := p.hash.Set(background, p.keys.at(i), p.nextValue())
	check(err)
}

func (p *pauseStore) idle() { time.Sleep(slowUpdates * p.txTime) }

func (p *pauseStore) save() { check(p.db.Save(background)) }

func (p *pauseStore) entries() {
	all, err := p.hash.Entries(background)
	check(err)
	must(len(all) == p.count)
}

// updates runs a series of slow Updates on one key.
func (p *pauseStore) updates() {
	for range slowUpdates {
		check(p.db.Update(background, func(ctx context.Context, tx *store.Tx) error {
			err := types.NewString[string](tx, p.txKeys[0]).Set(ctx, "updated")
			time.Sleep(p.txTime)
			return err
		}, p.txKeys[0]))
	}
}

// view runs a View that reads keys and then stays open for the duration d.
func (p *pauseStore) view(d time.Duration, keys ...string) {
	check(p.db.View(background, func(ctx context.Context, tx *store.Tx) error {
		for _, key := range keys {
			mustRead(ctx, types.NewString[string](tx, key))
		}
		time.Sleep(d)
		return nil
	}, keys...))
}

func (p *pauseStore) longView() { p.view(slowUpdates*p.txTime, p.txKeys...) }

// concurrentViews is a pauseFunc that starts several slow Views of one key at once. The Views are both the probing
// calls and the slow work.
func (p *pauseStore) concurrentViews() (latencies []float64, took float64) {
	latencies = make([]float64, parallelViews)
	return latencies, ms(func() {
		var all sync.WaitGroup
		for i := range latencies {
			all.Go(func() { latencies[i] = ms(func() { p.view(p.txTime, p.txKeys[0]) }) })
		}
		all.Wait()
	})
}

// beside returns a pauseFunc that calls probe every probeInterval while work runs, and at least once. Each call gets
// the index of another element. Keys are assigned to stripes by their hash, so a thousand calls reach every stripe.
func beside(probe func(p *pauseStore, i int), work func(p *pauseStore)) pauseFunc {
	return func(p *pauseStore) (latencies []float64, took float64) {
		const stride = 7919 // a prime, which spreads the calls over all elements
		done := make(chan float64, 1)
		go func() { done <- ms(func() { work(p) }) }()
		for i := 0; len(latencies) == 0 || len(done) == 0; i = (i + stride) % p.count {
			began := time.Now()
			probe(p, i)
			latencies = append(latencies, time.Since(began).Seconds()*1000)
			for time.Since(began) < probeInterval {
				continue // time.Sleep is too coarse for this interval
			}
		}
		return latencies, <-done
	}
}

// measure runs the case once.
func (c pauseCase) measure(p *pauseStore) sample {
	runtime.GC()
	latencies, took := c.run(p)
	return c.sample(p.count, latencies, took)
}

// sample summarizes one run on a store of n elements. It sorts latencies.
func (c pauseCase) sample(n int, latencies []float64, took float64) sample {
	values := []value{{took, workUnit}}
	if calls := len(latencies); calls > 0 {
		slices.Sort(latencies)
		values = append(values, value{latencies[calls-1-calls/1000], tailUnit}, value{latencies[calls-1], maxUnit})
	}
	return sample{"Pauses", []keyValue{keyed("op", c.name)}, n, values}
}

// figure returns the median of the case's results in the given unit, or NaN if there are none.
func (c pauseCase) figure(r results, unit string) float64 {
	return median(r.pick(unit, keyed("op", c.name)))
}

// pausesTable formats the measured cases as a Markdown table.
func pausesTable(r results) string {
	var b strings.Builder
	b.WriteString("| Call | 99.9th percentile (ms) | Maximum (ms) | Duration of the slow work (ms) |\n|---|---|---|---|\n")
	for _, c := range pauseCases() {
		if math.IsNaN(c.figure(r, workUnit)) {
			continue
		}
		b.WriteString("| " + c.name)
		for _, unit := range []string{tailUnit, maxUnit, workUnit} {
			b.WriteString(" | " + brief(c.figure(r, unit)))
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
