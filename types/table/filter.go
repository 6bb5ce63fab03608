package table

import (
	"slices"

	"github.com/residedb/reside/store"
)

// This file omits the rows that a query's filter rejects, and those of its offset that seek has not skipped.

// A filter tests the encoded records of one table.
type filter struct {
	table   *table
	matches func(record []byte) (bool, error) // runs user code
}

// A filteredQuery is the result of Table.Filter.
type filteredQuery struct{ query query }

func (q filteredQuery) untyped() query { return q.query }

// filter returns the query for the records of inner that match.
//
//go:noinline
func (t *table) filter(inner Query, matches func(record []byte) (bool, error)) Query {
	if inner == nil {
		return filteredQuery{}
	}
	q := inner.untyped()
	if matches == nil {
		q.err = errorf(store.ErrOptions, "the filter is nil")
	}

	first := q.filter
	if first == nil {
		q.filter = &filter{t, matches}
		return filteredQuery{q}
	}
	if first.table != t {
		q.err = errOtherFilter
	}
	q.filter = &filter{t, func(record []byte) (bool, error) {
		if ok, err := first.matches(record); !ok {
			return false, err
		}
		return matches(record)
	}}
	return filteredQuery{q}
}

var errOtherFilter = errorf(store.ErrOptions, "the query comes from the method Filter of another Table")

// mayOmit reports whether the filter or the offset may omit further rows.
func (s *scan) mayOmit() bool { return s.query.filter != nil || s.skip > 0 }

// test applies the filter and the offset to the next row. It returns an error for a row after the offset that the
// filter cannot decode. Such a row counts toward neither the offset nor the limit.
func (c *call) test(r *row) (selected bool, _ error) {
	if f := c.query.filter; f != nil {
		matches, err := f.matches(r.value)
		if err != nil && c.skip == 0 {
			return false, err
		}
		if !matches {
			return false, nil
		}
	}
	if c.skip == 0 {
		return true, nil
	}

	c.skip--
	if c.skip == 0 { // a removal must spare a record that has moved among the omitted ones
		c.selected.skipThrough(string(r.position), c.query.reverse)
	}
	return false, nil
}

// accept is like test, but adds the error to c.unreadable.
func (c *call) accept(r *row) bool {
	selected, err := c.test(r)
	if err != nil {
		c.unreadable.add(c.recordError(r.key, err))
	}
	return selected
}

// takeAccepted is like takeRows, for a scan that may omit rows.
func (c *call) takeAccepted() []row {
	rows := slices.DeleteFunc(c.rows[c.taken:], func(r row) bool {
		if c.left == 0 || !c.accept(&r) {
			return true
		}
		c.left--
		return false
	})
	c.taken = len(c.rows)
	return rows
}

// visitAccepted calls f with r if the query selects it or cannot decode it, and reports whether the scan continues.
func (c *call) visitAccepted(r *row, f func(*row) bool) bool {
	selected, err := c.test(r)
	if err != nil {
		return f(r)
	}
	if !selected {
		return true
	}
	c.left--
	return f(r) && c.left > 0
}
