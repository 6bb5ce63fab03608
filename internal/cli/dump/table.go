package dump

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// This file shows the records in the keys of tables.

// decodeTable returns the contents of a key of a table as a JSON array. It returns nil for any other key.
func decodeTable(ctx context.Context, db int, in *store.Store, key string, kind store.Type) ([]byte, error) {
	name, isRecords, ok := untyped.ParseKey(db, []byte(key))
	if !ok || (isRecords && kind != store.HashType) || (!isRecords && kind != store.ZSetType) {
		return nil, nil
	}
	// The table may be corrupt, so its keys are read as they are.
	records := types.NewHash[string, []byte](in, untyped.KeysOf(name)[0])
	schema, _, _ := records.Get(ctx, storage.SchemaField)
	d := untyped.NewDecoder(schema)

	var elements [][]byte
	if isRecords {
		fields, err := records.Entries(ctx)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(fields, func(a, b types.Pair[string, []byte]) int { return cmp.Compare(a.Key, b.Key) })
		for _, f := range fields {
			elements = append(elements, d.AppendField(nil, []byte(f.Key), f.Value))
		}
	} else {
		for m, err := range types.NewZSet[string](in, key).All(ctx) {
			if err != nil {
				return nil, err
			}
			elements = append(elements, d.AppendMember(nil, []byte(m.Member)))
		}
	}
	return slices.Concat([]byte("[\n"), bytes.Join(elements, []byte(",\n")), []byte("\n]")), nil
}

// A recordDifference describes a record that differs between two stores.
type recordDifference struct {
	DB     int             `json:"db"`
	Prefix console.Text    `json:"prefix,omitzero"`
	Table  console.Text    `json:"table"`
	First  json.RawMessage `json:"first,omitzero"` // a line of an export; nil if the side lacks the record
	Second json.RawMessage `json:"second,omitzero"`
}

// String returns a line for each side that has the record. They are indented, because they follow that of the key.
func (d recordDifference) String() string {
	switch {
	case d.Second == nil:
		return fmt.Sprintf("  - %s", d.First)
	case d.First == nil:
		return fmt.Sprintf("  + %s", d.Second)
	}
	return fmt.Sprintf("  - %s\n  + %s", d.First, d.Second)
}

// diffRecords prints the records that differ if key, which both stores have, holds those of a table.
func (o *Options) diffRecords(ctx context.Context, db int, first, second *store.Store, key string) error {
	name, isRecords, ok := untyped.ParseKey(db, []byte(key))
	if !ok || !isRecords {
		return nil
	}
	err := o.diffTable(ctx, name, first, second)
	if err == untyped.ErrMigrating || errors.As(err, new(untyped.CorruptionError)) {
		o.Notef("warning: the records of the table %q cannot be compared: %v", name.Name, err)
		return nil
	}
	return err
}

// A side is a cursor over the records of a table.
type side struct {
	table  *untyped.Table
	next   func() (untyped.Record, error, bool)
	record untyped.Record
	ok     bool // record is valid
}

// openSide returns a side that is before the first record of a table. The caller must call stop.
func openSide(ctx context.Context, in *store.Store, name handles.TableName) (_ *side, stop func(), _ error) {
	t, err := untyped.Open(ctx, in, name)
	if err != nil {
		return nil, nil, err
	}
	next, stop := iter.Pull2(t.Range(ctx, t.ByKey()))
	return &side{table: t, next: next}, stop, nil
}

func (s *side) advance() (err error) {
	s.record, err, s.ok = s.next()
	return cmp.Or(err, s.record.Err)
}

// take returns the line of the current record, and advances.
func (s *side) take() ([]byte, error) {
	line := s.table.AppendRecord(nil, s.record)
	return line, s.advance()
}

func (o *Options) diffTable(ctx context.Context, name handles.TableName, first, second *store.Store) error {
	a, stopFirst, err := openSide(ctx, first, name)
	if err != nil {
		return err
	}
	defer stopFirst()
	b, stopSecond, err := openSide(ctx, second, name)
	if err != nil {
		return err
	}
	defer stopSecond()
	if err := cmp.Or(a.advance(), b.advance()); err != nil {
		return err
	}

	differences := 0
	for a.ok || b.ok {
		d := recordDifference{DB: name.DB, Prefix: console.Text(name.Prefix), Table: console.Text(name.Name)}
		order := bytes.Compare(a.record.Key, b.record.Key)
		takesFirst := !b.ok || (a.ok && order <= 0)
		takesSecond := !a.ok || (b.ok && order >= 0)
		var err error
		if takesFirst {
			d.First, err = a.take()
		}
		if takesSecond && err == nil {
			d.Second, err = b.take()
		}
		if !bytes.Equal(d.First, d.Second) && err == nil {
			differences++
			err = o.Print(d)
		}
		if err != nil {
			return err
		}
	}
	if differences == 0 {
		o.Notef("the records of the table %q are equal; only their encoding, their indexes or the schema differ", name.Name)
	}
	return nil
}
