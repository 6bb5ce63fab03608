package bench

import (
	"fmt"
	"slices"
	"strings"
)

// A headline is a row of the table in the project's README. It compares Reside with the best peer that was measured.
type headline struct {
	work string
	comparison
	familiar string // another peer, which gives the reader a sense of scale; may be ""
}

// headlines returns the rows of the README's table.
func (p page) headlines() []headline {
	strs := stringWorkload().name
	cache := liveWorkloads()[0].name
	return []headline{
		{"Read a string among 200,000", p.handles(strs, "get, hit", 1), bunt},
		{"Overwrite a string, 4 goroutines", p.handles(strs, "set existing", 4), oneMap},
		{"Add to a full `types.Cache`", p.handles(cache, "set and evict", 1), ""},
		{"Add 200 bytes with a TTL to a full LRU store (CPU)", p.operation(ofEveryday, opEvictingSet, cpuUnit), ""},
		{"Insert a record with two indexes (CPU)", p.operation(ofRecords, opInsertRecord, cpuUnit), boltPeer},
		{"Find a record by a unique index (CPU)", p.operation(ofRecords, opFindRecord, cpuUnit), boltPeer},
		{"Read ten records by an index (CPU)", p.operation(ofRecords, opPageRecords, cpuUnit), boltPeer},
		{"Persistent writes, 50 goroutines", p.durable(setEverySecond, "op/s"), bunt},
		{"The same, each waiting for fsync", p.durable(setAlways, "op/s"), boltPeer},
		{"Restart from the log of a million keys", p.restart(), redisPeer},
		{"Memory per 16-byte key with a 16-byte value", p.memory(shortString), redisPeer},
		{"Memory per record with two indexes", p.operation(ofRecords, opRecordMemory, recordBytesUnit), memdbPeer},
		{"One garbage collection, 5 million keys (CPU)", p.collection(), oneMap},
	}
}

// peers returns the names of all peers that have a result in the row's unit.
func (h headline) peers() []string {
	all := slices.Concat(handlePeers(), noCopyPeers(), []string{fastcachePeer, memdbPeer, pebblePeer, redisPeer})
	if h.isSize() {
		return all // bbolt's data is in a mapped file, which the size of the heap omits
	}
	return append(all, boltPeer)
}

// headlineTable formats the headlines as a Markdown table, followed by the commit and the machine.
func (p page) headlineTable() string {
	var b strings.Builder
	b.WriteString("| Work | Reside | Best peer | Reside is | Another peer |\n|---|---|---|---|---|\n")
	for _, h := range p.headlines() {
		best := h.best(h.peers())
		familiar := h.familiar
		if familiar == best {
			familiar = ""
		}
		run := h.medianRun(best)
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n",
			h.work, run.figure(reside), run.namedFigure(best), run.verdict(best), run.namedFigure(familiar))
	}
	return b.String() + "\n" + p.origin()
}

// handles compares one step of a workload.
func (p page) handles(workload, step string, workers int) comparison {
	keys := func(peer string) []keyValue { return handleKeys(workload, step, workers, peer) }
	return comparison{p[ofHandles], wallUnit, keys}
}

// operation compares an everyday operation or an operation on records.
func (p page) operation(measurement, op, unit string) comparison {
	return comparison{p[measurement], unit, func(peer string) []keyValue { return everydayKeys(op, peer) }}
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

func (p page) memory(workload string) comparison {
	return comparison{p[ofMemory], "B/key", func(peer string) []keyValue { return memoryKeys(workload, peer) }}
}

func (p page) collection() comparison {
	return comparison{p[ofGC], "cpu-ms/gc", func(peer string) []keyValue { return gcKeysOf(gcKeys, peer) }}
}
