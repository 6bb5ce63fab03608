package records

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/table/untyped"
)

// Get prints the record with the given key.
func (o *Options) Get(ctx context.Context, place, table, keyText string) error {
	return o.read(ctx, place, with(ctx, table, func(t *untyped.Table) error {
		key, err := parseKey(t, keyText)
		if err != nil {
			return err
		}
		found, err := t.Get(ctx, key)
		if err != nil {
			return err
		}
		if r := found[0]; !r.Exists() {
			return cmp.Or(r.Err, untyped.ErrNoRecord)
		}
		return printRecord(o.Console, t.AppendLine, found[0])
	}))
}

// A lineFormat appends a record as a line, without the newline.
type lineFormat func(dst []byte, r untyped.Record) []byte

func printRecord(w io.Writer, format lineFormat, r untyped.Record) error {
	_, err := console.Escaping(w).Write(append(format(make([]byte, 0, 256), r), '\n'))
	return err
}

// A Search selects records by their keys, or by the values of an index. A nil condition selects all.
type Search struct {
	Index                       string // "" for the keys
	Equal, From, To, StartsWith *string
	Reverse                     bool
	Limit                       int // 0 for none
}

// Find prints the records that search selects. It returns a console.AnswerError if there are none, and another
// error if it cannot tell.
func (o *Options) Find(ctx context.Context, place, table string, search Search) error {
	return o.read(ctx, place, with(ctx, table, func(t *untyped.Table) error {
		q, err := queryFor(t, search)
		if err != nil {
			return err
		}
		result, err := o.printRange(ctx, o.Console, t.AppendLine, t, q, search.Limit)
		if err := cmp.Or(err, result.err()); err != nil {
			return err
		}
		if err := checkComplete(ctx, t, search, result.records); err != nil {
			return err
		}
		if result.records == 0 {
			return console.AnswerError("no record was found")
		}
		return nil
	}))
}

// maxShownPending is the number of pending records whose keys an error shows.
const maxShownPending = 5

// checkComplete returns an error if a search that has found n records may have missed others.
func checkComplete(ctx context.Context, t *untyped.Table, search Search, n int64) error {
	if search.Index == "" {
		return nil
	}
	x, err := t.Index(search.Index)
	if err != nil {
		return err
	}
	if isOnlyMatch := n > 0 && x.Unique && search.Equal != nil && !strings.Contains(x.Type, ","); isOnlyMatch {
		return nil
	}
	if x.Building {
		return fmt.Errorf("the search is incomplete, because the index %q is being built", x.Name)
	}
	if x.Pending == 0 {
		return nil
	}

	pending, err := t.Page(ctx, x.PendingRecords(), 0, maxShownPending)
	if err != nil {
		return err
	}
	var keys []string
	for _, r := range pending.Records {
		keys = append(keys, string(t.AppendKey(nil, r.Key)))
	}
	if x.Pending > maxShownPending {
		keys = append(keys, "...")
	}
	return fmt.Errorf("the search is incomplete: it omits %s, which only a program can add to the index %q; keys: %s",
		count(x.Pending, "pending record"), x.Name, strings.Join(keys, ", "))
}

// queryFor returns the query for search.
func queryFor(t *untyped.Table, search Search) (untyped.Query, error) {
	q := t.ByKey()
	if search.Index != "" {
		x, err := t.Index(search.Index)
		if err != nil {
			return q, console.UsageError(err.Error())
		}
		q = x.All()
	}

	q.Reverse = search.Reverse
	for _, condition := range []struct {
		name  string
		text  *string
		apply func(string) error
	}{
		{"value", search.Equal, q.Equal},
		{"--from", search.From, q.From},
		{"--to", search.To, q.To},
		{"--starts-with", search.StartsWith, q.StartsWith},
	} {
		if condition.text == nil {
			continue
		}
		err := condition.apply(*condition.text)
		if err != nil && search.Index == "" {
			return q, console.Usagef("invalid %s for the key: %v; to search an index, use --index", condition.name, err)
		}
		if err != nil {
			return q, console.Usagef("invalid %s for the index: %v", condition.name, err)
		}
	}
	return q, nil
}

// printed counts the records of a range.
type printed struct{ records, corrupt int64 }

func (p printed) err() error {
	if p.corrupt == 0 {
		return nil
	}
	return fmt.Errorf("the output lacks %s", count(p.corrupt, "corrupt record"))
}

// printRange writes up to limit records of q to w. It reports the corrupt ones, and continues.
func (o *Options) printRange(
	ctx context.Context, w io.Writer, format lineFormat, t *untyped.Table, q untyped.Query, limit int,
) (p printed, _ error) {
	total, err := t.Count(ctx, q)
	if err != nil {
		return p, err
	}
	var meter *console.Meter
	if total > untyped.BatchSize && limit == 0 {
		meter = o.Meter("writing", total)
		defer meter.End()
	}

	for r, err := range t.Range(ctx, q) {
		if err != nil {
			return p, err
		}
		meter.Add(1)
		if r.Err != nil {
			o.Notef("warning: record %s: %v", t.AppendKey(nil, r.Key), r.Err)
			p.corrupt++
			continue
		}
		if err := printRecord(w, format, r); err != nil {
			return p, err
		}
		p.records++
		if p.records == int64(limit) {
			break
		}
	}
	return p, nil
}
