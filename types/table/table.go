package table

import (
	"context"
	"iter"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A Table holds records of type V, in the order of their keys of type K. It is safe for concurrent use, unless
// [Table.In] has bound it to a transaction.
//
// The strings of a small record that is read, and of its key, share one allocation of at most 256 bytes, which each
// keeps alive.
//
// A record that cannot be decoded causes a [*RecordError], which has its key. First, Page, Values, Count and
// RemoveRange return that error together with their results for the other records.
//
// A read outside a transaction returns the last committed and durable records, without waiting for an open Update.
// During an Update it costs as much as in a snapshot; see [Table.At].
//
// If the data is in this process, Page, Values and Count read one state of the table. On a remote store they read in
// batches, so outside a transaction they can miss or repeat a record that moves meanwhile.
//
// In the complexities below, n is the number of records. A write takes the given time for each index entry that it
// changes.
type Table[K, V any] struct {
	handle handle
	codec  recordCodec[V]
}

// In returns a copy of t whose calls run in the transaction tx. Pass [Table.Keys] to Update or View, so that the
// transaction's function need not run again. The copy does not read any snapshot that t is in.
func (t *Table[K, V]) In(tx store.DB) *Table[K, V] {
	return &Table[K, V]{t.handle.in(tx), t.codec}
}

// in is not inlined, so that Table.In can be, and its result need not be allocated.
//
//go:noinline
func (h handle) in(tx store.DB) handle { return handle{h.table, h.target.Join(bridge.Target(tx)), nil} }

// Keys returns the names of the store's keys that hold the table. They never change.
func (t *Table[K, V]) Keys() []string { return t.handle.storage.Keys() }

// ByKey returns the query for all records, in the order of their keys.
func (t *Table[K, V]) ByKey() Range[K] { return Range[K]{query{codec: t.handle.key}} }

// Filter returns the query for those records of q for which keep returns true. The filter applies before the offset and
// the limit of q, and the query takes time for each record that it has to test. It works with t and with the results
// of its methods In and At.
//
// keep receives a copy of the record, and runs without a lock. It may be called more than once for a record.
func (t *Table[K, V]) Filter(q Query, keep func(record V) bool) Query {
	if keep == nil {
		return t.handle.filter(q, nil)
	}
	codec := t.codec
	return t.handle.filter(q, func(encoded []byte) (bool, error) {
		record, err := decode(codec, encoded, nil)
		return err == nil && keep(record), err
	})
}

// Get returns the record with the given key. ok is false if there is none. O(1).
func (t *Table[K, V]) Get(ctx context.Context, key K) (record V, ok bool, err error) {
	c := t.handle.begin()
	r, err := c.get(ctx, unsafe.Pointer(&key))
	if !r.found || err != nil {
		return record, false, c.finish("get", err)
	}
	var skipped bool
	record, err = decode(t.codec, r.value, &skipped)
	if skipped && !r.readSchema && t.handle.loadLaterNames(ctx) {
		record, err = decode(t.codec, r.value, nil)
	}
	if err != nil {
		return record, false, c.finish("get", c.recordError(r.key, err))
	}
	c.end()
	return record, true, nil
}

// First returns the first record that q selects, with its key. ok is false if there is none. O(log n).
//
// It is the way to look a record up by a unique index, as in First(ctx, byEmail.Equal(email)). If two records have that
// value, because a process without the index has stored one, First returns a [*DuplicateError].
func (t *Table[K, V]) First(ctx context.Context, q Query) (row types.Pair[K, V], ok bool, err error) {
	c := t.handle.begin()
	r, err := c.first(ctx, q)
	if r != nil && err == nil && decodeRow(t, r, &row) != nil {
		row = types.Pair[K, V]{}
		if r, err = c.firstReadable(ctx, q); r != nil {
			err = decodeRow(t, r, &row)
		}
	}
	return row, r != nil && err == nil, c.finishScan("first", err)
}

// decodeRow decodes r into pair, which must be zero.
func decodeRow[K, V any](t *Table[K, V], r *row, pair *types.Pair[K, V]) (err error) {
	if t.handle.decodeFlatRow(r, unsafe.Pointer(&pair.Key), unsafe.Pointer(&pair.Value)) {
		return nil
	}
	*pair = types.Pair[K, V]{}
	if err := t.handle.decodeKey(r.key, unsafe.Pointer(&pair.Key)); err != nil {
		return t.handle.recordError(r.key, err)
	}
	pair.Value, err = decode(t.codec, r.value, nil)
	return t.handle.recordError(r.key, err)
}

// Range returns an iterator over the records that q selects, with their keys. O(log n + results).
//
// It reads the records in batches, and holds no lock while the loop body runs, so the body may change the table. A
// record that does not change is yielded exactly once. So is one that the body moves within the order of q, through a
// Table of the same store; the loop remembers such records, and may yield one in its old state. Nor does a change
// through another store, such as a replica's primary, repeat the record that the body was given. A record that enters or
// leaves q may or may not be yielded. One that another writer changes may be yielded in its old or its new state and, if
// it moves, twice or not at all. To read one state, use a [Snapshot].
//
// If a record cannot be decoded, Range yields its key with the error, and continues. Any other error ends the loop.
func (t *Table[K, V]) Range(ctx context.Context, q Query) iter.Seq2[types.Pair[K, V], error] {
	return func(yield func(types.Pair[K, V], error) bool) {
		c := t.handle.begin()
		err := c.each(ctx, q, func(r *row) bool {
			var pair types.Pair[K, V]
			if err := decodeRow(t, r, &pair); err != nil {
				return yield(pair, c.wrap("range", err))
			}
			return yield(pair, nil)
		})
		missed := c.missed()
		if err = c.finish("range", err); err != nil {
			yield(types.Pair[K, V]{}, err)
			return
		}
		for _, e := range missed {
			key, _ := e.Key.(K)
			if !yield(types.Pair[K, V]{Key: key}, t.handle.wrap("range", e)) {
				return
			}
		}
	}
}

// Page returns the records that q selects, up to its limit, or up to 100 if it has none. If more follow, next is a
// cursor for [Range.After]; otherwise it is empty. O(log n + results).
//
// A cursor consists of URL-safe characters. It marks a place in the order, so it does not expire, and stays valid if
// records are added or removed. It is not encrypted: it reveals the key and the index value of the page's last record.
func (t *Table[K, V]) Page(ctx context.Context, q Query) (rows []types.Pair[K, V], next string, err error) {
	c := t.handle.begin()
	add := func(r *row) error {
		if len(rows) == cap(rows) {
			rows = withCapacity(rows, c.resultCapacity(len(rows)))
		}
		rows = append(rows, types.Pair[K, V]{})
		err := decodeRow(t, r, &rows[len(rows)-1])
		if err != nil {
			rows = rows[:len(rows)-1]
		}
		return err
	}
	err = c.inOneState(ctx, q, func() (err error) {
		rows = nil
		next, err = c.page(ctx, add)
		return err
	})
	if err != nil {
		rows = nil
	}
	return rows, next, c.finishScan("page", err)
}

// Values returns all records that q selects, without their keys. O(log n + results).
func (t *Table[K, V]) Values(ctx context.Context, q Query) (records []V, err error) {
	c := t.handle.begin()
	add := func(r *row) error {
		if len(records) == cap(records) {
			records = withCapacity(records, c.resultCapacity(len(records)))
		}
		record, err := decode(t.codec, r.value, nil)
		if err == nil {
			records = append(records, record)
		}
		return err
	}
	err = c.inOneState(ctx, q, func() error {
		records = nil
		return c.all(ctx, add)
	})
	if err != nil {
		records = nil
	}
	return records, c.finishScan("values", err)
}

// Count returns the number of records that Range would yield for q. O(log n), but it has to read the records if q has a
// filter, or while hundreds of expired records have yet to be reclaimed. On a snapshot it also reads either the entries
// of q or the later changes to the table, whichever is less work.
func (t *Table[K, V]) Count(ctx context.Context, q Query) (int64, error) {
	return t.handle.count(ctx, q)
}

// Len returns the number of records. O(log n).
func (t *Table[K, V]) Len(ctx context.Context) (int64, error) { return t.handle.count(ctx, t.ByKey()) }

// Set stores a record under key. It replaces any record with that key, and removes its TTL. If the record would violate
// a unique index, Set returns a [*DuplicateError]. O(log n).
func (t *Table[K, V]) Set(ctx context.Context, key K, record V) error {
	return set(ctx, t, key, record, setOptions{})
}

// SetFor is like Set, but the record expires after ttl, which must be positive.
func (t *Table[K, V]) SetFor(ctx context.Context, key K, record V, ttl time.Duration) error {
	return set(ctx, t, key, record, setOptions{hasTTL: true, ttl: ttl})
}

// Insert is like Set, but also returns a [*DuplicateError] if a record with that key exists.
func (t *Table[K, V]) Insert(ctx context.Context, key K, record V) error {
	return set(ctx, t, key, record, setOptions{insert: true})
}

// InsertFor is like Insert, but the record expires after ttl, which must be positive.
func (t *Table[K, V]) InsertFor(ctx context.Context, key K, record V, ttl time.Duration) error {
	return set(ctx, t, key, record, setOptions{insert: true, hasTTL: true, ttl: ttl})
}

// set encodes a record, and stores it; see call.set.
func set[K, V any](ctx context.Context, t *Table[K, V], key K, record V, o setOptions) (err error) {
	c := t.handle.begin()
	c.value, err = encode(t.codec, c.value[:0], record)
	if err != nil {
		return c.finish(o.op(), err)
	}
	err = c.set(ctx, unsafe.Pointer(&key), c.value, o)
	return c.finish(o.op(), err)
}

// InsertMany inserts all rows or, if one fails, none. It takes one round trip and one entry of the log. Other calls on
// the table wait for it, so split a bulk load into calls of about 1,000 rows. O(log n) for each row.
func (t *Table[K, V]) InsertMany(ctx context.Context, rows ...types.Pair[K, V]) error {
	c := t.handle.begin()
	records := make([]newRecord, len(rows))
	for i := range rows {
		var err error
		c.value, err = encode(t.codec, c.value[:0], rows[i].Value)
		if err != nil {
			return c.finish("insert", err)
		}
		records[i], err = c.newRecord(unsafe.Pointer(&rows[i].Key), c.value)
		if err != nil {
			return c.finish("insert", err)
		}
	}
	return c.finish("insert", c.insertMany(ctx, records))
}

// Add inserts a record under a generated key, and returns the key. K must be an integer type. newRecord receives the
// key, so that the record can contain it; it is called again if that key turns out to be in use. O(log n).
//
// Generated keys start at 1. Each is greater than every key that the table has had since it was created, whichever call
// has stored it. A call that fails or is rolled back may leave a gap, and concurrent calls can commit out of order. If
// the outcome on a server is unknown, key is the one to check.
func (t *Table[K, V]) Add(ctx context.Context, newRecord func(key K) V) (key K, err error) {
	c := t.handle.begin()
	for taken := false; ; taken = true {
		if err = c.nextID(ctx, unsafe.Pointer(&key), taken); err != nil {
			break
		}
		if c.value, err = encode(t.codec, c.value[:0], newRecord(key)); err != nil {
			break
		}
		err = c.set(ctx, unsafe.Pointer(&key), c.value, setOptions{insert: true})
		if !isKeyTaken(err) {
			break
		}
	}
	return key, c.finish("add", err)
}

// ReserveIDs makes Add generate only keys that are greater than last, and than all current keys. Call it after an
// import with the last ID of the old database, so that the IDs of its removed records are not used again. It never
// lowers the counter. O(log n).
func (t *Table[K, V]) ReserveIDs(ctx context.Context, last K) error {
	return t.handle.reserveIDs(ctx, unsafe.Pointer(&last))
}

// Update atomically changes the record with the given key, and keeps its TTL. It calls change with a copy of the
// record, and stores the copy unless change returns an error, which Update then returns as it is. If there is no such
// record, Update returns store.ErrNoSuchKey. O(log n).
//
// change runs without a lock. If another writer has changed the record meanwhile, it runs again on the new one, so it
// should have no other effects. After 30 seconds of such conflicts, Update returns store.ErrChanged.
//
// With MessagePack or JSON, Update keeps the stored fields that V lacks, such as those of a later release of the
// program, also in nested structs. An element of a slice keeps them only if it is unchanged, and no equal element was
// changed or removed. Update erases a field that V omits with the tag "-".
func (t *Table[K, V]) Update(ctx context.Context, key K, change func(record *V) error) error {
	return updateRecord(ctx, t, key, update{}, func(record *V, _ bool) error { return change(record) })
}

// Upsert is like Update, but if there is no record with the given key, it calls change with a zero record and
// exists == false, and inserts the result without a TTL.
func (t *Table[K, V]) Upsert(ctx context.Context, key K, change func(record *V, exists bool) error) error {
	return updateRecord(ctx, t, key, update{mayInsert: true}, change)
}

// Expire sets the TTL of the record with the given key, and reports whether the record exists. ttl must be positive.
// O(log n).
func (t *Table[K, V]) Expire(ctx context.Context, key K, ttl time.Duration) (bool, error) {
	return t.handle.expire(ctx, unsafe.Pointer(&key), ttl)
}

// TTL returns the remaining time to live of the record with the given key, which is at least a millisecond. ok is false
// if the record does not exist or has no TTL. O(1).
func (t *Table[K, V]) TTL(ctx context.Context, key K) (d time.Duration, ok bool, err error) {
	return t.handle.ttl(ctx, unsafe.Pointer(&key))
}

// Remove removes the record with the given key, and reports whether it existed. It works in a full store. O(log n).
func (t *Table[K, V]) Remove(ctx context.Context, key K) (bool, error) {
	return t.handle.remove(ctx, unsafe.Pointer(&key))
}

// RemoveRange removes the records that q selects, and returns their number, also together with an error. It works in a
// full store. It removes them in batches, between which other calls run; in a transaction it is atomic. It never
// removes a record that has stopped matching q. O(log n) for each record.
func (t *Table[K, V]) RemoveRange(ctx context.Context, q Query) (int64, error) {
	return t.handle.removeRange(ctx, q)
}

// DropIndex removes the stored index with the given name, and reports whether it existed. t must have been opened
// without that index. A process that still has the index builds it again when it needs it, so drop an index only after
// the last such process has ended. If DropIndex is interrupted, the next Open finishes it. O(n log n).
func (t *Table[K, V]) DropIndex(ctx context.Context, name string) (bool, error) {
	return t.handle.dropIndex(ctx, name)
}

// Drop deletes the table with all its records and indexes, and resets its generated keys. t remains usable, as an empty
// table. Drop returns [ErrSchema] if [Migrate] has begun to copy the records again, and has not finished. O(1).
func (t *Table[K, V]) Drop(ctx context.Context) error { return t.handle.drop(ctx) }
