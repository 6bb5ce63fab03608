package debug

import (
	"context"
	"encoding/base64"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// The limits on one page of records.
const (
	recordsPerPage = 50
	maxColumns     = 24
	maxCell        = 48        // bytes
	maxRecord      = 256 << 10 // bytes; a longer record is not decoded
)

type recordsView struct {
	tableRow
	ID         string // of the table, for the search form
	KeyType    text
	ShowValues bool

	Index, Operator, Search string // the values of the search form; Index is a section, or "" for the keys
	Reverse                 bool
	Operators               []string
	SearchErr               *text
	Pending                 int64 // records that the search omits
	Building                bool

	Columns     []text // empty if no record has fields
	MoreColumns bool
	Rows        []recordRow
	HasTTL      bool
	From, To    int64 // the positions of the page, from 1
	Total       int64

	pager
	Removals   string // link to the removed records, or ""
	Add        string // link to the page of a key that was not found, or ""
	WasRemoved bool   // this page has removed a record with that key
}

type recordRow struct {
	Key     text
	Link    string
	Cells   []text // by column; nil if the record has no fields
	Value   text   // if it has none
	Note    string // why the value is not shown, or ""
	TTL     string
	Pending bool

	fields []tagged.Member
}

// The operators of a search.
const (
	opEqual      = "equals"
	opStartsWith = "starts with"
	opFrom       = "is at least"
	opTo         = "is at most"
)

var errValuesHidden = message(http.StatusForbidden, "Values are hidden",
	"Set Options.ShowValues to search an index. In reside serve, set debug-page-show to values.")

func recordLink(t *untyped.Table, key []byte) string {
	table := tableQuery(t.Name.DB, []byte(untyped.KeysOf(t.Name)[0]))
	return "?page=record&" + table + "&key=" + base64.RawURLEncoding.EncodeToString(key)
}

// records returns one page of the records of t. O(log n + results).
func (h *Handler) records(ctx context.Context, t *untyped.Table, q url.Values) (*recordsView, error) {
	v := &recordsView{
		tableRow: h.tableRowOf(ctx, t), ID: q.Get("id"), KeyType: lineOf(untyped.KeyType(t.Schema)), ShowValues: h.opts.ShowValues,
		Index: q.Get("index"), Operator: q.Get("op"), Search: q.Get("q"), Reverse: q.Has("reverse"),
		Operators: []string{opEqual, opStartsWith, opFrom, opTo}, Removals: h.removalsLink(),
	}
	offset, err := number(q, "offset", 10)
	if err != nil || offset > math.MaxInt32 {
		return nil, badParameter("offset")
	}
	if len(v.Search) > maxShownKey {
		return nil, badParameter("q")
	}
	query, err := v.order(t)
	if err != nil {
		return nil, err
	}
	if err := v.narrow(&query); err != nil {
		why := lineOf(err.Error())
		v.SearchErr = &why
		return v, nil
	}

	found, err := t.Page(ctx, query, int64(offset), recordsPerPage)
	if err != nil {
		return nil, err
	}
	v.addRows(t, found.Records)
	v.addLinks(q, int64(offset), found)
	if len(v.Rows) == 0 && v.looksUpKey() && h.editError(t) == "" {
		if key, err := tagged.ParseKey(t.Schema.Key, v.Search); err == nil {
			v.Add = recordLink(t, key)
			v.WasRemoved = len(h.removals.of(v.Add)) > 0
		}
	}
	return v, nil
}

// HasSpaces reports whether the search has white space around it, as pasted text often does.
func (v *recordsView) HasSpaces() bool { return strings.TrimSpace(v.Search) != v.Search }

func (v *recordsView) looksUpKey() bool {
	return v.Index == "" && v.Search != "" && (v.Operator == "" || v.Operator == opEqual)
}

// order returns the query for all records in the selected order.
func (v *recordsView) order(t *untyped.Table) (q untyped.Query, _ error) {
	q = t.ByKey()
	if v.Index != "" {
		if !v.ShowValues { // a search would reveal them
			return q, errValuesHidden
		}
		i := slices.IndexFunc(v.Indexes, func(x indexRow) bool { return x.ID() == v.Index })
		if i < 0 {
			return q, message(http.StatusNotFound, "The index does not exist", "It may have been dropped.")
		}
		x := v.Indexes[i]
		q = x.All()
		v.Pending = x.Pending
		v.Building = x.Building
	}
	q.Reverse = v.Reverse
	return q, nil
}

// ID identifies the index in addresses.
func (x indexRow) ID() string { return strconv.Itoa(int(x.Section)) }

// narrow applies the search to q.
func (v *recordsView) narrow(q *untyped.Query) error {
	if v.Search == "" {
		return nil
	}
	switch v.Operator {
	case opStartsWith:
		return q.StartsWith(v.Search)
	case opFrom:
		return q.From(v.Search)
	case opTo:
		return q.To(v.Search)
	}
	return q.Equal(v.Search)
}

// addRows adds a row for each record, and a column for each of their fields.
func (v *recordsView) addRows(t *untyped.Table, records []untyped.Record) {
	var names []string
	for _, r := range records {
		row := v.rowOf(t, r)
		for _, f := range row.fields {
			if slices.Contains(names, f.Name) {
				continue
			}
			if len(names) == maxColumns {
				v.MoreColumns = true
				break
			}
			names = append(names, f.Name)
			v.Columns = append(v.Columns, clip([]byte(f.Name), maxCell).line())
		}
		v.HasTTL = v.HasTTL || row.TTL != ""
		v.Rows = append(v.Rows, row)
	}

	for i := range v.Rows {
		row := &v.Rows[i]
		if len(row.fields) > 0 {
			row.Cells = make([]text, len(names))
		}
		for _, f := range row.fields {
			if column := slices.Index(names, f.Name); column >= 0 {
				row.Cells[column] = cellOf(f.Value)
			}
		}
	}
}

func (v *recordsView) rowOf(t *untyped.Table, r untyped.Record) recordRow {
	row := recordRow{
		Key: cellOf(t.AppendKey(nil, r.Key)), Link: recordLink(t, r.Key),
		TTL: formatTTL(r.Deadline, t.Now()), Pending: t.IsPending(r),
	}
	switch {
	case r.Err != nil:
		row.Note = "corrupt"
	case !v.ShowValues:
		row.Note = formatBytes(int64(len(r.Value)))
	case len(r.Value) > maxRecord:
		row.Note = formatBytes(int64(len(r.Value))) + ", too large to show"
	default:
		value, _ := t.Codec.AppendJSON(nil, r.Value)
		row.fields = tagged.Fields(value)
		row.Value = clip(tagged.Plain(value), 4*maxCell).line()
	}
	return row
}

// cellOf returns the start of a JSON value, without the quotes of a string that is not empty.
func cellOf(value []byte) text {
	if plain := tagged.Plain(value); len(plain) > 0 {
		value = plain
	}
	return clip(value, maxCell).line()
}

// addLinks adds the position of a page, and the links to its neighbors.
func (v *recordsView) addLinks(q url.Values, offset int64, found untyped.Page) {
	link := func(offset int64) string {
		at := url.Values{"offset": {strconv.FormatInt(offset, 10)}}
		for _, name := range []string{"page", "db", "id", "index", "op", "q", "reverse"} {
			if q.Has(name) {
				at.Set(name, q.Get(name))
			}
		}
		return "?" + at.Encode()
	}

	v.Total = found.Total
	v.From = offset + 1
	v.To = found.Total
	if offset > 0 {
		v.First = link(0)
		v.Previous = link(max(min(offset, found.Total)-recordsPerPage, 0))
	}
	if found.Next > 0 {
		v.To = found.Next
		v.Next = link(found.Next)
		v.Last = link(max((found.Total-1)/recordsPerPage*recordsPerPage, found.Next))
	}
}
