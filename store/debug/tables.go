package debug

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
)

const (
	tableTimeout    = 5 * time.Second // for the reads of one page
	tableScanBudget = 2_000_000       // keys per visit
)

// A tableFinder searches the keyspace for tables, during visits. It is safe for concurrent use.
type tableFinder struct {
	searching chan struct{} // a mutex whose waiters can give up; it guards the following
	scan      keyScan
	found     map[handles.TableName]bool // at most maxRows+1, which shows that not all fit
}

type tablesView struct {
	Rows       []tableRow
	Overflow   bool
	ShowKeys   bool
	ScanStatus string // "" if the search has failed
	ScanErr    text
	Removals   string // link to the removed records, or ""
}

// A tableRow describes a table without its records.
type tableRow struct {
	Name, Prefix text
	DB           int
	Link         string // "" if keys are hidden
	Records      int64
	Memory       string
	Indexes      []indexRow
	Err          *text // why the figures are missing, or nil
}

type indexRow struct {
	untyped.Index
	Label text
}

// tableQuery returns the parameters that select the table that has the given key.
func tableQuery(db int, key []byte) string {
	return "db=" + strconv.Itoa(db) + "&id=" + base64.RawURLEncoding.EncodeToString(key)
}

func tableLink(db int, key []byte) string { return "?page=table&" + tableQuery(db, key) }

// TableLink returns the address of the table that the key belongs to, or "".
func (r keyRow) TableLink() string {
	if _, _, ok := untyped.ParseKey(r.DB, r.name.head); !ok || r.name.omitted() > 0 {
		return ""
	}
	return tableLink(r.DB, r.name.head)
}

// fillTables collects the list of tables, the records of one, one record, or the removed records.
func (h *Handler) fillTables(ctx context.Context, p *page, q url.Values) (err error) {
	name := p.Name
	p.Name = tablesTab.Name
	if name == tablesTab.Name {
		p.Tables, err = h.tablesView(ctx)
		return err
	}

	ctx, cancel := limitCalls(ctx, tableTimeout)
	defer cancel()
	if name == removalsPage {
		p.Removals, err = h.removalsView(ctx, q)
		return err
	}
	t, err := h.selectedTable(ctx, q)
	if err != nil {
		return err
	}
	if name == "table" {
		p.Records, err = h.records(ctx, t, q)
	} else {
		p.Record, err = h.record(ctx, t, q, p.Outcome)
	}
	return h.explainTable(err)
}

// selectedTable opens the table that q selects.
func (h *Handler) selectedTable(ctx context.Context, q url.Values) (*untyped.Table, error) {
	if !h.opts.ShowKeys {
		return nil, errKeysHidden
	}
	db, err := h.database(q)
	if err != nil {
		return nil, err
	}
	key, err := base64.RawURLEncoding.DecodeString(q.Get("id"))
	name, _, ok := untyped.ParseKey(db, key)
	if err != nil || !ok {
		return nil, badParameter("id")
	}
	t, err := h.openTable(ctx, name)
	return t, h.explainTable(err)
}

// openTable is like untyped.Open, but also returns a table that is open in this process and has had no record yet.
func (h *Handler) openTable(ctx context.Context, name handles.TableName) (*untyped.Table, error) {
	t, err := untyped.Open(ctx, h.store, name)
	typed := bridge.Handles(h.store).Tables.Find(name)
	if err != untyped.ErrNoTable || typed == nil {
		return t, err
	}
	d := untyped.NewDecoder(typed.Schema())
	return untyped.New(h.store, name, d.Schema, d.Codec), nil
}

// explainTable returns the page for the failure of a call on a table, or nil if err is nil.
func (h *Handler) explainTable(err error) error {
	if err == nil || errors.As(err, new(*messageError)) {
		return err
	}
	if err == untyped.ErrNoTable {
		return message(http.StatusNotFound, "The table does not exist", "It was dropped, or has had no record yet.")
	}
	m := message(http.StatusServiceUnavailable, "The table cannot be read", "")
	m.Cause = h.tableErrorText(err)
	return m
}

func (h *Handler) tableErrorText(err error) text {
	switch {
	case errors.As(err, new(untyped.CorruptionError)):
		return lineOf("It is corrupt: " + err.Error() + ".")
	case errors.Is(err, untyped.ErrMigrating):
		return lineOf("It cannot be used: " + err.Error() + ".")
	case isTimeout(err):
		return lineOf("The store has not answered in time. A running transaction may have locked the table.")
	}
	return h.errorText(err)
}

// tablesView lists the tables that this program has opened. If keys may be shown, it also searches for others.
func (h *Handler) tablesView(ctx context.Context) (*tablesView, error) {
	f := &h.tables
	select {
	case f.searching <- struct{}{}:
		defer func() { <-f.searching }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	v := &tablesView{ShowKeys: h.opts.ShowKeys, Removals: h.removalsLink()}
	if v.ShowKeys {
		f.step(ctx)
		if f.scan.err != nil {
			v.ScanErr = h.errorText(f.scan.err)
		} else {
			v.ScanStatus = f.scan.status()
		}
	}
	names := slices.AppendSeq(bridge.Handles(h.store).Tables.Names(), maps.Keys(f.found))
	slices.SortFunc(names, handles.TableName.Compare)
	names = slices.Compact(names)
	v.Overflow = len(names) > maxRows

	ctx, cancel := limitCalls(ctx, tableTimeout)
	defer cancel()
	for _, name := range names[:min(len(names), maxRows)] {
		row, err := h.readTableRow(ctx, name)
		if err == untyped.ErrNoTable {
			delete(f.found, name)
			continue
		}
		if err != nil {
			why := h.tableErrorText(err)
			row.Err = &why
		}
		v.Rows = append(v.Rows, row)
	}
	return v, nil
}

// step continues the search.
func (f *tableFinder) step(ctx context.Context) {
	ctx, cancel := limitCalls(ctx, queueTimeout)
	defer cancel()
	f.scan.step(ctx, tableScanBudget, func(db int, key []byte) {
		if name, _, ok := untyped.ParseKey(db, key); ok && len(f.found) <= maxRows {
			f.found[name] = true
		}
	})
}

// readTableRow returns the row of a table, which has its name even with an error.
func (h *Handler) readTableRow(ctx context.Context, name handles.TableName) (tableRow, error) {
	// One locked table must not use the time of the others.
	ctx, cancel := context.WithTimeout(ctx, tableTimeout/5)
	defer cancel()
	t, err := h.openTable(ctx, name)
	if err != nil {
		return h.namedRow(name), err
	}
	return h.tableRowOf(ctx, t), t.Problem
}

func (h *Handler) namedRow(name handles.TableName) tableRow {
	row := tableRow{Name: lineOf(name.Name), DB: name.DB}
	if h.opts.ShowKeys {
		row.Prefix = lineOf(name.Prefix)
		row.Link = tableLink(name.DB, []byte(untyped.KeysOf(name)[0]))
	}
	return row
}

func (h *Handler) tableRowOf(ctx context.Context, t *untyped.Table) tableRow {
	row := h.namedRow(t.Name)
	row.Records = t.Len
	for _, x := range t.Indexes {
		row.Indexes = append(row.Indexes, indexRow{x, lineOf(x.Name)})
	}
	row.Memory = "–"
	if bytes := t.MemoryUsage(ctx); bytes > 0 {
		row.Memory = formatBytes(bytes)
	}
	return row
}
