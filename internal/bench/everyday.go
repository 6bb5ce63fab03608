package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/store"
)

// The scale of the everyday operations. The limiter's burst and the number of keys allow at most 10 rounds in total.
const (
	everydayCalls = 100_000 // per round
	warmupRounds  = 3
	timedRounds   = 5
	hotKeys       = 1000
)

// everydayOp is a common operation of a service, compared with one peer.
type everydayOp struct {
	name, peer string
	floor      float64 // minimum ratio of the peer's time to Reside's
	parallel   bool    // Reside's side uses 4 goroutines, and the table shows wall time
	setup      everydaySetup
}

// everydaySetup prepares both sides of an operation, and returns the functions that make call number i.
type everydaySetup func(e *everydayRun) (ours, theirs func(i int))

// everydayData is the input of the everyday operations.
type everydayData struct {
	calls int // calls per round, at least hotKeys
	keys  []string
	raw   [][]byte // the same keys, for fastcache
}

func newEverydayData(n int) everydayData {
	d := everydayData{n, make([]string, 10*n), make([][]byte, 10*n)}
	random := rand.New(rand.NewPCG(1, 0))
	for i := range d.keys {
		d.keys[i] = fmt.Sprintf("session:%016x", random.Uint64())
		d.raw[i] = []byte(d.keys[i])
	}
	return d
}

// pick maps i to a pseudorandom index below d.n.
func (d *everydayData) pick(i int) int { return int(uint32(i) * 2654435761 % uint32(d.calls)) }

// scaled converts a capacity that suits everydayCalls to one that suits d.n.
func (d *everydayData) scaled(capacity int64) int64 { return capacity * int64(d.calls) / everydayCalls }

// everydayRun holds the state of one operation's measurement.
type everydayRun struct {
	everydayData
	ctx      context.Context // has a value and a deadline, like a request's context
	checks   []func()        // run after the warm-up and after each timed round
	cleanups []func()        // run in reverse order, after ctx is canceled
}

// newStore returns a store that is closed at the end of the run.
func (e *everydayRun) newStore(o store.Options) *store.Store {
	s := store.New(o)
	e.cleanups = append(e.cleanups, func() { check(s.Close()) })
	return s
}

// mustGrow requires counter to increase during the warm-up and during each timed round.
func (e *everydayRun) mustGrow(counter func() int64) {
	var last int64
	e.checks = append(e.checks, func() {
		now := counter()
		must(now > last)
		last = now
	})
}

// measure alternates between the two sides, and returns a sample for each side in each timed round. The function
// cpuTime returns the CPU time of the process.
func (op everydayOp) measure(data everydayData, cpuTime func() time.Duration) (all []sample) {
	type requestKey struct{}
	ctx, cancel := context.WithTimeout(context.WithValue(background, requestKey{}, 1), time.Hour)
	bench := &everydayRun{everydayData: data, ctx: ctx}
	defer func() {
		cancel()
		for _, cleanup := range slices.Backward(bench.cleanups) {
			cleanup()
		}
	}()
	ours, theirs := op.setup(bench)
	order := make([]int32, data.calls)
	workers := 1
	if op.parallel {
		workers = 4
	}
	perOp := func(t time.Duration) float64 { return float64(t.Nanoseconds()) / float64(data.calls) }
	run := func(peer string, workers int, do func(int)) sample {
		runtime.GC()
		before := cpuTime()
		took := runConfig{workers: workers, clock: wallClock()}.runParallel(order, do)
		values := []value{{perOp(took), wallUnit}, {perOp(cpuTime() - before), cpuUnit}}
		return sample{"Everyday", everydayKeys(op.name, peer), data.calls, values}
	}
	for round := range warmupRounds + timedRounds {
		for i := range order {
			order[i] = int32(round*data.calls + i)
		}
		all = append(all, run(reside, workers, ours), run(op.peer, 1, theirs))
		if round >= warmupRounds-1 {
			for _, verify := range bench.checks {
				verify()
			}
		}
	}
	return all[2*warmupRounds:]
}

func everydayKeys(op, peer string) []keyValue {
	return []keyValue{keyed("op", op), keyed("peer", peer)}
}

// figures returns the median nanoseconds per call of both sides, and the ratio of the peer's time to Reside's.
// They are NaN if the operation was not measured.
func (op everydayOp) figures(r results) (ours, theirs, ratio float64) {
	unit := cpuUnit
	if op.parallel {
		unit = wallUnit
	}
	own := everydayKeys(op.name, reside)
	peer := everydayKeys(op.name, op.peer)
	return median(r.pick(unit, own...)), median(r.pick(unit, peer...)), r.ratio(unit, peer, own)
}

// everydayTable formats the measured operations as a Markdown table.
func everydayTable(r results) string {
	var b strings.Builder
	b.WriteString("| Operation | Reside | Peer |\n|---|---|---|\n")
	for _, op := range everydayOps() {
		if ours, theirs, ratio := op.figures(r); ours >= 0 {
			fmt.Fprintf(&b, "| %s | %s | %s: %s%s |\n",
				op.name, formatNanoseconds(ours), op.peer, formatNanoseconds(theirs), formatRatio(ratio))
		}
	}
	return b.String()
}
