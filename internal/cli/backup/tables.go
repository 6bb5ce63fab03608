package backup

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/untyped"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// This file finds tables in snapshots and logs, without loading the data.

// A tableSet has a decoder for each table that effects have referred to. It has no schema until one of them stores it.
type tableSet map[handles.TableName]untyped.Decoder

// add adds the table of e, if there is one, and returns the results of [untyped.ParseKey].
func (s tableSet) add(e *effect.Effect) (name handles.TableName, isRecords, ok bool) {
	if !protected.MayBeTable(e.Key) {
		return name, false, false
	}
	name, isRecords, ok = untyped.ParseKey(e.DB, e.Key)
	if !ok {
		return name, false, false
	}
	d := s[name]
	// The value of a field follows its name in all effects on a hash. No record is equal to that name.
	i := slices.IndexFunc(e.Blobs, func(b []byte) bool { return string(b) == storage.SchemaField })
	if isRecords && i >= 0 && i+1 < len(e.Blobs) && e.Op != effect.HashDelete {
		d = untyped.NewDecoder(e.Blobs[i+1])
	}
	s[name] = d
	return name, isRecords, true
}

func (s tableSet) addAll(effects []byte) error {
	r := effect.NewReader(effects)
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		s.add(e)
	}
	return r.Err()
}

// addSnapshot adds the tables in a snapshot or a backup.
func (s tableSet) addSnapshot(ctx context.Context, in io.Reader) error {
	r, err := snapshot.NewReader(in, snapshot.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	return s.addChunks(ctx, r.NextInto)
}

// addChunks adds the tables in the chunks that next returns until io.EOF. next may reuse its argument for the result.
func (s tableSet) addChunks(ctx context.Context, next func(buf []byte) (persist.Chunk, error)) error {
	var buf []byte
	for ctx.Err() == nil {
		chunk, err := next(buf[:0])
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		buf = chunk.Effects
		if err := s.addAll(chunk.Effects); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// addNewestSnapshot adds the tables in the snapshot of v that the store starts from.
func (s tableSet) addNewestSnapshot(ctx context.Context, v *datadir.View) error {
	names := v.Names(datadir.Snapshots)
	if len(names) == 0 {
		return nil
	}
	return s.addSnapshot(ctx, v.Reader(names[len(names)-1]))
}

// mayHaveTables reports whether the files of v refer to a table.
func mayHaveTables(ctx context.Context, v *datadir.View) (bool, error) {
	defer v.Metered("searching for tables")()
	found := tableSet{}
	err := found.addNewestSnapshot(ctx, v)
	for _, name := range v.Names(datadir.Segments) {
		if err == nil && len(found) == 0 {
			_, err = wal.Dump(ctx, v, name, func(e wal.Entry) error { return found.addAll(e.Effects) })
		}
	}
	return len(found) > 0, err
}

// A describer prints the effects in the log of a store.
type describer struct {
	addSnapshot func(tableSet) error // adds the tables in the newest snapshot
	inLog       tableSet
	inSnapshot  tableSet // nil until it is needed
}

// describe returns a line for each effect, and for each record that an effect on a table has.
func (d *describer) describe(effects []byte) (lines []string, _ error) {
	r := effect.NewReader(effects)
	for e, ok := r.Next(); ok; e, ok = r.Next() {
		name, isRecords, isTable := d.inLog.add(e)
		head := fmt.Appendf(nil, "%s db%d %q ", e.Op, e.DB, e.Key)
		switch {
		case isRecords && e.Op == effect.HashPut && len(e.Blobs)%2 == 0:
			for pair := range slices.Chunk(e.Blobs, 2) {
				lines = append(lines, string(d.decoder(name).AppendField(head, pair[0], pair[1])))
			}
		case isRecords && e.Op == effect.HashDelete:
			for _, field := range e.Blobs {
				lines = append(lines, string(d.decoder(name).AppendField(head, field, nil)))
			}
		case isTable && (e.Op == effect.ZSetPut || e.Op == effect.ZSetRemove):
			for _, member := range e.Blobs {
				lines = append(lines, string(d.decoder(name).AppendMember(head, member)))
			}
		default:
			lines = append(lines, e.String())
		}
	}
	return lines, r.Err()
}

// decoder returns the decoder for a table. It guesses the types if neither the log nor the snapshot has the schema.
func (d *describer) decoder(name handles.TableName) untyped.Decoder {
	if known := d.inLog[name]; known.Schema != nil {
		return known
	}
	if d.inSnapshot == nil {
		d.inSnapshot = tableSet{}
		_ = d.addSnapshot(d.inSnapshot) // the log must be readable without it
	}
	return d.inSnapshot[name]
}
