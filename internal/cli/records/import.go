package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// Import stores the records in the named file in a table, which it creates if the file has a header. It checks the
// whole file before it writes, and skips the records that are stored already.
func (o *Options) Import(ctx context.Context, place, table, inFile string, allow Allow) error {
	in, err := file.OpenMetered(inFile, o.Console)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	// In a pipeline, the command that writes the input may read the same directory, so this one opens it afterward.
	objects, err := readObjects(ctx, textfile.NewReader(in))
	if err != nil {
		return fmt.Errorf("%s: %w", inputName(inFile), err)
	}

	var m importer
	err = o.write(ctx, place, true, func(s source) error {
		m = importer{source: s, name: s.name(table), allow: allow, input: inputName(inFile)}
		return explain(m.name, m.run(ctx, objects))
	})
	if err != nil {
		return err
	}
	return o.Print(m.result)
}

func inputName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}

// An object is a JSON object of the input.
type object struct {
	text []byte
	line int
}

func readObjects(ctx context.Context, text io.Reader) (all []object, _ error) {
	p := dump.NewParser(text)
	for ctx.Err() == nil {
		b, line, err := p.NextObject()
		if err == io.EOF && len(all) == 0 {
			return nil, errors.New("it is empty")
		}
		if err == io.EOF {
			return all, nil
		}
		if err == nil {
			all = append(all, object{bytes.Clone(b), line})
			continue
		}

		// A missing brace is noticed in a later line.
		at := fmt.Sprintf("line %d: ", line)
		if line > 0 && !strings.HasPrefix(err.Error(), at) {
			err = fmt.Errorf("%sthe record is invalid: %w", at, err)
		}
		return nil, err
	}
	return nil, ctx.Err()
}

// An importer holds the state of an import.
type importer struct {
	source
	name  engine.TableName
	allow Allow
	input string // its name in errors

	table   *untyped.Table // nil until a header defines a missing one
	isNew   bool
	codec   tagged.Codec // of the lines that name none
	counter int64
	rows    []row
	result  importResult
}

// A row is an encoded record of the input.
type row struct {
	key, value []byte
	deadline   int64
	codec      tagged.Codec
	line       int
}

func (r row) record() untyped.Record {
	return untyped.Record{Key: r.key, Record: storage.Record{Deadline: r.deadline, Value: r.value}}
}

type importResult struct {
	Written   int64 `json:"written"`
	Unchanged int64 `json:"unchanged"`
	Expired   int64 `json:"expired"`
}

// String returns the counts.
func (r importResult) String() string {
	return fmt.Sprintf("%s written, %d unchanged, %d expired", count(r.Written, "record"), r.Unchanged, r.Expired)
}

func (m *importer) lineError(line int, err error) error {
	return fmt.Errorf("%s: line %d: %w", m.input, line, err)
}

func (m *importer) run(ctx context.Context, objects []object) (err error) {
	if m.name.DB >= file.NumDatabases(m.store) {
		return console.Usagef("the store has only %d databases", file.NumDatabases(m.store))
	}
	m.table, err = m.open(ctx, m.name)
	if err != nil && err != untyped.ErrNoTable {
		return err
	}
	if m.table != nil {
		m.codec = m.table.Codec
	}

	if err := m.parse(ctx, objects); err != nil {
		return err
	}
	if err := m.dropUnchanged(ctx); err != nil {
		return err
	}
	if len(m.rows) > 0 {
		if err := m.allow.checkIndexes(m.table); err != nil {
			return err
		}
	}
	return m.put(ctx)
}

// parse encodes the records, and sorts them by key.
func (m *importer) parse(ctx context.Context, objects []object) error {
	meter := m.Meter("encoding", int64(len(objects)))
	defer meter.End()
	m.rows = make([]row, 0, len(objects))
	for i, o := range objects {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := m.parseObject(o); err != nil {
			return m.lineError(o.line, err)
		}
		objects[i].text = nil // for the garbage collector
		meter.Add(1)
	}

	slices.SortFunc(m.rows, func(a, b row) int { return cmp.Or(bytes.Compare(a.key, b.key), a.line-b.line) })
	for i := 1; i < len(m.rows); i++ {
		if previous := m.rows[i-1]; bytes.Equal(previous.key, m.rows[i].key) {
			return m.lineError(m.rows[i].line, fmt.Errorf("line %d has the same key", previous.line))
		}
	}
	return nil
}

func (m *importer) parseObject(o object) error {
	members, err := tagged.Members(o.text)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(members, func(member tagged.Member) bool { return member.Name == "schema" }) {
		return m.parseHeader(members)
	}
	if m.table == nil {
		return errors.New("the table does not exist, and only the first line of an export can create it")
	}

	r := row{codec: m.codec, line: o.line}
	var value []byte
	for _, member := range members {
		switch member.Name {
		case "key":
			r.key, err = tagged.EncodeKey(m.table.Schema.Key, member.Value)
		case "value":
			value = member.Value
		case "codec":
			r.codec = tagged.Codec(tagged.Plain(member.Value))
		case "expires":
			r.deadline, err = parseDeadline(member.Value)
		default:
			err = errors.New(`a line has only "key", "value", "expires" and "codec"`)
		}
		if err != nil {
			return fmt.Errorf("%.100q: %w", member.Name, err)
		}
	}
	if r.key == nil || value == nil {
		return errors.New(`a line needs "key" and "value"`)
	}
	if r.value, err = r.codec.Encode(value); err != nil {
		return fmt.Errorf(`"value": %w`, err)
	}
	m.rows = append(m.rows, r)
	return untyped.CheckSize(r.record())
}

func parseDeadline(value []byte) (int64, error) {
	if string(value) == "null" {
		return 0, nil
	}
	t, err := console.ParseTime(string(tagged.Plain(value)))
	return max(t.UnixMilli(), 1), err // 0 would mean no TTL
}

// parseHeader reads the first line of an export. It ignores unknown members, because a jq filter that sets a field of
// each record also adds one here.
func (m *importer) parseHeader(members []tagged.Member) (err error) {
	var schema *storage.Schema
	m.codec = tagged.Msgpack
	for _, member := range members {
		switch member.Name {
		case "schema":
			schema, err = storage.ParseSchema(member.Value)
		case "codec":
			m.codec = tagged.Codec(tagged.Plain(member.Value))
		case "counter":
			var n int64
			if n, err = strconv.ParseInt(string(member.Value), 10, 64); err != nil {
				err = errors.New("its counter is not an integer")
			}
			m.counter = max(m.counter, n)
		}
		if err != nil {
			return fmt.Errorf("the exported table: %w", err)
		}
	}

	if m.table == nil {
		m.table = untyped.New(m.store, m.name, schema, m.codec)
		m.isNew = true
	}
	if stored := m.table.Schema.Key; schema.Key != stored {
		return fmt.Errorf("the exported table has keys of (%s), but this one has (%s)", schema.Key, stored)
	}
	return nil
}

// dropUnchanged removes the rows that need no write, and checks the others.
func (m *importer) dropUnchanged(ctx context.Context) error {
	meter := m.Meter("checking", int64(len(m.rows)))
	defer meter.End()
	now := time.Now().UnixMilli()
	changed := m.rows[:0]
	for rest := m.rows; len(rest) > 0; {
		batch := firstBatch(rest)
		rest = rest[len(batch):]
		keys := make([][]byte, len(batch))
		for i, r := range batch {
			keys[i] = r.key
		}
		stored, err := m.table.Get(ctx, keys...)
		if err != nil {
			return err
		}

		for i, r := range batch {
			switch {
			case r.deadline != 0 && r.deadline <= now:
				m.result.Expired++
			case isUnchanged(stored[i], r):
				m.result.Unchanged++
			default:
				if err := cmp.Or(stored[i].Err, m.allow.checkType(m.table, r.codec, r.value)); err != nil {
					return m.lineError(r.line, err)
				}
				addPending(m.table, stored[i])
				changed = append(changed, r)
			}
		}
		meter.Add(len(batch))
	}
	m.rows = changed
	return nil
}

// isUnchanged reports whether r has the value and the TTL of stored. Equal values can have different encodings.
func isUnchanged(stored untyped.Record, r row) bool {
	if !stored.Exists() || stored.Deadline != r.deadline {
		return false
	}
	old, oldCodec := r.codec.AppendJSON(nil, stored.Value)
	imported, _ := r.codec.AppendJSON(nil, r.value)
	return oldCodec == r.codec && bytes.Equal(old, imported)
}

// firstBatch returns the rows for one step.
func firstBatch(rows []row) []row {
	size := 0
	for i, r := range rows {
		if i == untyped.BatchSize || size >= storage.MaxPrefetch {
			return rows[:i]
		}
		size += len(r.value)
	}
	return rows
}

// put writes the rows, and the definition of the table.
func (m *importer) put(ctx context.Context) error {
	if len(m.rows) == 0 && (m.isNew || m.counter > m.table.Counter) {
		return m.table.Put(ctx, nil, m.counter)
	}
	meter := m.Meter("writing", int64(len(m.rows)))
	defer meter.End()
	for rest := m.rows; len(rest) > 0; {
		var records []untyped.Record
		for _, r := range firstBatch(rest) {
			records = append(records, r.record())
		}
		if err := m.table.Put(ctx, records, m.counter); err != nil {
			return fmt.Errorf("stopped after %d of %s; the same command continues the import: %w",
				m.result.Written, count(int64(len(m.rows)), "record"), err)
		}
		rest = rest[len(records):]
		m.result.Written += int64(len(records))
		meter.Add(len(records))
	}
	return nil
}
