package dump

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/residedb/reside/store"
)

// group holds the totals for one class of keys in a summary.
type group struct {
	Name  string `json:"name"`
	Keys  int64  `json:"keys"`
	Bytes int64  `json:"bytes"`
}

// groups is a list of totals, in the order in which their names first appeared.
type groups []group

func (g *groups) add(name string, bytes int64) {
	i := slices.IndexFunc(*g, func(x group) bool { return x.Name == name })
	if i < 0 {
		i = len(*g)
		*g = append(*g, group{Name: name})
	}
	(*g)[i].Keys++
	(*g)[i].Bytes += bytes
}

// bigKey describes one of the biggest keys.
type bigKey struct {
	DB    int        `json:"db"`
	Key   text       `json:"key"`
	Type  store.Type `json:"type"`
	Bytes int64      `json:"bytes"`
}

// summary is the result of Summary.
type summary struct {
	All     group    `json:"all"`
	ByType  groups   `json:"types"`
	ByTime  groups   `json:"lifetimes"`
	Biggest []bigKey `json:"biggest"`
}

// ttlClasses are the buckets into which a summary groups keys by their remaining TTL.
var ttlClasses = []struct {
	name string
	most time.Duration
}{
	{"for ever", 0}, {"a minute", time.Minute}, {"an hour", time.Hour}, {"a day", 24 * time.Hour},
	{"a week", 7 * 24 * time.Hour}, {"30 days", 30 * 24 * time.Hour}, {"longer", 1<<63 - 1},
}

// classOf returns the name of the summary's TTL bucket for a key with the remaining time ttl. hasTTL is false if
// the key never expires.
func classOf(ttl time.Duration, hasTTL bool) string {
	for _, l := range ttlClasses {
		if hasTTL == (l.most > 0) && ttl <= l.most {
			return l.name
		}
	}
	return ""
}

// Summary prints the number and size of the keys in file by type and by TTL, and lists the biggest keys.
func (o *Options) Summary(ctx context.Context, file string) error {
	s, err := o.Load(ctx, file)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	sum := &summary{All: group{Name: "all"}, ByType: groups{}, Biggest: []bigKey{}}
	for _, l := range ttlClasses {
		sum.ByTime = append(sum.ByTime, group{Name: l.name})
	}
	err = o.each(ctx, "counting", s, func(db int, in *store.Store, key string) error { return o.count(ctx, sum, db, in, key) })
	if err != nil {
		return err
	}
	slices.SortFunc(sum.ByType, func(a, b group) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return o.Print(sum)
}

// count adds a key to the summary.
func (o *Options) count(ctx context.Context, sum *summary, db int, in *store.Store, key string) error {
	kind, err := in.Type(ctx, key)
	if err != nil {
		return err
	}
	bytes, ok, err := in.MemoryUsage(ctx, key)
	if err != nil || !ok {
		return err
	}
	left, ends, err := in.TTL(ctx, key)
	if err != nil {
		return err
	}
	sum.All.Keys++
	sum.All.Bytes += bytes
	sum.ByType.add(string(kind), bytes)
	sum.ByTime.add(classOf(left, ends), bytes)
	sum.addBiggest(bigKey{db, text(key), kind, bytes}, o.Top)
	return nil
}

// addBiggest inserts b into the list of the biggest keys, which holds at most limit entries.
func (sum *summary) addBiggest(b bigKey, limit int) {
	i, _ := slices.BinarySearchFunc(sum.Biggest, b, func(a, b bigKey) int { return cmp.Compare(b.Bytes, a.Bytes) })
	if i >= limit {
		return
	}
	sum.Biggest = slices.Insert(sum.Biggest, i, b)
	sum.Biggest = sum.Biggest[:min(len(sum.Biggest), limit)]
}

// String formats the summary as three tables: by type, by TTL, and the biggest keys.
func (sum *summary) String() string {
	var out strings.Builder
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	table := func(title string, all groups) {
		fmt.Fprintf(w, "%s\tkeys\tbytes\tbytes a key\t\n", title)
		for _, g := range all {
			if g.Keys > 0 {
				fmt.Fprintf(w, "%s\t%d\t%d\t%d\t\n", g.Name, g.Keys, g.Bytes, g.Bytes/g.Keys)
			}
		}
		fmt.Fprintln(w, "\t\t\t\t")
	}
	table("type", append(sum.ByType, sum.All))
	table("lives for", sum.ByTime)
	fmt.Fprintln(w, "biggest\tdatabase\ttype\tbytes\t")
	for _, b := range sum.Biggest {
		fmt.Fprintf(w, "%q\t%d\t%s\t%d\t\n", b.Key, b.DB, b.Type, b.Bytes)
	}
	_ = w.Flush()
	return strings.TrimSuffix(out.String(), "\n")
}
