package debug

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/engine"
)

const (
	sampleSize  = 32 << 10 // short strings, and also other keys, in the sample of a store with one database
	maxBiggest  = 20
	maxGroups   = 30 // rows of a table
	maxPrefix   = 64 // bytes of a key in which its prefix is looked for
	maxSubgroup = 8  // a prefix with more second-level prefixes is not split
	separators  = ":/|"
)

type memoryView struct {
	Tiles                      []fact
	Exact, Partial, ShowKeys   bool // all keys were read; stripes with reserved keys were skipped
	Sampled                    int64
	Types, Databases, Prefixes []group
	Biggest                    []keyRow
}

// A group is a row of a table of memory use.
type group struct {
	Label       string
	Prefix      *text // replaces Label
	Keys, Bytes int64
	Share       float64 // percent of the memory of all keys
}

// usage is an estimated number of keys and their bytes.
type usage struct{ keys, bytes float64 }

func (u usage) plus(v usage) usage { return usage{u.keys + v.keys, u.bytes + v.bytes} }

// sampledKey is an entry of the sample. It is small, because it is filled in under a lock.
type sampledKey struct {
	kind   engine.Kind
	length uint8
	head   [maxPrefix]byte // the first length bytes are the start of the key
	weight float64
	bytes  int64
}

// memory estimates the use of memory from a sample of the keys.
func (h *Handler) memory(ctx context.Context) (*memoryView, error) {
	view := &memoryView{Exact: true, ShowKeys: h.opts.ShowKeys}
	var keys int64
	for db := range h.eng.Databases() {
		keys += h.eng.Len(db)
	}
	kinds := map[string]usage{}
	databases := map[string]usage{}
	prefixes := prefixTree{}
	now := h.eng.Now()
	for db := range h.eng.Databases() {
		n := h.eng.Len(db)
		if n == 0 {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		// A database gets its share of the sample, but a small one must not be crowded out: its keys may be big.
		limit := max(int(sampleSize*min(n, keys)/max(keys, 1)), sampleSize/h.eng.Databases())
		sample := make([]sampledKey, 0, min(n, 2*int64(limit)))
		read, err := h.eng.Sample(ctx, db, limit, func(e *engine.Entry, weight float64) {
			if weight > 0 {
				k := sampledKey{kind: e.Kind(), weight: weight, bytes: e.Memory()}
				k.length = uint8(copy(k.head[:], e.Key()))
				sample = append(sample, k)
			}
			if view.ShowKeys {
				view.addBiggest(db, e, now)
			}
		})
		if err != nil {
			return nil, err
		}
		view.Sampled += int64(len(sample))
		view.Partial = view.Partial || read < 1
		name := strconv.Itoa(db)
		for i := range sample {
			k := &sample[i]
			weight := k.weight / max(read, 1.0/64) // a lease may have interrupted every stripe
			u := usage{weight, float64(weight * float64(k.bytes))}
			view.Exact = view.Exact && u.keys == 1
			kinds[k.kind.String()] = kinds[k.kind.String()].plus(u)
			databases[name] = databases[name].plus(u)
			if view.ShowKeys {
				prefixes.add(k.head[:k.length], u)
			}
		}
	}
	view.Exact = view.Exact && !view.Partial
	view.Tiles = h.memoryTiles(keys)
	view.Types = groups(kinds)
	view.Databases = groups(databases)
	view.Prefixes = prefixes.groups()
	return view, nil
}

func (h *Handler) memoryTiles(keys int64) []fact {
	config := h.eng.Config()
	limit := "none"
	if config.MaxMemory > 0 {
		limit = formatBytes(config.MaxMemory)
	}
	return []fact{
		{"Keys", formatCount(keys)}, {"Memory", formatBytes(h.eng.Memory())},
		{"Peak", formatBytes(h.eng.PeakMemory())},
		{"Limit", limit}, {"Eviction", config.Policy.String()},
	}
}

// addBiggest adds e to v.Biggest if it is among the biggest keys so far.
func (v *memoryView) addBiggest(db int, e *engine.Entry, now int64) {
	at := len(v.Biggest)
	for at > 0 && v.Biggest[at-1].Memory < e.Memory() {
		at--
	}
	if at < maxBiggest && (e.Deadline() == 0 || e.Deadline() >= now) {
		row := rowOf(db, e, now)
		row.name = clip(e.Key(), maxListedKey)
		v.Biggest = slices.Insert(v.Biggest[:min(len(v.Biggest), maxBiggest-1)], at, row)
	}
}

// otherGroups is the label of the row that sums the groups beyond maxGroups.
const otherGroups = "all others"

// groups returns the rows for the usage by label, the largest first.
func groups(byLabel map[string]usage) (rows []group) {
	var total usage
	labels := make([]string, 0, len(byLabel))
	for label, u := range byLabel {
		total = total.plus(u)
		labels = append(labels, label)
	}
	slices.SortFunc(labels, func(a, b string) int {
		return cmp.Or(cmp.Compare(byLabel[b].bytes, byLabel[a].bytes), cmp.Compare(a, b))
	})
	add := func(label string, u usage) {
		rows = append(rows, group{
			Label: label, Keys: int64(math.Round(u.keys)), Bytes: int64(math.Round(u.bytes)),
			Share: math.Round(1000*u.bytes/total.bytes) / 10,
		})
	}
	var rest usage
	for i, label := range labels {
		if i < maxGroups {
			add(label, byLabel[label])
		} else {
			rest = rest.plus(byLabel[label])
		}
	}
	if rest.keys > 0 {
		add(otherGroups, rest)
	}
	return rows
}

// prefixTree holds the usage by the first segment of a key, including its separator. The empty prefix stands for the
// keys without a separator.
type prefixTree map[string]*prefixNode

type prefixNode struct {
	usage
	// children holds the usage by the first two segments, so that keys which all begin with an application's name are
	// told apart. It is nil if the second segment looks like an identifier.
	children map[string]usage
}

func (t prefixTree) add(key []byte, u usage) {
	first := bytes.IndexAny(key, separators) + 1
	n := t[string(key[:first])]
	if n == nil {
		n = &prefixNode{children: map[string]usage{}}
		t[string(key[:first])] = n
	}
	n.usage = n.plus(u)
	if n.children == nil {
		return
	}
	second := key[:first+bytes.IndexAny(key[first:], separators)+1]
	n.children[string(second)] = n.children[string(second)].plus(u)
	if len(n.children) > maxSubgroup {
		n.children = nil
	}
}

func (t prefixTree) groups() []group {
	flat := map[string]usage{}
	for prefix, n := range t {
		if n.children == nil {
			flat[prefix] = n.usage
		}
		maps.Copy(flat, n.children)
	}
	rows := groups(flat)
	for i := range rows[:min(len(rows), maxGroups)] {
		if r := &rows[i]; r.Label == "" {
			r.Label = "no prefix"
		} else {
			prefix := lineOf(r.Label)
			r.Prefix = &prefix
		}
	}
	return rows
}
