package bench

import (
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/bench/peak"
)

// This file selects the rows of the project's README, its headlines. Each compares Reside with the best peer that was
// measured.

// headlines returns the rows of both tables.
func (p page) headlines() []tableRow { return append(p.memoryHeadlines(), p.directoryHeadlines()...) }

// memoryHeadlines returns the rows that compare a store in memory with maps, caches and in-memory databases.
func (p page) memoryHeadlines() []tableRow {
	strs := stringWorkload().name
	cache := liveWorkloads()[0].name
	records := p[ofRecords]
	return []tableRow{
		{"Read a string among 200,000", p.handles(strs, "get, hit", 1)},
		{"Overwrite a string, 4 goroutines", p.handles(strs, "set existing", 4)},
		{"Read a struct of 300 bytes (CPU)", operationOf(p[ofStructs], opGetStruct, cpuUnit)},
		{"Add to a full `types.Cache`", p.handles(cache, "set and evict", 1)},
		{"Add 200 bytes with a TTL to a full LRU store (CPU)", operationOf(p[ofEveryday], opEvictingSet, cpuUnit)},
		{"Insert a record with two indexes (CPU)", operationOf(records, opInsertRecord, cpuUnit)},
		{"Find a record by a unique index (CPU)", operationOf(records, opFindRecord, cpuUnit)},
		{"Read ten records by an index (CPU)", operationOf(records, opPageRecords, cpuUnit)},
		{"One garbage collection, 5 million keys (CPU)", collectionOf(p[ofGC], gcKeys)},
		p.peak(peak.ShortStrings),
		p.peak(peak.LongStrings),
		p.peak(peak.Hashes),
		p.peak(peak.Table),
		p.peak(peak.Cache),
	}
}

// directoryHeadlines returns the rows that compare a store in a directory with durable databases.
func (p page) directoryHeadlines() []tableRow {
	records := p[ofDurableRecords]
	return []tableRow{
		{"GET through go-redis, 16 goroutines", operationOf(p[ofDial], opClientGet, wallUnit)},
		{"Insert a record with two indexes (CPU)", operationOf(records, opInsertRecord, cpuUnit)},
		{"Get a record by key (CPU)", operationOf(records, opGetRecord, cpuUnit)},
		{"Read ten records by an index (CPU)", operationOf(records, opPageRecords, cpuUnit)},
		{"Count by an unindexed field, per record (CPU)", operationOf(records, opCountRecords, cpuUnit)},
		{"Disk space per record", operationOf(records, opRecordFiles, recordBytesUnit)},
		{"Open 100,000 records", operationOf(records, opOpenRecords, "ms")},
		{"Write keys, 50 goroutines", p.durable(setEverySecond, "op/s")},
		{"The same, each waiting for fsync", p.durable(setAlways, "op/s")},
		{"Restart with a million keys, in Reside from its log", p.restart()},
	}
}

// bestPeer returns the best of the peers that were measured for the row, or "" if there is none.
func (h tableRow) bestPeer() string {
	others := []string{
		fastcachePeer, memdbPeer, pebblePeer, redisPeer, boltPeer, sqliteCgo, sqlitePureGo, msgpackPeer, cborPeer, jsonPeer,
	}
	return h.best(slices.Concat(handlePeers(), noCopyPeers(), others))
}

// stable reports whether each headline that has results has a stable verdict.
func (p page) stable() bool {
	for _, h := range p.headlines() {
		if best := h.bestPeer(); best != "" && !h.stable(best) {
			return false
		}
	}
	return true
}

// headlineTables formats the headlines as two Markdown tables.
func (p page) headlineTables() string {
	return headlineTable("In memory", p.memoryHeadlines()) + "\n" + headlineTable("In a directory", p.directoryHeadlines())
}

func headlineTable(title string, rows []tableRow) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | Reside | Best peer | Reside is |\n|---|---|---|---|\n", title)
	for _, h := range rows {
		if best := h.bestPeer(); best != "" {
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", h.title, h.figure(reside), h.namedFigure(best), h.verdict(best))
		}
	}
	return b.String()
}

// handles compares one step of a workload.
func (p page) handles(workload, step string, workers int) comparison {
	keys := func(peer string) []keyValue { return handleKeys(workload, step, workers, peer) }
	return comparison{p[ofHandles], wallUnit, keys}
}

// operationOf compares an everyday operation or an operation on records.
func operationOf(r results, op, unit string) comparison {
	return comparison{r, unit, func(peer string) []keyValue { return everydayKeys(op, peer) }}
}

func (p page) durable(work, unit string) comparison {
	return comparison{p[ofDurables], unit, func(peer string) []keyValue { return durableKeys(work, durableCount, peer) }}
}

// restart compares Reside's slower way to start, from the log alone, with opening a database that stays on disk.
func (p page) restart() comparison {
	return comparison{p[ofDurables], "ms", func(peer string) []keyValue {
		if peer == boltPeer || peer == pebblePeer {
			return durableKeys(loadWork, durableCount, peer)
		}
		return durableKeys(recoverWork, durableCount, peer)
	}}
}

// peak returns the row that compares the peak memory of a process under the named load.
func (p page) peak(load string) tableRow {
	return tableRow{"Peak memory, " + load, processPeak(p[ofProcess], load)}
}
