package bench

import (
	"math"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"time"
)

// maxGCTime is the CPU time allowed for one garbage collection with gcKeys string keys in a store, and is scaled
// down for fewer keys. baseGCTime is the additional allowance for an empty store.
const (
	maxGCTime  = 20 * time.Millisecond
	gcKeys     = 5_000_000
	baseGCTime = time.Millisecond
)

// collectionRuns is how many collections are measured.
const collectionRuns = 5

// collectionTime returns the CPU time of one garbage collection. It takes the minimum of several, because other
// load on the machine inflates the time.
func collectionTime() time.Duration {
	runtime.GC() // finish any cycle in progress
	least := math.Inf(1)
	for range collectionRuns {
		before := collectorTime()
		runtime.GC()
		least = min(least, collectorTime()-before)
	}
	return time.Duration(least * float64(time.Second))
}

// collectorTime returns the total CPU time used by the garbage collector, in seconds.
func collectorTime() float64 {
	total := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}}
	metrics.Read(total)
	return total[0].Value.Float64()
}

// collections fills each of the named implementations with strings and measures one garbage collection.
func collections(d data, names ...string) (all []sample) {
	for _, e := range append(stringWorkload().impls, fastcacheStrings()) {
		if slices.Contains(names, e.name) {
			end := fillFirst(e, d)
			took := collectionTime()
			end()
			all = append(all, sample{"Collection", gcKeysOf(d.count, e.name), collectionRuns, []value{{took.Seconds() * 1000, "cpu-ms/gc"}}})
		}
	}
	return all
}

// fillFirst opens the implementation e and fills it with d by running the first step of its workload. It returns a
// function that closes the implementation.
func fillFirst(e impl, d data) (end func()) {
	steps, end := e.open(d)
	for i := range d.count {
		steps[0].do(i)
	}
	return end
}

func gcKeysOf(n int, peer string) []keyValue {
	return []keyValue{keyed("keys", strconv.Itoa(n)), keyed("peer", peer)}
}

// gcLimit returns the CPU time allowed for a garbage collection with n keys.
func gcLimit(n int) time.Duration {
	return baseGCTime + maxGCTime*time.Duration(n)/gcKeys
}

// gcPeers returns the peers of the published measurement.
func gcPeers() []string { return []string{fastcachePeer, oneMap} }

// collectionOf compares one garbage collection with n keys.
func collectionOf(r results, n int) comparison {
	return comparison{r, "cpu-ms/gc", func(peer string) []keyValue { return gcKeysOf(n, peer) }}
}

// gcTable formats the garbage collection results as a Markdown table.
func gcTable(r results) string {
	var rows []tableRow
	for _, keys := range r.distinct("keys") {
		n, _ := strconv.Atoi(keys)
		rows = append(rows, tableRow{"One collection, " + keys + " keys (CPU)", collectionOf(r, n)})
	}
	return comparisonTable(rows, gcPeers()...)
}
