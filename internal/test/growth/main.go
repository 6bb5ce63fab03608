// Growth checks that the cost of each call of packages types and store grows no faster than its doc comment says.
//
// It finds the calls in the packages' source, so a new method is either checked or reported. It derives a call's
// arguments from their types and names (args.go), and its complexity from the first O(...) in its comment (api.go).
// rules.go lists the calls for which that is not enough. Each call runs on data of two sizes, in each scenario of
// fixture.go that applies to its receiver.
//
// A cost is the number of bytes that a call allocates and of basic blocks that it executes. The second bounds its work
// under a lock. It comes from the counters of a coverage build, so it is independent of the machine's load, and costs
// other builds nothing. Copying memory within a block is not counted. The costs must meet these conditions:
//
//   - A call whose complexity is constant or logarithmic, or depends only on its request, costs about the same at both
//     sizes. Any other call costs at most about linearly more.
//   - The first element of a loop costs about the same at both sizes, because its batch is bounded.
//   - Open loops add little to the cost of a call. On a sorted set, many loops add no more than a few do.
//
// TestGrowth builds and runs the program. With -short, it checks only allocations, which needs no build, and only in
// two scenarios. To print the costs of some calls, run this command in the repository's root:
//
//	go run -cover -covermode=atomic -coverpkg=./... ./internal/test/growth -v -run Hash.Set
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"

	"github.com/residedb/reside/store"
)

func main() {
	pattern := flag.String("run", "", "check only the calls that match this regular expression")
	verbose := flag.Bool("v", false, "print all costs")
	flag.Parse()

	c := checker{selected: regexp.MustCompile(*pattern), scenarios: scenarios, countBlocks: true, log: io.Discard}
	if *verbose {
		c.log = os.Stdout
	}
	findings := c.run(".")
	for _, finding := range findings {
		fmt.Println(finding)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// A checker measures calls and compares their costs.
type checker struct {
	selected    *regexp.Regexp
	scenarios   []*scenario
	countBlocks bool // the program is a coverage build
	log         io.Writer

	templates templates
	findings  []string
}

// run checks the selected calls, whose source is below the directory root, and returns the violations.
func (c *checker) run(root string) []string {
	// A garbage collection, or a move to another processor, would empty the pools that a first call has filled.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	c.templates = templates{}
	defer c.templates.close()
	calls, problems := listCalls(root)
	c.findings = problems
	for _, call := range calls {
		if c.selected.MatchString(call.name) {
			c.check(call)
		}
	}
	return c.findings
}

// check runs call in its scenarios.
func (c *checker) check(call *call) {
	for _, in := range c.scenarios {
		if !call.runsIn(in) {
			continue
		}
		collectGarbage()

		// A write may happen to be the one that rehashes a segment, whose cost is amortized. A fault shows at any size.
		err := c.compare(call, in, in.large)
		if err != nil {
			err = c.compare(call, in, in.large+in.large/10)
		}
		if err != nil {
			c.findings = append(c.findings, fmt.Sprintf("%s on %s, %s: %v", call.name, call.subject.data.name, in.name, err))
		}
	}
}

// compare returns an error if call costs too much more for n elements than for the scenario's smaller size.
func (c *checker) compare(call *call, in *scenario, n int) (err error) {
	// Each run fills pools and caches, so a run that sets a limit comes before the one that must meet it.
	var alone result
	if in.loops > 0 {
		if alone, err = c.measure(call, plain, n); err != nil {
			return err
		}
	}

	// The smaller size runs twice, because a first call can cost enough to hide the growth.
	var results [3]result
	for i, size := range [...]int{in.small, in.small, n} {
		results[i], err = c.measure(call, in, size)
		if err != nil {
			return fmt.Errorf("%w; give the call other arguments in rules.go", err)
		}
	}
	small := results[1]
	large := results[2]
	fmt.Fprintf(c.log, "%s on %s, %s: %v, then %v\n", call.name, call.subject.data.name, in.name, small.total, large.total)

	factor := 1
	if call.isLinear() {
		factor = 3 * n / in.small // only small results fit in pooled buffers
	}
	if !large.total.isWithin(small.total, factor, in) {
		return fmt.Errorf("its complexity is %s, but it costs %v for %d elements, and %v for %d",
			call.complexity, small.total, in.small, large.total, n)
	}

	// A loop may need many batches to get past expired elements.
	if in.live == nil && !large.first.isWithin(small.first, 1, in) {
		return fmt.Errorf("its first element costs %v among %d, and %v among %d", small.first, in.small, large.first, n)
	}

	if in.loops > 0 && !large.total.isWithin(alone.total, 1, in) {
		return fmt.Errorf("it costs %v, but only %v without the loops", large.total, alone.total)
	}
	if in.loops > 0 && call.subject.data.loopsShare {
		return c.compareLoops(call, in, n, large.total)
	}
	return nil
}

// compareLoops returns an error if call costs more beside many loops than few, its cost beside those of the scenario.
func (c *checker) compareLoops(call *call, in *scenario, n int, few cost) error {
	crowded := *in
	crowded.loops = manyLoops
	many, err := c.measure(call, &crowded, n)
	if err != nil {
		return err
	}
	if !many.total.isCloseTo(few) {
		return fmt.Errorf("it costs %v beside %d loops in each direction, but only %v beside %d",
			many.total, crowded.loops, few, in.loops)
	}
	return nil
}

// A result is the cost of a call.
type result struct {
	total cost
	first cost // of the first element, if the call returns an iterator
}

// measure runs call on new data with n elements.
func (c *checker) measure(call *call, in *scenario, n int) (r result, err error) {
	f := newFixture(c.templates, call.subject.data, in, n)
	defer f.close()
	if !in.inTx {
		return c.measureOn(call, f)
	}
	check(f.store.Update(ctx, func(_ context.Context, tx *store.Tx) error {
		f.db = tx
		r, err = c.measureOn(call, f)
		return nil
	}, mainKey, otherKey))
	return r, err
}

func (c *checker) measureOn(call *call, f *fixture) (r result, err error) {
	if call.prepare != nil {
		call.prepare(f)
	}
	fn := call.bind(f)
	args, err := call.arguments(f, fn.Type())
	if err != nil {
		return r, err
	}
	if call.amortized {
		fn.Call(args)
	}

	var out []reflect.Value
	r.total = c.costOf(func() { out = fn.Call(args) })
	if len(out) > 0 {
		err, _ = reflect.TypeAssert[error](out[len(out)-1])
	}
	if len(out) == 1 && out[0].Kind() == reflect.Func && out[0].Type().CanSeq2() {
		r.first = c.costOf(func() { err = pull(out[0], 1) })

		// Some loops would wait at the end of the data.
		r.total = c.costOf(func() { err = pull(out[0], f.n/4) })
	}
	if f.live != nil {
		return r, nil // the call may need an element that has expired
	}
	return r, err
}

// pull reads up to n elements from the iterator seq, and returns the first error among them.
func pull(seq reflect.Value, n int) error {
	for _, second := range seq.Seq2() {
		if err, failed := reflect.TypeAssert[error](second); failed {
			return err
		}
		n--
		if n == 0 {
			break
		}
	}
	return nil
}

// collectGarbage runs the garbage collector if the heap has become large.
func collectGarbage() {
	const limit = 400 << 20
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	if m.HeapAlloc > limit {
		runtime.GC()
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
