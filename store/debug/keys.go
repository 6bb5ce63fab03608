package debug

import (
	"bytes"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/base/glob"
	"github.com/residedb/reside/internal/engine"
)

const (
	keysPerPage    = 100
	maxListedKey   = 256  // bytes of a key that are shown in a table
	maxSearchedKey = 1024 // bytes of a key that are searched
	maxPattern     = 256  // bytes; a longer search is taken literally

	// searchBudget limits the work of one request, in steps of a pattern match. Reading a key counts as keyCost steps.
	// That amounts to about a million short keys.
	searchBudget = 400 << 20
	keyCost      = 256
)

// A keyRow describes a key without its value.
type keyRow struct {
	name           clipped
	hash           uint64
	deadline, now  int64
	DB             int
	Kind           engine.Kind
	Length, Memory int64
}

// rowOf returns the row of e, without the name. It is called under a lock, so it leaves formatting to the methods.
func rowOf(db int, e *engine.Entry, now int64) keyRow {
	return keyRow{
		hash: e.KeyHash(), deadline: e.Deadline(), now: now,
		DB: db, Kind: e.Kind(), Length: length(e), Memory: e.Memory(),
	}
}

// Name returns the start of the key.
func (r keyRow) Name() text { return r.name.line() }

// Link returns the address of the key's page.
func (r keyRow) Link() string { return keyLink(r.DB, r.hash) }

// TTL returns the key's time to live, or "" if it has none.
func (r keyRow) TTL() string { return formatTTL(r.deadline, r.now) }

// Size returns the length of the value with its unit.
func (r keyRow) Size() string {
	switch {
	case r.Kind == engine.String:
		return formatBytes(r.Length)
	case r.Length == 1:
		return "1 item"
	}
	return formatCount(r.Length) + " items"
}

type keysView struct {
	Search    string
	DB        int
	Databases []databaseChoice
	Kind      string
	Kinds     []string
	Rows      []keyRow
	Examined  int64
	Skipped   bool // a stripe with reserved keys was not searched
	Exhausted bool // the search has used its budget
	pager
}

type databaseChoice struct {
	DB   int
	Keys int64
}

// keys returns one page of the keys that match the query.
func (h *Handler) keys(ctx context.Context, q url.Values) (*keysView, error) {
	if !h.opts.ShowKeys {
		return nil, errKeysHidden
	}
	db, err := h.database(q)
	if err != nil {
		return nil, err
	}
	cursor, err := number(q, "cursor", 10)
	if err != nil {
		return nil, err
	}
	trail, err := parseTrail(q)
	if err != nil {
		return nil, err
	}
	if q.Has("process") && q.Get("process") != processID() {
		return nil, errOtherProcess // the cursor would skip some keys and repeat others
	}
	view := &keysView{Search: q.Get("q"), DB: db, Kind: q.Get("type"), Kinds: engine.KindNames()}
	if len(view.Search) > maxShownKey {
		return nil, badParameter("q")
	}
	if view.Kind != "" && !slices.Contains(view.Kinds, view.Kind) {
		return nil, badParameter("type")
	}
	for i := range h.eng.Databases() {
		n := h.eng.Len(i)
		listed := n > 0 && len(view.Databases) < maxRows
		if i == db || listed {
			view.Databases = append(view.Databases, databaseChoice{i, n})
		}
	}
	next, err := view.search(ctx, h.eng, cursor, searchBudget)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(view.Rows, func(a, b keyRow) int { return bytes.Compare(a.name.head, b.name.head) })
	if cursor == 0 {
		if err := view.prependExact(h.eng); err != nil {
			return nil, err
		}
	}
	first := "?" + url.Values{"page": {"keys"}, "db": {strconv.Itoa(db)}, "q": {view.Search}, "type": {view.Kind}}.Encode()
	view.pager = trail.pager(cursor, next, func(cursor uint64) string {
		if cursor == 0 {
			return first
		}
		return first + "&cursor=" + strconv.FormatUint(cursor, 10) + "&process=" + processID()
	})
	return view, nil
}

// prependExact puts the key whose name is v.Search at the top of the page, if it exists.
func (v *keysView) prependExact(e *engine.Engine) error {
	if v.Search == "" {
		return nil
	}
	now := e.Now()
	err := e.Peek(v.DB, engine.HashString(v.Search), func(ent *engine.Entry) {
		if row := rowOf(v.DB, ent, now); string(ent.Key()) == v.Search && v.selects(row.Kind) {
			row.name = clip(ent.Key(), maxListedKey)
			v.Rows = slices.Insert(v.Rows, 0, row)
		}
	})
	if err == engine.ErrLeased {
		v.Skipped = true
		err = nil
	}
	return err
}

func (v *keysView) selects(k engine.Kind) bool { return v.Kind == "" || v.Kind == k.String() }

// search adds matching keys to v.Rows, from cursor on, until the page is full or the budget is used. It returns the
// cursor of the next page, or 0. It copies the keys in small batches, and matches them without holding a lock. It
// leaves the exact match to prependExact.
func (v *keysView) search(ctx context.Context, e *engine.Engine, cursor uint64, budget int) (next uint64, err error) {
	type candidate struct {
		keyRow
		at uint64
	}
	var batch []candidate
	var names []byte
	match, cost := matcher(v.Search)
	now := e.Now()
	last := cursor
	for ctx.Err() == nil {
		batch = batch[:0]
		names = names[:0]
		cursor, err = e.PeekScan(v.DB, cursor, func(at uint64, ent *engine.Entry) {
			key := ent.Key()
			from := len(names)
			names = append(names, key[:min(len(key), maxSearchedKey)]...)
			c := candidate{rowOf(v.DB, ent, now), at}
			c.name = clipped{names[from:], len(key)}
			batch = append(batch, c)
		})
		if err == engine.ErrLeased {
			v.Skipped = true
		} else if err != nil {
			return 0, err
		}
		for _, c := range batch {
			exact := v.Search != "" && c.name.omitted() == 0 && string(c.name.head) == v.Search
			matches := v.selects(c.Kind) && !exact && match(c.name.head)
			if matches && len(v.Rows) >= keysPerPage && c.at != last { // a cursor cannot point into a bucket
				return c.at, nil
			}
			if matches {
				c.name.head = clip(c.name.head, maxListedKey).head
				v.Rows = append(v.Rows, c.keyRow)
				last = c.at
			}
			v.Examined++
			budget -= keyCost + cost*len(c.name.head)
		}
		v.Exhausted = cursor != 0 && budget <= 0
		if cursor == 0 || v.Exhausted {
			return cursor, nil
		}
	}
	return 0, ctx.Err()
}

// matcher returns a function that reports whether a key matches search, as a substring or as a glob pattern.
// cost is the most steps that the function takes per byte of a key.
func matcher(search string) (match func(key []byte) bool, cost int) {
	pattern := []byte(search)
	if len(search) <= maxPattern && strings.ContainsAny(search, "*?[") {
		return func(key []byte) bool { return glob.Match(pattern, key) || bytes.Contains(key, pattern) }, len(pattern)
	}
	return func(key []byte) bool { return bytes.Contains(key, pattern) }, 1
}
