// Package untyped reads and writes the records of a table without its Go types, for the reside command and the debug
// page.
//
// It cannot run index functions, so a record that it writes is pending for all indexes, like one from a process that
// lacks them. It reads from the primary.
package untyped

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
)

// ErrNoTable is returned for a table that does not exist.
var ErrNoTable = errors.New("the table does not exist")

// ErrMigrating is returned for the records of an unfinished copy.
var ErrMigrating = fmt.Errorf("%w, so it lacks records; keep the old table, and run the program that calls Migrate",
	storage.ErrMigrating)

// A CorruptionError describes a table whose keys have been evicted, deleted or changed by other means. It contains no
// key or value of a record.
type CorruptionError string

// Error implements the error interface.
func (e CorruptionError) Error() string { return string(e) }

// The ways in which a table can be corrupt as a whole.
const (
	errRecordsLost = CorruptionError("the key with its records was evicted or deleted; restore a backup, or delete the " +
		"table's key that ends in :order to start with an empty table")
	errOrderLost = CorruptionError("the key with its indexes was evicted or deleted; table.Open rebuilds it")
	errOtherData = CorruptionError("its keys hold other data")
	errBadSchema = CorruptionError("its schema is malformed")
)

// The ways in which one record can be corrupt.
const (
	errMalformed = CorruptionError("the record is malformed")
	errNoRecord  = CorruptionError("an index refers to a record that was deleted by other means")
)

// KeyPattern is a glob pattern for the keys of all tables.
const KeyPattern = "*" + string(protected.Table) + "*}:*"

// ParseKey returns the table that a key of database db belongs to, and reports whether the key holds its records. ok is
// false if key is not named like that of a table.
func ParseKey(db int, key []byte) (name handles.TableName, isRecords, ok bool) {
	parsed, ok := protected.Table.Parse(key)
	if !ok {
		return name, false, false
	}
	name = handles.TableName{DB: db, Prefix: string(parsed.Prefix)}
	name.Name, ok = protected.ParseTag(string(parsed.Tag))
	return name, parsed.Suffix == protected.Records, ok
}

// A Table is a stored table. Its exported fields describe it at the time of Open. It is not safe for concurrent use.
type Table struct {
	Decoder
	Name    handles.TableName
	Len     int64 // the number of unexpired records
	Counter int64 // the greatest key that was generated, reserved or deleted, or 0
	Indexes []Index

	// Problem is a CorruptionError if the sorted set is lost, so that only Get works, or ErrMigrating, so that only
	// Verify works. Otherwise it is nil.
	Problem error

	target  *command.Target // with the table's database selected
	storage *storage.Table
	raw     []byte // the stored form of Schema; nil until the first write creates the table
}

// An Index describes an index of a table.
type Index struct {
	storage.Index
	Entries int64
	Pending int64 // the number of records whose entries are unknown

	hasFloat32 bool // see Query
}

func newTable(s bridge.Store, name handles.TableName) *Table {
	return &Table{Name: name, target: bridge.Target(s).WithDB(name.DB), storage: storage.NewTable(name.Prefix, name.Name)}
}

// Open returns the table with the given name, in O(log n) for each index.
func Open(ctx context.Context, s bridge.Store, name handles.TableName) (*Table, error) {
	t := newTable(s, name)
	err := t.transact(ctx, 0, func(tx *storage.Tx) error {
		orderLost, err := t.readSchema(tx)
		if err != nil {
			return err
		}
		t.Problem = nil
		if t.Schema.Migration.InProgress() {
			t.Problem = ErrMigrating
		}
		if orderLost {
			t.Problem = errOrderLost
		}
		t.Counter = tx.StoredCounter()
		t.Len = tx.CountLive(tx.Overdue())
		t.Indexes = indexesOf(t.Schema)
		for i := range t.Indexes {
			x := &t.Indexes[i]
			from, to := storage.PendingRange(x.Section)
			x.Entries = tx.Count(tx.Bounds(x.Section, "", ""))
			x.Pending = tx.Count(tx.Bounds(storage.Pending, from, to))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	t.Decoder = decoderFor(t.Schema)
	if t.Codec == "" {
		return t, t.guessCodec(ctx)
	}
	return t, nil
}

// guessCodec sets the codec of a table whose schema lacks it, because an older version has written it.
func (t *Table) guessCodec(ctx context.Context) error {
	t.Codec = tagged.Msgpack
	return t.transact(ctx, 0, func(tx *storage.Tx) error {
		tx.Header()
		low, high := tx.Bounds(storage.Keys, "", "")
		for _, member := range tx.Members(storage.Span{Low: low, High: high, Limit: 1, Prefetch: true}) {
			_, key := storage.SplitMember(member)
			if r := readRecord(tx, key); r.Exists() {
				t.Codec = tagged.Guess(r.Value)
			}
		}
		return nil
	})
}

// New returns a table that does not exist yet. Its first write creates it with the definition in schema, which is that
// of an exported table.
func New(s bridge.Store, name handles.TableName, schema *storage.Schema, codec tagged.Codec) *Table {
	t := newTable(s, name)
	t.Decoder = decoderFor(schema.Clone())
	t.Codec = codec
	t.Schema.Dropped = nil
	t.Schema.Copy = storage.Copy{}
	for i := range t.Schema.Indexes {
		// Each record will be pending, so no index lacks one.
		t.Schema.Indexes[i].Building = false
	}
	t.Indexes = indexesOf(t.Schema)
	return t
}

// indexesOf returns the indexes in s, without their counts.
func indexesOf(s *storage.Schema) (all []Index) {
	for _, x := range s.Indexes {
		all = append(all, Index{Index: x, hasFloat32: s.Types.HasKind("float32")})
	}
	return all
}

// Index returns the index with the given name.
func (t *Table) Index(name string) (Index, error) {
	if i := slices.IndexFunc(t.Indexes, func(x Index) bool { return x.Name == name }); i >= 0 {
		return t.Indexes[i], nil
	}
	names := []string{}
	for _, x := range t.Indexes {
		names = append(names, x.Name)
	}
	return Index{}, fmt.Errorf("the table has no index %.100q; its indexes are %.100q", name, names)
}

// KeysOf returns the names of the store's keys that hold a table: that of its records, and that of its sorted set.
func KeysOf(name handles.TableName) []string { return storage.NewTable(name.Prefix, name.Name).Keys() }

// MemoryUsage returns the bytes that t takes. A Redis server estimates them. The result is 0 if a server denies the
// command.
func (t *Table) MemoryUsage(ctx context.Context) (total int64) {
	for _, key := range t.storage.Keys() {
		a := command.UsageArgs{Key: engine.StringKey(key).In(t.target.DB)}
		bytes, _ := command.Value(ctx, t.target, command.MemoryUsage, a.Key, a)
		total += bytes.N
	}
	return total
}

// Now returns the time with which the expiration times of records are compared, in Unix milliseconds. On a server, it
// is the time of this process.
func (t *Table) Now() int64 {
	client, _ := t.target.Client()
	return client.WallMillis()
}

// IsPending reports whether r is pending for one of the indexes of t.
func (t *Table) IsPending(r Record) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return r.Entries.IsPending(x.Section) })
}

// CodecName returns the names of the encodings with which records have been written.
func (t *Table) CodecName() string {
	if codecOf(t.Schema) == "" {
		return string(t.Codec)
	}
	return strings.Join(t.Schema.Types.Codecs, ", ")
}

// KeyType returns the names and the encodings of the fields of a key, as in "Owner string, ID int".
func KeyType(s *storage.Schema) string {
	fields := strings.Split(s.Key, ",")
	if types := s.Types; types != nil && len(types.Key) == len(fields) {
		for i, name := range types.Key {
			fields[i] = name + " " + fields[i]
		}
	}
	return strings.Join(fields, ", ")
}
