package debug

import (
	"math"
	"net/http"
	"net/url"
	"strconv"

	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/ds/zset"
	"github.com/residedb/reside/internal/engine"
)

// The limits on the data that one page copies from a value, under the key's lock.
const (
	elementsPerPage = 50
	maxElements     = 512       // a compact hash or set cannot be read in parts
	maxStreamFields = 32        // of one entry
	maxShownKey     = 4 << 10   // bytes
	maxString       = 64 << 10  // bytes
	maxElement      = 4 << 10   // bytes
	pageBytes       = 128 << 10 // once these are copied, further elements are clipped to minElement
	minElement      = 64        // bytes
)

type keyView struct {
	keyRow
	Encoding   string
	ShowValues bool
	Raw        bool
	String     *decoded
	Columns    columns
	Elements   []element
	Omitted    int    // elements of this page that exceed the limits
	Back       string // link to the list of keys
	Toggle     string // link to this page with Raw inverted
	pager

	value  clipped // of a value that is not shown as a table
	budget int     // the rest of pageBytes

	previous, last position // the starts of those pages of a stream
}

// columns holds the headings of a table of elements. An empty heading omits the column.
type columns struct{ Label, Field, Value, Note string }

// An element is a row of a collection's table.
type element struct {
	Label, Note  string // index, rank or stream ID; score or TTL
	Field        text
	Value        decoded
	field, value clipped
}

// key returns the page of one key.
func (h *Handler) key(query url.Values) (*keyView, error) {
	if !h.opts.ShowKeys {
		return nil, errKeysHidden
	}
	db, err := h.database(query)
	if err != nil {
		return nil, err
	}
	hash, err := number(query, "id", 16)
	if err != nil {
		return nil, err
	}
	var from, next position
	if from.cursor, err = number(query, "from", 10); err != nil {
		return nil, err
	}
	if from.seq, err = number(query, "seq", 10); err != nil {
		return nil, err
	}
	trail, err := parseTrail(query)
	if err != nil {
		return nil, err
	}
	var view *keyView
	now := h.eng.Now()
	cutoff := h.eng.ExpiryCutoff()
	err = h.eng.Peek(db, hash, func(e *engine.Entry) {
		view = &keyView{keyRow: rowOf(db, e, now), Encoding: e.Encoding(), budget: pageBytes}
		view.ShowValues = h.opts.ShowValues
		view.name = clip(e.Key(), maxShownKey)
		if view.ShowValues {
			next = view.copyValue(e, from, cutoff)
		}
	})
	switch {
	case err == engine.ErrLeased:
		return nil, message(http.StatusServiceUnavailable, "The key is locked",
			"A running transaction or script may be changing it. Reload the page to try again.")
	case err != nil:
		return nil, err
	case view == nil && query.Get("process") != processID():
		return nil, errOtherProcess
	case view == nil:
		return nil, message(http.StatusNotFound, "The key does not exist",
			"It has expired, or was deleted or evicted.")
	}
	view.Raw = query.Has("raw")
	view.decode()
	view.Back = "?page=keys&db=" + strconv.Itoa(db)
	view.Toggle = view.link(from, !view.Raw) + trail.query()
	view.pager = view.pagerOf(from, next, trail)
	return view, nil
}

// pagerOf returns the links for the page from one position to the next.
func (v *keyView) pagerOf(from, next position, t trail) (p pager) {
	link := func(cursor uint64) string { return v.link(position{cursor: cursor}, v.Raw) }
	switch v.Kind {
	case engine.Set, engine.Hash:
		return t.pager(from.cursor, next.cursor, link)
	case engine.Stream:
		if from != (position{}) {
			p.First = link(0)
			p.Previous = v.link(v.previous, v.Raw)
		}
		if next != (position{}) {
			p.Next = v.link(next, v.Raw)
			p.Last = v.link(v.last, v.Raw)
		}
		return p
	}

	// The collection may have shrunk since the link was made.
	length := uint64(v.Length)
	p = indexPager(min(from.cursor, length), next.cursor, elementsPerPage, link)
	if p.Next != "" {
		p.Last = link(max((length-1)/elementsPerPage*elementsPerPage, next.cursor))
	}
	return p
}

// A position is the start of a page of elements: an index, a scan cursor, or the two parts of a stream ID.
type position struct{ cursor, seq uint64 }

func (v *keyView) link(from position, raw bool) string {
	link := v.Link()
	if from.cursor != 0 {
		link += "&from=" + strconv.FormatUint(from.cursor, 10)
	}
	if from.seq != 0 {
		link += "&seq=" + strconv.FormatUint(from.seq, 10)
	}
	if raw {
		link += "&raw"
	}
	return link
}

// decode formats the copied value, after the lock has been released.
func (v *keyView) decode() {
	if v.ShowValues && v.Columns == (columns{}) {
		d := decode(v.value, v.Raw)
		v.String = &d
	}
	for i := range v.Elements {
		e := &v.Elements[i]
		e.Field = e.field.line()
		e.Value = decode(e.value, v.Raw)
	}
}

// copyValue copies one page of the value of entry. It returns the start of the next page, or zero after the last.
func (v *keyView) copyValue(entry *engine.Entry, from position, cutoff int64) (next position) {
	index := int(min(from.cursor, math.MaxInt32))
	switch entry.Kind() {
	case engine.String:
		v.value = clip(entry.Bytes(), maxString)
	case engine.List:
		v.Columns = columns{Label: "Index", Value: "Element"}
		entry.List().Each(index, true, func(b []byte) bool {
			v.add(strconv.Itoa(index+len(v.Elements)), nil, b, "")
			return len(v.Elements) < elementsPerPage
		})
		next = v.afterIndex(index)
	case engine.ZSet:
		v.Columns = columns{Label: "Rank", Value: "Member", Note: "Score"}
		entry.ZSet().Each(index, true, func(z zset.Entry) bool {
			v.add(strconv.Itoa(index+len(v.Elements)), nil, z.Member, formatFloat(z.Score, 64))
			return len(v.Elements) < elementsPerPage
		})
		next = v.afterIndex(index)
	case engine.Set:
		v.Columns = columns{Value: "Member"}
		next = v.scan(from, func(cursor uint64) uint64 {
			return entry.Set().Scan(cursor, 1, func(member []byte) { v.add("", nil, member, "") })
		})
	case engine.Hash:
		v.Columns = columns{Field: "Field", Value: "Value"}
		h := entry.Hash()
		if h.HasDeadlines() {
			v.Columns.Note = "TTL"
		}
		next = v.scan(from, func(cursor uint64) uint64 {
			return h.Scan(cursor, 1, func(field, value []byte) {
				if at := h.Deadline(field); at == 0 || at >= cutoff {
					v.add("", field, value, formatTTL(at, v.now))
				}
			})
		})
	case engine.Stream:
		v.Columns = columns{Label: "ID", Field: "Field", Value: "Value"}
		next = v.copyStream(entry.Stream(), from)
		v.previous = pageBefore(entry.Stream(), from)
		v.last = pageBefore(entry.Stream(), position{math.MaxUint64, math.MaxUint64})
	case engine.JSON:
		next = v.copyJSON(entry.JSON().Root(), index)
	case engine.Bloom:
		v.copyBloom(&entry.Bloom().Header)
	}
	return next
}

// add copies an element to the page.
func (v *keyView) add(label string, field, value []byte, note string) {
	if len(v.Elements) == maxElements {
		v.Omitted++
		return
	}
	limit := min(max(v.budget, minElement), maxElement)
	e := element{Label: label, Note: note, field: clip(field, min(limit, maxText)), value: clip(value, limit)}
	v.budget -= len(e.field.head) + len(e.value.head)
	v.Elements = append(v.Elements, e)
}

// afterIndex returns the position after a page that starts at index.
func (v *keyView) afterIndex(index int) (next position) {
	if end := int64(index) + int64(len(v.Elements)); end < v.Length {
		next.cursor = uint64(end)
	}
	return next
}

// scan calls step, which reads one bucket of a hash table and returns the next cursor, until the page is full.
func (v *keyView) scan(from position, step func(cursor uint64) uint64) position {
	const maxBuckets = 20 * elementsPerPage // buckets may be empty
	cursor := step(from.cursor)
	for i := 0; cursor != 0 && len(v.Elements) < elementsPerPage && i < maxBuckets; i++ {
		cursor = step(cursor)
	}
	return position{cursor: cursor}
}

// copyStream adds one row for each field of the entries of s.
func (v *keyView) copyStream(s *stream.Stream, from position) (next position) {
	entries := 0
	s.Range(stream.ID{Ms: from.cursor, Seq: from.seq}, stream.ID{Ms: math.MaxUint64, Seq: math.MaxUint64},
		func(e *stream.Entry) bool {
			entries++
			if entries > elementsPerPage || len(v.Elements)+maxStreamFields > maxElements {
				next = position{e.ID.Ms, e.ID.Seq}
				return false
			}
			label := e.ID.String()
			pairs, _ := e.Append(nil, nil)
			shown := min(e.Len(), maxStreamFields)
			for i := range shown {
				v.add(label, pairs[2*i], pairs[2*i+1], "")
				label = ""
			}
			v.Omitted += e.Len() - shown
			return true
		})
	return next
}

// pageBefore returns the start of the page of s that ends before the position end. It has the limits of copyStream.
func pageBefore(s *stream.Stream, end position) (start position) {
	endID := stream.ID{Ms: end.cursor, Seq: end.seq}
	var entries, rows int
	isFull := false
	s.Backward(stream.ID{}, endID, func(e *stream.Entry) bool {
		if e.ID == endID {
			return true
		}
		if entries > 0 { // copyStream reserves maxStreamFields for the last entry
			rows += min(e.Len(), maxStreamFields)
		}
		entries++
		isFull = entries > elementsPerPage || rows+maxStreamFields > maxElements
		if !isFull {
			start = position{e.ID.Ms, e.ID.Seq}
		}
		return !isFull
	})
	if !isFull {
		return position{} // the first page
	}
	return start
}
