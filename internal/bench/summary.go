package bench

import (
	"fmt"
	"slices"
	"strings"
)

// summaries returns the summary tables at the top of the measurements page, keyed by section name.
func (p page) summaries() map[string]string {
	return map[string]string{
		"summary of " + ofHandles:  handlesSummary(p[ofHandles]),
		"summary of " + ofMemory:   memorySummary(p[ofMemory]),
		"summary of " + ofGC:       gcSummary(p[ofGC]),
		"summary of " + ofDurables: durablesSummary(p[ofDurables]),
		"summary of " + ofServers:  serversSummary(p[ofServers]),
	}
}

// summaryRow is a row of a summary table. Its cell function returns the figure for one peer.
type summaryRow struct {
	title string
	cell  func(peer string) string
}

// summaryTable formats rows as a Markdown table with one column for each peer that has a figure.
func summaryTable(heading string, peers []string, rows []summaryRow) string {
	peers = slices.DeleteFunc(slices.Clone(peers), func(peer string) bool {
		return !slices.ContainsFunc(rows, func(row summaryRow) bool { return row.cell(peer) != "" })
	})
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | %s |\n|---|%s\n", heading, strings.Join(peers, " | "), strings.Repeat("---|", len(peers)))
	for _, row := range rows {
		b.WriteString("| " + row.title)
		for _, peer := range peers {
			b.WriteString(" | " + row.cell(peer))
		}
		b.WriteString(" |\n")
	}
	return b.String()
}

func handlesSummary(r results) string {
	row := func(title, workload, step string, workers int) summaryRow {
		return summaryRow{title, func(peer string) string {
			return formatMedian("%.0f ns", r.pick("ns/op", handleKeys(workload, step, workers, peer)...))
		}}
	}
	peers := []string{reside, oneMap, noCopy(oneMap), xsyncV4, noCopy(xsyncV4), bunt}
	return summaryTable("Operation", peers, []summaryRow{
		row("Get a string, 1 goroutine", "string", "get, hit", 1),
		row("Get a missing key, 1 goroutine", "string", "get, miss", 1),
		row("Overwrite a string, 4 goroutines", "string", "set existing", 4),
		row("Pop from a list, 1 goroutine", "list of 1000", "pop front, copied", 1),
		row("Get a rank in a sorted set, 1 goroutine", "zset of 10000", "rank", 1),
	})
}

func memorySummary(r results) string {
	row := func(title, name string) summaryRow {
		return summaryRow{title, func(peer string) string { return formatMedian("%.0f B", r.pick("B/key", memoryKeys(name, peer)...)) }}
	}
	return summaryTable("Item", []string{reside, oneMap, redisPeer}, []summaryRow{
		row("Key with a 16-byte string", "string of 16 B"),
		row("Hash with 10 fields", "hash of 10 fields"),
		row("Member of a large sorted set", "member of a large sorted set"),
	})
}

func gcSummary(r results) string {
	return summaryTable("Store size", []string{reside, oneMap, xsyncV4}, []summaryRow{{
		fmt.Sprint(gcKeys, " keys"),
		func(peer string) string { return brief(median(r.pick("cpu-ms/gc", gcKeysOf(gcKeys, peer)...))) + " ms" },
	}})
}

func durablesSummary(r results) string {
	row := func(title, work, unit string) summaryRow {
		return summaryRow{title, func(peer string) string {
			return formatMedian("%.0f "+unit, r.pick(unit, durableKeys(work, 1_000_000, peer)...))
		}}
	}
	return summaryTable("Operation", []string{reside, redisPeer, bunt}, []summaryRow{
		row("Save a snapshot", "save", "ms"),
		row("Load a snapshot", "load", "ms"),
		row("Recover from the log", "recover from the log", "ms"),
	})
}

func serversSummary(r results) string {
	const valkeyPeer = "Valkey 8.1"
	servers := map[string]int{reside: resideServer, redisPeer: redisServer, valkeyPeer: valkeyServer}
	row := func(title, command string, pipeline int) summaryRow {
		return summaryRow{title, func(peer string) string {
			keys := serverComparison{serverRun: serverRun{pipeline: pipeline}}.keys(command, servers[peer])
			return figure("%.0f", median(r.pick("req/s", keys...))/1000)
		}}
	}
	return summaryTable("Command", []string{reside, redisPeer, valkeyPeer}, []summaryRow{
		row("GET", "GET", 1),
		row("SET", "SET", 1),
		row("GET, pipeline depth 16", "GET", 16),
		row("SET, pipeline depth 16", "SET", 16),
	})
}
