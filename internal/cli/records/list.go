package records

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/untyped"
)

// List prints the tables at the given place.
func (o *Options) List(ctx context.Context, place string) error {
	return o.read(ctx, place, func(s source) error {
		names, err := s.tables(ctx)
		if err != nil {
			return err
		}
		if len(names) == 0 {
			o.Notef("no table was found")
		}
		for _, name := range names {
			summary, err := s.summarize(ctx, name)
			if err == untyped.ErrNoTable { // it has just been dropped
				continue
			}
			summary.Migrating = err == untyped.ErrMigrating
			if summary.Migrating || errors.As(err, new(untyped.CorruptionError)) {
				summary.Problem = err.Error()
			} else if err != nil {
				return explain(name, err)
			}
			if err := o.Print(summary); err != nil {
				return err
			}
		}
		return nil
	})
}

// A summary describes a table.
type summary struct {
	Table   console.Text   `json:"table"`
	Prefix  console.Text   `json:"prefix,omitzero"`
	DB      int            `json:"db"`
	Records int64          `json:"records"`
	Bytes   int64          `json:"bytes"` // of memory; a Redis server estimates it
	Key     string         `json:"key"`
	Codec   string         `json:"codec"`
	Indexes []indexSummary `json:"indexes"`
	Problem string         `json:"problem,omitzero"`

	Migrating bool `json:"migrating,omitzero"` // Problem is an unfinished migration
}

type indexSummary struct {
	Name     string `json:"name"`
	Type     string `json:"type"`
	Unique   bool   `json:"unique"`
	Building bool   `json:"building"`
	Entries  int64  `json:"entries"`
	Pending  int64  `json:"pending"`
}

func (s source) summarize(ctx context.Context, name handles.TableName) (summary, error) {
	sum := summary{Table: console.Text(name.Name), Prefix: console.Text(name.Prefix), DB: name.DB, Indexes: []indexSummary{}}
	t, err := s.open(ctx, name)
	if err != nil {
		return sum, err
	}
	sum.Key = untyped.KeyType(t.Schema)
	sum.Codec = t.CodecName()
	sum.Records = t.Len
	for _, x := range t.Indexes {
		sum.Indexes = append(sum.Indexes, indexSummary{x.Name, x.Type, x.Unique, x.Building, x.Entries, x.Pending})
	}
	sum.Bytes = t.MemoryUsage(ctx)
	return sum, t.Problem
}

// String returns a line for the table, and one for each index.
func (s summary) String() string {
	name := describe(handles.TableName{DB: s.DB, Prefix: string(s.Prefix), Name: string(s.Table)})
	if s.Migrating {
		return name + ": " + s.Problem
	}
	if s.Problem != "" {
		return name + ": corrupt: " + s.Problem
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s, %s, key (%s), codec %s", name, count(s.Records, "record"), size(s.Bytes),
		console.Text(s.Key), console.Text(s.Codec))
	for _, x := range s.Indexes {
		kind := "index"
		if x.Unique {
			kind = "unique index"
		}
		fmt.Fprintf(&b, "\n  %s %s (%s): %s", kind, console.Text(x.Name),
			console.Text(strings.ReplaceAll(x.Type, ",", ", ")), count(x.Entries, "value"))
		if x.Pending > 0 {
			fmt.Fprintf(&b, ", %s", count(x.Pending, "pending record"))
		}
		if x.Building {
			b.WriteString(", being built")
		}
	}
	return b.String()
}

// count returns n with a noun that has a regular plural.
func count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func size(bytes int64) string {
	switch {
	case bytes == 0:
		return "size unknown"
	case bytes < 1e6:
		return fmt.Sprintf("%.1f kB", float64(bytes)/1e3)
	}
	return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
}
