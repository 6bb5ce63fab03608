package bench

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// headline is a row of the table in the project's README: a description, and the figures for Reside, a locked map
// and redis-server. A missing figure is "".
type headline struct {
	what    string
	figures [3]string
}

// headlines returns the rows of the README table, computed from the stored results.
func (p page) headlines() []headline {
	handles, collections := p[ofHandles], p[ofGC]
	timed := func(workload, step string) [3]string {
		ns := func(format, peer string) string {
			return formatMedian(format, handles.pick(wallUnit, handleKeys(workload, step, 1, peer)...))
		}
		uncopied := ns(" (%.0f ns without copying)", noCopy(oneMap))
		return [3]string{ns("%.0f ns", reside), ns("%.0f ns", oneMap) + uncopied}
	}
	weight := func(peer string) string {
		return formatMedian("%.0f bytes", p[ofMemory].pick("B/key", memoryKeys("string of 16 B", peer)...))
	}
	most := 0
	for _, keys := range collections.distinct("keys") {
		n, _ := strconv.Atoi(keys)
		most = max(most, n)
	}
	collection := func(peer string) string {
		return brief(median(collections.pick("cpu-ms/gc", gcKeysOf(most, peer)...))) + " ms"
	}
	served := func(command string, server int) string {
		var thousands []float64
		for _, speed := range p[ofServers].pick("req/s", serverComparison{serverRun: serverRun{pipeline: 1}}.keys(command, server)...) {
			thousands = append(thousands, speed/1000)
		}
		return formatMedian("%.0f thousand/s", thousands)
	}
	evicting := func(format, peer string) string {
		return formatMedian(format, p[ofEveryday].pick(cpuUnit, everydayKeys(opEvictingSet, peer)...))
	}
	return []headline{
		{fmt.Sprintf("`Get` of a random key among %d strings", handles.elements()),
			timed(stringWorkload().name, "get, hit")},
		{"`PopFront` from a list (the Go map stores the list as a slice)",
			timed(listWorkload().name, "pop front, copied")},
		{"Memory per 16-byte key with a 16-byte value", [3]string{weight(reside), weight(oneMap), weight(redisPeer)}},
		{fmt.Sprintf("CPU time of one garbage collection with %d keys", most), [3]string{collection(reside), collection(oneMap)}},
		{"CPU time of a 200-byte write with a TTL to a full LRU cache",
			[3]string{evicting("%.0f ns", reside) + evicting(" (fastcache, without TTLs or LRU: %.0f ns)", fastcachePeer)}},
		{"GET over TCP (redis-benchmark, 50 clients)", [3]string{served("GET", resideServer), "", served("GET", redisServer)}},
		{"SET over TCP (redis-benchmark, 50 clients)", [3]string{served("SET", resideServer), "", served("SET", redisServer)}},
	}
}

// formatMedian formats the median of all with format. It returns "" if all is empty.
func formatMedian(format string, all []float64) string { return figure(format, median(all)) }

// headlineTable formats the headlines as a Markdown table, followed by the date and machine of the measurements.
func (p page) headlineTable() string {
	var b strings.Builder
	b.WriteString("| Measurement | Reside | Go map with an RWMutex | redis-server |\n|---|---|---|---|\n")
	for _, h := range p.headlines() {
		fmt.Fprintf(&b, "| %s | %s |\n", h.what, strings.Join(h.figures[:], " | "))
	}
	var dates, machines []string
	for _, name := range []string{ofHandles, ofMemory, ofGC, ofServers, ofEveryday} {
		date, machine, _ := strings.Cut(p[name].machine(), ": ")
		dates = append(dates, date)
		machines = append(machines, machine)
	}
	slices.Sort(dates)
	slices.Sort(machines)
	fmt.Fprintf(&b, "\nMeasured between %s and %s, with %s.\n",
		dates[0], dates[len(dates)-1], strings.Join(slices.Compact(machines), "; and with "))
	return b.String()
}
