package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/layout"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/untyped"
)

// Import stores the records in the named file in a table, which it creates if the file has a header. It checks the
// whole file before it writes, and skips the records that are stored already.
func (o *Options) Import(ctx context.Context, place, table, inFile string, allow Allow) error {
	defer limitGarbage()()
	m := importer{allow: allow, input: input{name: inFile}}
	defer m.changed.close()
	defer m.input.close()

	// In a pipeline, the command that writes the input may read the same directory, so this one opens it afterward. It
	// also finds malformed input without waiting for a large store.
	if err := m.input.scan(ctx, o.Console); err != nil {
		return err
	}
	err := o.write(ctx, place, true, func(s source) error {
		m.source = s
		m.name = s.name(table)
		return explain(m.name, m.run(ctx))
	})
	if err != nil {
		return err
	}
	if m.isNew { // its name or its prefix may be a mistake
		o.Notef("the table %s is new", describe(m.name))
	}
	return o.Print(m.result)
}

// An importer holds the state of an import.
type importer struct {
	source
	name  handles.TableName
	allow Allow
	input input

	changed spool[row] // the rows that need a write

	table    *untyped.Table // nil until a header defines a missing one
	isNew    bool
	parser   rowParser
	openLine int // of the header whose last line is still to come, or 0
	counter  int64
	result   importResult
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
	return fmt.Errorf("%s: line %d: %w", &m.input, line, err)
}

func (m *importer) run(ctx context.Context) (err error) {
	if m.name.DB >= file.NumDatabases(m.store) {
		return console.Usagef("the store has only %d databases", file.NumDatabases(m.store))
	}
	m.table, err = m.open(ctx, m.name)
	if err != nil && err != untyped.ErrNoTable {
		return err
	}
	if m.table != nil {
		m.parser = rowParser{shape: m.table.Schema.Key, form: m.table.Form()}
	}

	if err := m.findChanges(ctx); err != nil {
		return err
	}
	m.input.close()
	if m.changed.len > 0 {
		if err := m.allow.checkIndexes(m.table); err != nil {
			return err
		}
	}
	return m.put(ctx)
}

// findChanges checks all lines, and fills m.changed.
func (m *importer) findChanges(ctx context.Context) error {
	var keys keySet
	for batch, err := range batches(m.rows(ctx)) {
		if err != nil {
			return err
		}
		for _, r := range batch {
			keys.add(r.Key, r.line)
		}
		if err := m.compare(ctx, batch); err != nil {
			return err
		}
	}
	if m.openLine != 0 {
		return m.errCutShort()
	}
	if err := keys.check(); err != nil {
		return fmt.Errorf("%s: %w", &m.input, err)
	}
	return nil
}

func (m *importer) errCutShort() error {
	return m.lineError(m.openLine, errors.New(`the export is cut short: it lacks its last line, which has "last":true; `+
		`to import the records that it has, remove this line`))
}

// rows returns an iterator over the records of the input. It applies the headers between them.
func (m *importer) rows(ctx context.Context) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		meter := m.Meter("checking", m.input.len)
		defer meter.End()
		for o, err := range m.input.objects(ctx) {
			var r row
			if err == nil {
				r, err = m.parseObject(o)
			}
			isHeader := err == nil && r.Key == nil
			if !isHeader && !yield(r, err) {
				return
			}
			meter.Add(1)
		}
	}
}

// parseObject returns the record in o, or applies the header in o and returns a row without a key.
func (m *importer) parseObject(o object) (row, error) {
	members, err := tagged.Members(o.Text)
	if err != nil {
		return row{}, m.lineError(o.Line, err)
	}
	if slices.ContainsFunc(members, func(member tagged.Member) bool { return member.Name == "schema" }) {
		return row{}, m.applyHeader(members, o.Line)
	}
	if m.table == nil {
		return row{}, m.lineError(o.Line, errors.New("the table does not exist, and only the first line of an export can "+
			"create it"))
	}
	r, err := m.parser.parse(members)
	if err != nil {
		return row{}, m.lineError(o.Line, err)
	}
	r.line = o.Line
	r.isUntagged = m.parser.isUntagged
	return r, nil
}

// applyHeader prepares for the lines that follow a header. It creates m.table if that is missing.
func (m *importer) applyHeader(members []tagged.Member, line int) error {
	e, err := parseHeader(members)
	if err != nil {
		return m.lineError(line, err)
	}
	isLast := e.last != nil && *e.last
	if m.openLine != 0 && !isLast { // another export follows
		return m.errCutShort()
	}
	m.openLine = 0
	if e.last != nil && !isLast {
		m.openLine = line
	}

	if m.table == nil {
		m.table = untyped.New(m.store, m.name, e.schema, e.codec)
		m.isNew = true
	}
	if err := m.checkKey(e.schema); err != nil {
		return m.lineError(line, err)
	}
	m.counter = max(m.counter, e.counter)

	// The export's own types tell which of its numbers are floats.
	form := tagged.Form{Codec: e.codec, Root: cmp.Or(e.schema.Types.Checker().Root(), m.table.Form().Root)}
	m.parser = rowParser{shape: e.schema.Key, form: form, isUntagged: e.last == nil}
	return nil
}

// checkKey returns an error if the keys of an exported table may mean something else in this one.
func (m *importer) checkKey(exported *storage.Schema) error {
	stored := m.table.Schema
	err := fmt.Errorf("the exported table has keys of (%s), but this one has (%s)", untyped.KeyType(exported),
		untyped.KeyType(stored))
	if exported.Key != stored.Key {
		return err
	}
	hasNames := exported.Types != nil && stored.Types != nil
	if !hasNames || m.allow.Mismatch || slices.Equal(exported.Types.Key, stored.Types.Key) {
		return nil
	}
	return fmt.Errorf("%w (if only their names have changed, use --allow-mismatch)", err)
}

// batches returns an iterator over the rows for each step. A batch is valid until the next one.
func batches(rows iter.Seq2[row, error]) iter.Seq2[[]row, error] {
	return func(yield func([]row, error) bool) {
		var batch []row
		size := 0
		for r, err := range rows {
			if err != nil {
				// An earlier line may be wrong too, and the user expects the first.
				if len(batch) == 0 || yield(batch, nil) {
					yield(nil, err)
				}
				return
			}
			batch = append(batch, r)
			size += len(r.Key) + len(r.Value)
			if len(batch) < untyped.BatchSize && size < storage.MaxPrefetch {
				continue
			}
			if !yield(batch, nil) {
				return
			}
			clear(batch)
			batch = batch[:0]
			size = 0
		}
		if len(batch) > 0 {
			yield(batch, nil)
		}
	}
}

// compare checks the rows that differ from the stored records, and adds them to m.changed.
func (m *importer) compare(ctx context.Context, batch []row) error {
	keys := make([][]byte, len(batch))
	for i, r := range batch {
		keys[i] = r.Key
	}
	stored, err := m.table.Get(ctx, keys...)
	if err != nil {
		return err
	}

	now := time.Now().UnixMilli()
	form := m.table.Form()
	for i, r := range batch {
		old := stored[i]
		if r.Deadline != 0 && r.Deadline <= now {
			m.result.Expired++
			continue
		}
		if old.Exists() && old.Deadline == r.Deadline && form.Equal(old.Value, r.Value) {
			m.result.Unchanged++
			continue
		}
		if m.allow.Replace {
			r.Checksum = ""
		}
		if err := m.check(old, r); err != nil {
			return m.lineError(r.line, err)
		}
		addPending(m.table, old)
		if err := m.changed.add(&r); err != nil {
			return err
		}
	}
	return nil
}

// check returns an error if r needs a flag to replace old, which may not exist.
func (m *importer) check(old untyped.Record, r row) error {
	if err := m.table.CheckUnchanged(old, r.record()); err != nil {
		return fmt.Errorf("%w; import only the lines that you have edited, or export again (to revert the change, use "+
			"--replace)", err)
	}
	isKnown := func(token string) bool {
		// Such an export does not show whether a string is a json.Number, nor does a table that it has created.
		mayBeNumber := r.isUntagged && m.isNew && strings.HasSuffix(token, layout.NumberInString)
		return mayBeNumber || slices.Contains(r.known, token)
	}
	if err := cmp.Or(old.Err, m.allow.check(m.table, old, r.record(), isKnown)); err != nil {
		return err
	}
	if old.Exists() && old.Deadline != 0 && !r.hasExpires && !m.allow.Replace {
		return errors.New(`the record has a TTL, but the line lacks "expires"; to remove the TTL, set it to null` + replaceHint)
	}
	return nil
}

// put writes the changed rows, and the definition of the table.
func (m *importer) put(ctx context.Context) error {
	total := int64(m.changed.len)
	if total == 0 && (m.isNew || m.counter > m.table.Counter) {
		return m.table.Put(ctx, nil, m.counter)
	}
	meter := m.Meter("writing", total)
	defer meter.End()
	for batch, err := range batches(m.changed.all()) {
		records := make([]untyped.Record, len(batch))
		for i, r := range batch {
			records[i] = r.record()
		}
		if err == nil {
			err = m.table.Put(ctx, records, m.counter)
		}
		if err != nil {
			return fmt.Errorf("stopped after %d of %s; the same command continues the import: %w",
				m.result.Written, count(total, "record"), err)
		}
		m.result.Written += int64(len(records))
		meter.Add(len(records))
	}
	return nil
}
