package records

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/table/tagged"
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
		return printRecord(o.Console, t, found[0])
	}))
}

// printRecord writes r to w as a line of an export.
func printRecord(w io.Writer, t *untyped.Table, r untyped.Record) error {
	_, err := console.Escaping(w).Write(append(t.AppendRecord(make([]byte, 0, 256), r), '\n'))
	return err
}

// A Search selects records by their keys, or by the values of an index. A nil condition selects all.
type Search struct {
	Index                       string // "" for the keys
	Equal, From, To, StartsWith *string
	Reverse                     bool
	Limit                       int // 0 for none
}

// Find prints the records that search selects. It returns a console.AnswerError if there are none.
func (o *Options) Find(ctx context.Context, place, table string, search Search) error {
	return o.read(ctx, place, with(ctx, table, func(t *untyped.Table) error {
		q, err := o.query(t, search)
		if err != nil {
			return err
		}
		result, err := o.printRange(ctx, o.Console, t, q, search.Limit)
		if err == nil && result == (printed{}) {
			return console.AnswerError("no record was found")
		}
		return cmp.Or(err, result.err())
	}))
}

// query returns the query for search, and reports the records that it cannot find.
func (o *Options) query(t *untyped.Table, search Search) (untyped.Query, error) {
	q := t.ByKey()
	if search.Index != "" {
		x, err := t.Index(search.Index)
		if err != nil {
			return q, console.UsageError(err.Error())
		}
		if x.Pending > 0 {
			o.Notef("warning: the search omits %s, which a program with the index %q has yet to add to it",
				count(x.Pending, "pending record"), x.Name)
		}
		if x.Building {
			o.Notef("warning: the index %q is being built, so the search may omit records", x.Name)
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
	ctx context.Context, w io.Writer, t *untyped.Table, q untyped.Query, limit int,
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
		if err := printRecord(w, t, r); err != nil {
			return p, err
		}
		p.records++
		if p.records == int64(limit) {
			break
		}
	}
	return p, nil
}

// A header is the first line of an export. Each further line is a record; see [untyped.Decoder.AppendRecord].
type header struct {
	Table   console.Text    `json:"table"` // for the reader; an import ignores it
	Codec   tagged.Codec    `json:"codec"`
	Counter int64           `json:"counter,omitzero"`
	Schema  json.RawMessage `json:"schema"`
}

// Export writes a table to the named file as JSON Lines.
func (o *Options) Export(ctx context.Context, place, table, outFile string) error {
	return o.read(ctx, place, with(ctx, table, func(t *untyped.Table) error {
		first, err := console.Marshal(header{console.Text(table), t.Codec, t.Counter, t.Schema.Encode()})
		if err != nil {
			return err
		}
		if t.Problem != nil {
			return t.Problem
		}

		var result printed
		write := func(w io.Writer) (err error) {
			if _, err := w.Write(append(first, '\n')); err != nil {
				return err
			}
			result, err = o.printRange(ctx, w, t, t.ByKey(), 0)
			return err
		}
		if outFile == "-" { // the console has a buffer unless it is a terminal
			err = write(o.Console)
		} else {
			err = saveBuffered(outFile, write)
		}
		return cmp.Or(err, result.err())
	}))
}

func saveBuffered(name string, write func(io.Writer) error) error {
	return file.Save(name, nil, func(w io.Writer) error {
		buffered := bufio.NewWriterSize(w, 64<<10)
		if err := write(buffered); err != nil {
			return err
		}
		return buffered.Flush()
	})
}
