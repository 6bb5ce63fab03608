package debug

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/handles"
)

// This file lists the removals that can be undone, for a user who does not know the key of the record.

const removalsPage = "removals"

type removalsView struct {
	pager
	Rows []removalRow
}

type removalRow struct {
	Table       tableRow
	Key, Value  text
	Link        string // to the page of the record, which has the form
	Removed     time.Time
	Unconfirmed bool
	Err         *text // why the table cannot be read, or nil
}

// removalsLink returns the address of the list of removals, or "" if the handler retains none.
func (h *Handler) removalsLink() string {
	if len(h.removals.all()) == 0 {
		return ""
	}
	return "?page=" + removalsPage
}

// removalsView returns one page of the removals that can be undone, the latest first.
func (h *Handler) removalsView(ctx context.Context, q url.Values) (*removalsView, error) {
	from, err := number(q, "from", 10)
	if err != nil {
		return nil, err
	}
	all := h.removals.all()
	from = min(from, uint64(len(all)))
	page := all[from:]
	var next uint64
	if len(page) > recordsPerPage {
		page = page[:recordsPerPage]
		next = from + recordsPerPage
	}
	v := &removalsView{pager: indexPager(from, next, recordsPerPage, func(i uint64) string {
		return "?page=" + removalsPage + "&from=" + strconv.FormatUint(i, 10)
	})}

	// A table that fails is tried only once, so that it does not use the time of the others.
	failures := map[handles.TableName]*text{}
	for _, r := range page {
		if failures[r.table] == nil {
			canUndo, err := h.canUndo(ctx, r)
			if err != nil {
				failures[r.table] = new(h.tableErrorText(err))
			} else if !canUndo {
				continue
			}
		}
		v.Rows = append(v.Rows, removalRow{
			Table: h.namedRow(r.table), Key: r.key.line(), Value: r.value.line(), Link: r.link,
			Removed: r.end.Add(-undoPeriod), Unconfirmed: r.unconfirmed, Err: failures[r.table],
		})
	}
	return v, nil
}

// canUndo reports whether the key of r is free, and its TTL has not ended.
func (h *Handler) canUndo(ctx context.Context, r *removal) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, tableTimeout/5)
	defer cancel()
	t, err := h.openTable(ctx, r.table)
	if err != nil {
		return false, err
	}
	current, err := t.Get(ctx, r.record.Key)
	if err != nil {
		return false, err
	}
	return r.obstacle(t, current[0]) == nil, nil
}
