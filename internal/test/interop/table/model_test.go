package table

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/residedb/reside/types/table"
)

// This file has the model of TestRandomTables. It knows nothing of the stored format.

// An item is a record of the random test.
type item struct {
	Email string
	Place value
	Due   int64 // 0 for none
	Tags  []string
	Codes []int64
}

// A value is a key or a value of an index. One that is only a string or an integer leaves the other field zero.
type value struct {
	Text   string
	Number int64
}

func compareValues(a, b value) int {
	return cmp.Or(cmp.Compare(a.Text, b.Text), cmp.Compare(a.Number, b.Number))
}

// drawText returns a short string of bytes that the encoding escapes, or that carry over in a bound.
func drawText(r *rand.Rand) string {
	const alphabet = "\x00\x01\x02a\xff"
	text := make([]byte, r.IntN(4))
	for i := range text {
		text[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(text)
}

// drawNumber returns a small integer, or one at which the length of the encoding changes.
func drawNumber(r *rand.Rand) int64 {
	edges := []int64{math.MinInt64, -257, -256, 255, 256, 65535, 1 << 40}
	if r.IntN(8) == 0 {
		return pick(r, edges)
	}
	return r.Int64N(60) - 10
}

func drawItem(r *rand.Rand) item {
	it := item{Email: drawText(r), Place: places.draw(r)}
	if r.IntN(2) == 0 {
		it.Due = drawNumber(r)
	}
	for range r.IntN(4) {
		it.Tags = append(it.Tags, drawText(r))
	}
	for range r.IntN(5) - 2 {
		it.Codes = append(it.Codes, drawNumber(r))
	}
	return it
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

// A domain converts between values and the type T of a key or an index.
type domain[T any] struct {
	draw      func(*rand.Rand) value
	typed     func(value) T
	untyped   func(T) value
	hasPrefix func(text, prefix string) bool // nil if T has no prefixes
}

var (
	texts = domain[string]{
		draw:      func(r *rand.Rand) value { return value{Text: drawText(r)} },
		typed:     func(v value) string { return v.Text },
		untyped:   func(text string) value { return value{Text: text} },
		hasPrefix: strings.HasPrefix,
	}
	numbers = domain[int64]{
		draw:    func(r *rand.Rand) value { return value{Number: drawNumber(r)} },
		typed:   func(v value) int64 { return v.Number },
		untyped: func(n int64) value { return value{Number: n} },
	}
	places = domain[value]{
		draw:      func(r *rand.Rand) value { return value{drawText(r), drawNumber(r)} },
		typed:     func(v value) value { return v },
		untyped:   func(v value) value { return v },
		hasPrefix: func(text, prefix string) bool { return text == prefix },
	}
)

// An order is the model of an index, or of the keys.
type order struct {
	name    string // "" for the keys
	values  func(key value, it item) []value
	indexer table.Indexer[item]
	all     table.Query
	draw    func(*rand.Rand) query // leaves query.order unset

	// observed returns an index that is equal to indexer, and calls onRecord for each record.
	observed func(onRecord func()) table.Indexer[item]
}

// A query is a table's query together with its model.
type query struct {
	order   *order
	text    string
	accepts []func(value) bool
	reverse bool
	keep    func(item) bool // nil for no filter
	limit   int             // 0 for none
	offset  int
	after   func(cursor string) table.Query
}

// drawQuery returns all, narrowed by up to two random conditions.
func drawQuery[T any](r *rand.Rand, d domain[T], all table.Range[T]) query {
	var q query
	for range r.IntN(3) {
		bound := d.draw(r)
		if d.hasPrefix != nil && r.IntN(4) == 0 {
			all = all.Prefix(bound.Text)
			q.text += fmt.Sprintf(".Prefix(%q)", bound.Text)
			q.accepts = append(q.accepts, func(v value) bool { return d.hasPrefix(v.Text, bound.Text) })
			continue
		}
		if d.hasPrefix != nil && r.IntN(8) == 0 {
			all = all.StartsWith(bound.Text)
			q.text += fmt.Sprintf(".StartsWith(%q)", bound.Text)
			q.accepts = append(q.accepts, func(v value) bool { return strings.HasPrefix(v.Text, bound.Text) })
			continue
		}
		c := pick(r, []struct {
			name   string
			narrow func(T) table.Range[T]
			signs  []int
		}{
			{"Equal", all.Equal, []int{0}},
			{"From", all.From, []int{0, 1}},
			{"Above", all.Above, []int{1}},
			{"To", all.To, []int{-1, 0}},
			{"Below", all.Below, []int{-1}},
		})
		all = c.narrow(d.typed(bound))
		q.text += fmt.Sprintf(".%s(%#v)", c.name, d.typed(bound))
		q.accepts = append(q.accepts, func(v value) bool { return slices.Contains(c.signs, compareValues(v, bound)) })
	}
	if r.IntN(2) == 0 {
		q.reverse = true
		q.text += ".Reverse()"
		all = all.Reverse()
	}
	if r.IntN(2) == 0 {
		q.limit = pick(r, []int{1, 2, 3, 7, 40, 300})
		q.text += fmt.Sprintf(".Limit(%d)", q.limit)
		all = all.Limit(q.limit)
	}
	if r.IntN(3) == 0 {
		q.offset = pick(r, []int{1, 5, 33, 40, 100, 290})
		q.text += fmt.Sprintf(".Offset(%d)", q.offset)
		all = all.Offset(q.offset)
	}
	q.after = func(cursor string) table.Query { return all.After(cursor) }
	return q
}

func keyOrder[K any](d domain[K], all table.Range[K]) *order {
	return &order{
		values: func(key value, _ item) []value { return []value{key} },
		all:    all,
		draw:   func(r *rand.Rand) query { return drawQuery(r, d, all) },
	}
}

func indexOrder[T any](name string, unique bool, d domain[T], x *table.Index[T, item], of func(item) []T) *order {
	if unique {
		x = x.Unique()
	}
	values := func(_ value, it item) (list []value) {
		for _, v := range of(it) {
			if !slices.Contains(list, d.untyped(v)) {
				list = append(list, d.untyped(v))
			}
		}
		return list
	}
	draw := func(r *rand.Rand) query { return drawQuery(r, d, x.Range) }
	observed := func(onRecord func()) table.Indexer[item] {
		equal := table.NewMultiIndex(name, func(it item) []T {
			onRecord()
			return of(it)
		})
		if unique {
			return equal.Unique()
		}
		return equal
	}
	return &order{name, values, x, x, draw, observed}
}

// indexOrders has an index of each kind.
var indexOrders = []*order{
	indexOrder("email", true, texts,
		table.NewIndex("email", func(it item) string { return it.Email }),
		func(it item) []string { return []string{it.Email} }),
	indexOrder("place", false, places,
		table.NewIndex("place", func(it item) value { return it.Place }),
		func(it item) []value { return []value{it.Place} }),
	indexOrder("due", false, numbers,
		table.NewOptionalIndex("due", func(it item) (int64, bool) { return it.Due, it.Due != 0 }),
		func(it item) []int64 { return slices.DeleteFunc([]int64{it.Due}, func(n int64) bool { return n == 0 }) }),
	indexOrder("tags", false, texts, table.NewMultiIndex("tags", tagsOf), tagsOf),
	indexOrder("codes", true, numbers, table.NewMultiIndex("codes", codesOf), codesOf),
}

func tagsOf(it item) []string { return it.Tags }
func codesOf(it item) []int64 { return it.Codes }

// A model has the unexpired records of a table.
type model struct {
	records map[value]modelRecord
	lastID  int64 // the last key that Add has returned
	serial  int   // makes the keys and emails of bulk loads distinct

	replacements int // the number of times that the table has been dropped or restored
}

type modelRecord struct {
	item
	hasTTL bool
}

func newModel() *model { return &model{records: map[value]modelRecord{}} }

func (m *model) clone() *model {
	c := *m
	c.records = maps.Clone(m.records)
	return &c
}

func (m *model) has(key value) bool {
	_, ok := m.records[key]
	return ok
}

// A row is a result of a query.
type row struct {
	Key  value
	Item item
}

// selected returns the results of q, without its limit.
func (m *model) selected(q query) []row {
	type entry struct{ value, key value }
	var entries []entry
	for key, r := range m.records {
		if q.keep != nil && !q.keep(r.item) {
			continue
		}
		for _, v := range q.order.values(key, r.item) {
			if !slices.ContainsFunc(q.accepts, func(accepts func(value) bool) bool { return !accepts(v) }) {
				entries = append(entries, entry{v, key})
			}
		}
	}
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(compareValues(a.value, b.value), compareValues(a.key, b.key))
	})
	if q.reverse {
		slices.Reverse(entries)
	}
	rows := make([]row, len(entries))
	for i, e := range entries {
		rows[i] = row{e.key, m.records[e.key].item}
	}
	return rows[min(q.offset, len(rows)):]
}

// limited returns the results of q.
func (m *model) limited(q query) []row {
	rows := m.selected(q)
	return rows[:min(len(rows), cmp.Or(q.limit, len(rows)))]
}

// A conflict is a record that has the same key as a new record, or the same value in a unique index.
type conflict struct {
	index string
	key   value
}

// conflicts returns the conflicts of a write that stores the given item under key.
func (m *model) conflicts(key value, it item, insert bool) (list []conflict) {
	if insert && m.has(key) {
		list = append(list, conflict{"", key})
	}
	for other, r := range m.records {
		if other == key {
			continue
		}
		if r.Email == it.Email {
			list = append(list, conflict{"email", other})
		}
		if slices.ContainsFunc(r.Codes, func(code int64) bool { return slices.Contains(it.Codes, code) }) {
			list = append(list, conflict{"codes", other})
		}
	}
	return list
}

// members returns the size of the sorted set of a table that has all indexes, and no pending or expired records.
func (m *model) members() int64 {
	n := 1 // the marker
	for key, r := range m.records {
		n++
		if r.hasTTL {
			n++
		}
		for _, o := range indexOrders {
			n += len(o.values(key, r.item))
		}
	}
	return int64(n)
}
