package bench

import (
	"fmt"
	"slices"
	"strings"
)

// This file selects the results that the measurements page shows: those that help a reader to choose a library or a
// configuration. The others are stored, and checked against their thresholds.

// published returns the results of the named measurement that the page shows.
func (p page) published(name string) results {
	r := p[name]
	switch name {
	case ofEveryday:
		return r.only("op", "Get 200 B into a buffer", opEvictingSet, "Evicting set of 2000 B, LRU",
			"Evicting set, mixed sizes and TTLs", "Update two keys", "Limiter, 1000 keys", "Cache miss with a loader")
	case ofDurables:
		return r.only("work", "save", "writers during it", "snapshot", loadWork, recoverWork, recoverTableWork,
			setEverySecond, setAlways)
	}
	return r
}

// only returns the samples in which key has one of the given names as its value.
func (r results) only(key string, names ...string) results {
	selected := results{about: r.about}
	for _, s := range r.samples {
		if slices.ContainsFunc(names, func(name string) bool { return s.is(keyed(key, name)) }) {
			selected.samples = append(selected.samples, s)
		}
	}
	return selected
}

// handlePeers returns the peers of the workloads, in the variant that copies strings if they have two.
func handlePeers() []string { return columns()[1:] }

// noCopyPeers returns the variants of handlePeers that do not copy strings.
func noCopyPeers() (names []string) {
	for _, peer := range handlePeers() {
		names = append(names, noCopy(peer))
	}
	return names
}

// handlesTable formats the most common steps of the workloads as a Markdown table, each beside its best peers.
func (p page) handlesTable() string {
	strs := stringWorkload().name
	cache := liveWorkloads()[0].name
	rows := []struct {
		title, workload, step string
	}{
		{"String: get", strs, "get, hit"},
		{"String: get a missing key", strs, "get, miss"},
		{"String: add", strs, "set new"},
		{"String: overwrite", strs, "set existing"},
		{"Counter: increment", counterWorkload().name, "incr"},
		{"Hash: get", oneHashWorkload().name, "get"},
		{"Hash: overwrite", oneHashWorkload().name, "set existing"},
		{"List: push", oneListWorkload().name, "push back"},
		{"List: pop", oneListWorkload().name, "pop front, copied"},
		{"Set: contains", oneSetWorkload().name, "contains, yes"},
		{"Sorted set: add", bigZSetWorkload().name, "add new"},
		{"Sorted set: rank", bigZSetWorkload().name, "rank"},
		{"`types.Cache`: get", cache, "get, hit"},
		{"`types.Cache`: add and evict", cache, "set and evict"},
	}
	peers := slices.Concat(handlePeers(), noCopyPeers())
	var b strings.Builder
	b.WriteString("| Operation | Reside | Best peer | Reside, 4 goroutines | Best peer, 4 goroutines |\n|---|---|---|---|---|\n")
	for _, row := range rows {
		b.WriteString("| " + row.title)
		for _, workers := range []int{1, 4} {
			c := p.handles(row.workload, row.step, workers)
			best := c.best(peers)
			fmt.Fprintf(&b, " | %s | %s%s", c.figure(reside), c.namedFigure(best), formatRatio(c.advantage(best)))
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
