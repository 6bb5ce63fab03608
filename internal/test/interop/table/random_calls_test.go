package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// A caller makes random calls on a table, and applies them to a model. It returns a difference as an error, because an
// attempt of a transaction on a server may see inconsistent data, and is then repeated.
type caller[K any] struct {
	*rand.Rand
	table   *table.Table[K, item]
	indexes []*order // the declared ones
	keys    domain[K]
	model   *model
	clock   *store.Store // nil in a transaction, in which no record expires
}

// compare returns an error unless a call has succeeded with the wanted result.
func compare[T any](call string, want, got T, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", call, err)
	}
	if !reflect.DeepEqual(want, got) {
		return fmt.Errorf("%s:\n got %#v\nwant %#v", call, got, want)
	}
	return nil
}

// compareRows is like compare, but reports only the first difference.
func compareRows(call string, want, got []row, err error) error {
	for i := 0; i < min(len(want), len(got)) && err == nil; i++ {
		if !reflect.DeepEqual(&want[i], &got[i]) {
			return compare(fmt.Sprintf("%s: row %d", call, i), want[i], got[i], nil)
		}
	}
	return compare(call+": number of rows", len(want), len(got), err)
}

// drawKey returns a key that is often in use.
func (c *caller[K]) drawKey() value {
	if len(c.model.records) == 0 || c.IntN(3) > 0 {
		return c.keys.draw(c.Rand)
	}
	return pick(c.Rand, slices.SortedFunc(maps.Keys(c.model.records), compareValues))
}

func (c *caller[K]) orders() []*order {
	return append([]*order{keyOrder(c.keys, c.table.ByKey())}, c.indexes...)
}

func (c *caller[K]) drawQuery() query {
	o := pick(c.Rand, c.orders())
	q := o.draw(c.Rand)
	q.order = o
	q.text = cmp.Or(o.name, "key") + q.text
	if c.IntN(4) == 0 {
		length := c.IntN(4)
		unfiltered := q.after
		q.keep = func(it item) bool { return len(it.Tags) >= length }
		q.text += fmt.Sprintf(" with at least %d tags", length)
		q.after = func(cursor string) table.Query { return c.table.Filter(unfiltered(cursor), q.keep) }
	}
	return q
}

// drawTTL returns longTTL or shortTTL.
func (c *caller[K]) drawTTL() time.Duration {
	if c.clock != nil && c.IntN(2) == 0 {
		return shortTTL
	}
	return longTTL
}

// read makes one random call that only reads.
func (c *caller[K]) read(ctx context.Context) error {
	switch c.IntN(11) {
	case 0:
		key := c.drawKey()
		it, ok, err := c.table.Get(ctx, c.keys.typed(key))
		return compare(fmt.Sprintf("Get(%#v)", key), []any{c.model.records[key].item, c.model.has(key)}, []any{it, ok}, err)
	case 1:
		key := c.drawKey()
		ttl, ok, err := c.table.TTL(ctx, c.keys.typed(key))
		want := c.model.records[key].hasTTL
		isLong := ttl > longTTL/2 && ttl <= longTTL
		return compare(fmt.Sprintf("TTL(%#v) = %v", key, ttl), []bool{want, want}, []bool{ok, isLong}, err)
	case 2:
		n, err := c.table.Len(ctx)
		return compare("Len", int64(len(c.model.records)), n, err)
	case 3:
		return c.first(ctx, c.drawQuery())
	case 4, 5:
		return c.count(ctx, c.drawQuery())
	case 6, 7:
		return c.pages(ctx, c.drawQuery())
	case 8:
		return c.values(ctx, c.drawQuery())
	}
	return c.scan(ctx, c.drawQuery())
}

func (c *caller[K]) row(p types.Pair[K, item]) row { return row{c.keys.untyped(p.Key), p.Value} }

func (c *caller[K]) first(ctx context.Context, q query) error {
	want := c.model.selected(q)
	var got []row
	p, ok, err := c.table.First(ctx, q.after(""))
	if ok {
		got = append(got, c.row(p))
	}
	return compareRows("First of "+q.text, want[:min(len(want), 1)], got, err)
}

func (c *caller[K]) count(ctx context.Context, q query) error {
	n, err := c.table.Count(ctx, q.after(""))
	return compare("Count of "+q.text, int64(len(c.model.limited(q))), n, err)
}

func (c *caller[K]) scan(ctx context.Context, q query) error {
	var got []row
	for p, err := range c.table.Range(ctx, q.after("")) {
		if err != nil {
			return fmt.Errorf("Range of %s: %w", q.text, err)
		}
		got = append(got, c.row(p))
	}
	return compareRows("Range of "+q.text, c.model.limited(q), got, nil)
}

func (c *caller[K]) values(ctx context.Context, q query) error {
	var want []item
	for _, r := range c.model.limited(q) {
		want = append(want, r.Item)
	}
	got, err := c.table.Values(ctx, q.after(""))
	return compare("Values of "+q.text, want, got, err)
}

// pages reads the first few pages of q.
func (c *caller[K]) pages(ctx context.Context, q query) error {
	rest := c.model.selected(q)
	cursor := ""
	for i := range 4 {
		call := fmt.Sprintf("Page %d of %s", i, q.text)
		pairs, next, err := c.table.Page(ctx, q.after(cursor))
		var got []row
		for _, p := range pairs {
			got = append(got, c.row(p))
		}
		size := min(cmp.Or(q.limit, 100), len(rest))
		if err := compareRows(call, rest[:size], got, err); err != nil {
			return err
		}
		rest = rest[size:]
		if next == "" || len(rest) == 0 {
			return compare(call+": has a cursor", len(rest) > 0, next != "", nil)
		}
		cursor = next
	}
	return nil
}

// readAll compares all records, in the order of the keys and of each declared index.
func (c *caller[K]) readAll(ctx context.Context) error {
	for _, o := range c.orders() {
		q := query{order: o, text: "all of " + cmp.Or(o.name, "key"), after: func(string) table.Query { return o.all }}
		if err := errors.Join(c.count(ctx, q), c.scan(ctx, q)); err != nil {
			return err
		}
	}
	return nil
}

// write makes one random call that writes.
func (c *caller[K]) write(ctx context.Context) error {
	switch n := c.IntN(200); {
	case n < 90:
		return c.set(ctx)
	case n < 105:
		return c.insertMany(ctx)
	case n < 120:
		return c.add(ctx)
	case n < 150:
		return c.update(ctx)
	case n < 170:
		return c.expire(ctx)
	case n < 190:
		key := c.drawKey()
		want := c.model.has(key)
		delete(c.model.records, key)
		ok, err := c.table.Remove(ctx, c.keys.typed(key))
		return compare(fmt.Sprintf("Remove(%#v)", key), want, ok, err)
	case n < 199:
		return c.removeRange(ctx, c.drawQuery())
	}
	clear(c.model.records)
	c.model.lastID = 0
	c.model.replacements++
	return c.table.Drop(ctx)
}

// enforces reports whether the table has all indexes that the conflicts are in. Otherwise the test omits the write,
// which would store a duplicate.
func (c *caller[K]) enforces(conflicts []conflict) bool {
	return !slices.ContainsFunc(conflicts, func(x conflict) bool {
		return x.index != "" && !slices.ContainsFunc(c.indexes, func(o *order) bool { return o.name == x.index })
	})
}

// checkConflict returns nil if err reports one of the conflicts, or if there is neither an error nor a conflict.
func (c *caller[K]) checkConflict(call string, conflicts []conflict, err error) error {
	var duplicate *table.DuplicateError
	if !errors.As(err, &duplicate) {
		return compare(call+": conflicts", conflicts, nil, err)
	}
	key, _ := duplicate.Key.(K)
	if got := (conflict{duplicate.Index, c.keys.untyped(key)}); !slices.Contains(conflicts, got) {
		return fmt.Errorf("%s: got the conflict %#v, want one of %#v", call, got, conflicts)
	}
	return nil
}

// store adds a record with the given TTL, or 0, to the model. It waits until a short TTL has elapsed.
func (c *caller[K]) store(ctx context.Context, key value, it item, ttl time.Duration) error {
	if ttl == shortTTL {
		delete(c.model.records, key)
		return awaitExpiry(ctx, c.clock)
	}
	c.model.records[key] = modelRecord{it, ttl != 0}
	return nil
}

func (c *caller[K]) set(ctx context.Context) (err error) {
	key := c.drawKey()
	it := drawItem(c.Rand)
	insert := c.IntN(3) == 0
	var ttl time.Duration
	if c.IntN(3) == 0 {
		ttl = c.drawTTL()
	}
	conflicts := c.model.conflicts(key, it, insert)
	switch {
	case !c.enforces(conflicts):
		return nil
	case insert && ttl != 0:
		err = c.table.InsertFor(ctx, c.keys.typed(key), it, ttl)
	case insert:
		err = c.table.Insert(ctx, c.keys.typed(key), it)
	case ttl != 0:
		err = c.table.SetFor(ctx, c.keys.typed(key), it, ttl)
	default:
		err = c.table.Set(ctx, c.keys.typed(key), it)
	}
	call := fmt.Sprintf("Set(%#v, %#v), insert %t, TTL %v", key, it, insert, ttl)
	if err := c.checkConflict(call, conflicts, err); err != nil || conflicts != nil {
		return err
	}
	return c.store(ctx, key, it, ttl)
}

func (c *caller[K]) insertMany(ctx context.Context) error {
	after := c.model.clone()
	var pairs []types.Pair[K, item]
	var conflicts []conflict
	for range c.IntN(5) {
		key := c.keys.draw(c.Rand)
		it := drawItem(c.Rand)
		pairs = append(pairs, types.Pair[K, item]{Key: c.keys.typed(key), Value: it})
		conflicts = append(conflicts, after.conflicts(key, it, true)...)
		if !after.has(key) {
			after.records[key] = modelRecord{item: it}
		}
	}
	if !c.enforces(conflicts) {
		return nil
	}
	if conflicts == nil {
		*c.model = *after
	}
	return c.checkConflict(fmt.Sprintf("InsertMany(%#v)", pairs), conflicts, c.table.InsertMany(ctx, pairs...))
}

func (c *caller[K]) add(ctx context.Context) error {
	if reflect.TypeFor[K]().Kind() != reflect.Int64 {
		return nil
	}
	it := drawItem(c.Rand)
	conflicts := c.model.conflicts(value{Text: "new"}, it, false)
	if !c.enforces(conflicts) {
		return nil
	}
	typed, err := c.table.Add(ctx, func(K) item { return it })
	if err := c.checkConflict(fmt.Sprintf("Add(%#v)", it), conflicts, err); err != nil || conflicts != nil {
		return err
	}
	key := c.keys.untyped(typed)
	if key.Number <= c.model.lastID || c.model.has(key) {
		return fmt.Errorf("Add: got the key %d, want an unused one above %d", key.Number, c.model.lastID)
	}
	c.model.lastID = key.Number
	return c.store(ctx, key, it, 0)
}

func (c *caller[K]) update(ctx context.Context) error {
	key := c.drawKey()
	old, exists := c.model.records[key]
	it := drawItem(c.Rand)
	if c.IntN(2) == 0 {
		it.Email = old.Email
		it.Codes = old.Codes
	}
	conflicts := c.model.conflicts(key, it, false)
	if !c.enforces(conflicts) {
		return nil
	}
	call := fmt.Sprintf("Update(%#v, %#v)", key, it)
	change := func(stored *item, found bool) error {
		err := compare("the old record", []any{old.item, exists}, []any{*stored, found}, nil)
		*stored = it
		return err
	}
	var err error
	if c.IntN(3) == 0 {
		call += " or insert"
		err = c.table.Upsert(ctx, c.keys.typed(key), change)
	} else {
		err = c.table.Update(ctx, c.keys.typed(key), func(stored *item) error { return change(stored, true) })
		if errors.Is(err, store.ErrNoSuchKey) {
			return compare(call+": exists", exists, false, nil)
		}
	}
	if err := c.checkConflict(call, conflicts, err); err != nil || conflicts != nil {
		return err
	}
	c.model.records[key] = modelRecord{it, old.hasTTL}
	return nil
}

func (c *caller[K]) expire(ctx context.Context) error {
	key := c.drawKey()
	ttl := c.drawTTL()
	ok, err := c.table.Expire(ctx, c.keys.typed(key), ttl)
	if err := compare(fmt.Sprintf("Expire(%#v, %v)", key, ttl), c.model.has(key), ok, err); err != nil || !ok {
		return err
	}
	return c.store(ctx, key, c.model.records[key].item, ttl)
}

func (c *caller[K]) removeRange(ctx context.Context, q query) error {
	before := len(c.model.records)
	for _, r := range c.model.limited(q) {
		delete(c.model.records, r.Key)
	}
	n, err := c.table.RemoveRange(ctx, q.after(""))
	return compare("RemoveRange of "+q.text, int64(before-len(c.model.records)), n, err)
}

// load inserts more records than one batch holds. If ttl is not 0, the records get that TTL.
func (c *caller[K]) load(ctx context.Context, ttl time.Duration) error {
	var pairs []types.Pair[K, item]
	for len(pairs) < overBatch {
		c.model.serial++
		unused := value{fmt.Sprint(drawText(c.Rand), "#", c.model.serial), int64(1000 + c.model.serial)}
		p := types.Pair[K, item]{Key: c.keys.typed(unused), Value: drawItem(c.Rand)}
		p.Value.Email = unused.Text
		p.Value.Codes = nil
		key := c.keys.untyped(p.Key)
		if c.model.has(key) { // Add has generated it
			continue
		}
		pairs = append(pairs, p)
		if ttl != shortTTL {
			c.model.records[key] = modelRecord{p.Value, ttl != 0}
		}
	}
	if err := c.table.InsertMany(ctx, pairs...); err != nil || ttl == 0 {
		return err
	}
	for _, p := range pairs {
		if _, err := c.table.Expire(ctx, p.Key, ttl); err != nil {
			return err
		}
	}
	return awaitExpiry(ctx, c.clock)
}
