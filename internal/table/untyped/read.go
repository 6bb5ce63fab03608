package untyped

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tagged"
	"github.com/residedb/reside/internal/table/tuple"
)

// BatchSize is the number of records in one step.
const BatchSize = 256

// A Record is a record with its key. One that does not exist has only the key.
type Record struct {
	Key []byte
	storage.Record
	Err error // a CorruptionError if the record is malformed, or is missing although an index refers to it

	// Checksum is that of the exported record of which this one is a new version, or "". See Table.CheckUnchanged.
	Checksum string
}

// readRecord returns the record with the given key, even if it has expired. It is valid until the step returns.
func readRecord(tx *storage.Tx, key []byte) Record {
	raw := tx.Field(append(storage.Keys.Append(nil), key...))
	stored, ok := storage.ParseRecord(raw)
	if raw != nil && !ok {
		return Record{Key: key, Err: errMalformed}
	}
	return Record{Key: key, Record: stored}
}

// liveRecord is like readRecord, but treats an expired record as missing.
func liveRecord(tx *storage.Tx, key []byte) Record {
	r := readRecord(tx, key)
	if !tx.Live(&r.Record) {
		r.Record = storage.Record{}
	}
	return r
}

func (r Record) clone() Record {
	r.Key = bytes.Clone(r.Key)
	if r.Exists() {
		r.Record = r.Clone()
	}
	return r
}

// Get returns the record for each key, in O(1) each. It works without the table's sorted set.
func (t *Table) Get(ctx context.Context, keys ...[]byte) (records []Record, err error) {
	err = t.transact(ctx, 0, func(tx *storage.Tx) error {
		records = records[:0]
		if _, err := t.readSchema(tx); err != nil {
			return err
		}
		if t.Schema.Migration.InProgress() {
			return ErrMigrating
		}
		for _, key := range keys {
			records = append(records, liveRecord(tx, key).clone())
		}
		return nil
	})
	return records, err
}

// A Query selects a range of the keys or of an index.
type Query struct {
	Reverse bool

	section   storage.Section
	shape     string
	low, high string // as for storage.Tx.Bounds
	equal     []byte // the fields that Equal has selected

	// hasFloat32 reports that the records have such a field. A shape does not tell the size of a float.
	hasFloat32 bool
}

// ByKey returns the query for all records, in the order of their keys.
func (t *Table) ByKey() Query { return Query{section: storage.Keys, shape: t.Schema.Key} }

// All returns the query for all entries of x. It does not select pending records.
func (x Index) All() Query { return Query{section: x.Section, shape: x.Type, hasFloat32: x.hasFloat32} }

// PendingRecords returns the query for the records that are pending for x.
func (x Index) PendingRecords() Query {
	from, to := storage.PendingRange(x.Section)
	return Query{section: storage.Pending, low: from, high: to}
}

// parse encodes a condition of q, which has the form of [tagged.ParsePrefix].
func (q *Query) parse(text string) (tagged.Prefix, error) {
	p, err := tagged.ParsePrefix(q.shape, text)
	switch {
	case err != nil:
		return p, err
	case p.HasInnerDate:
		return p, errors.New("only the last field can be a date; give the others a time, such as 2026-11-29T00:00:00Z")
	case !bytes.HasPrefix(p.Bytes, q.equal):
		return p, errors.New("it must begin with the fields of the value, in a JSON array")
	case !q.hasFloat32:
		p.Single = p.Bytes
	}
	return p, nil
}

// From omits the values before the one in text.
func (q *Query) From(text string) error {
	p, err := q.parse(text)
	q.low = max(q.low, min(string(p.Bytes), string(p.Single)))
	return err
}

// To omits the values after the one in text, except those whose first fields it has. A date includes its whole day.
func (q *Query) To(text string) error {
	p, err := q.parse(text)
	q.endAfter([]byte(max(string(p.Last), string(p.Single))))
	return err
}

// Equal selects the value in text, or the values whose first fields it has.
func (q *Query) Equal(text string) error {
	p, err := q.parse(text)
	if err := cmp.Or(err, q.From(text), q.To(text)); err != nil {
		return err
	}
	if !p.IsWhole && bytes.Equal(p.Bytes, p.Last) { // a further condition could be meant for the next field
		q.equal = p.Bytes
	}
	return nil
}

// StartsWith is like Equal, but the last field in text need only be the start of a string.
func (q *Query) StartsWith(text string) error {
	p, err := q.parse(text)
	if err != nil && strings.Contains(q.shape, tuple.String) {
		return err
	}
	if !p.EndsWithString {
		return errors.New("only a string can be searched by its start")
	}
	start := p.Bytes[:len(p.Bytes)-1] // without the terminator, longer strings match too
	q.low = max(q.low, string(start))
	q.endAfter(start)
	return nil
}

// endAfter omits the values that are greater than all those that start with prefix.
func (q *Query) endAfter(prefix []byte) {
	end := bytes.Clone(prefix)
	for len(end) > 0 && end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	if len(end) == 0 {
		return
	}
	end[len(end)-1]++
	if q.high == "" || string(end) < q.high {
		q.high = string(end)
	}
}

// span returns the members that q selects.
func (q Query) span(limit int) storage.Span {
	s := storage.Span{Low: append(q.section.Append(nil), q.low...), Reverse: q.Reverse, Limit: limit, Prefetch: true}
	s.High = append(q.section.Append(nil), q.high...)
	if q.high == "" {
		s.High = (q.section + 1).Append(nil)
	}
	return s
}

// skipThrough removes member and the members before it from s.
func skipThrough(s *storage.Span, member []byte) {
	if s.Reverse {
		s.High = member
	} else {
		s.Low = slices.Concat(member, []byte{0})
	}
}

// Count returns the number of entries that q selects, including those of expired records. O(log n).
func (t *Table) Count(ctx context.Context, q Query) (n int64, err error) {
	s := q.span(1)
	err = t.transact(ctx, 0, func(tx *storage.Tx) error {
		if err := t.checkWhole(tx); err != nil {
			return err
		}
		n = tx.Count(s.Low, s.High)
		return nil
	})
	return n, err
}

// A Page is a part of the results of a query.
type Page struct {
	Records []Record
	Total   int64 // the number of entries that the query selects, including those of expired records
	Next    int64 // the offset of the next page, or 0 after the last
}

// Page returns up to limit of the records that q selects, after the first offset entries. It returns fewer if they are
// large, or some have expired. O(log n + limit).
func (t *Table) Page(ctx context.Context, q Query, offset int64, limit int) (p Page, _ error) {
	// The start is found in its own step. On a server, a step with both would run again for each earlier insertion.
	s := q.span(limit)
	var skipped []byte
	err := t.transact(ctx, 0, func(tx *storage.Tx) error {
		if err := t.checkWhole(tx); err != nil {
			return err
		}
		p.Total = tx.Count(s.Low, s.High)
		if offset > 0 {
			skipped = bytes.Clone(tx.EstimateLast(q.span(int(offset))))
		}
		return nil
	})
	if err != nil || offset >= p.Total {
		return p, err
	}
	if skipped != nil {
		skipThrough(&s, skipped)
	}

	b, err := t.readBatch(ctx, q, s)
	p.Records = b.records
	if next := offset + int64(b.examined); b.last != nil && next < p.Total {
		p.Next = next
	}
	return p, err
}

// Range returns an iterator over the records that q selects. It reads them in batches, so it can miss or repeat a
// record that moves within an index meanwhile. O(log n + results).
func (t *Table) Range(ctx context.Context, q Query) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		s := q.span(BatchSize)
		for {
			b, err := t.readBatch(ctx, q, s)
			if err != nil {
				yield(Record{}, err)
				return
			}
			for _, r := range b.records {
				if !yield(r, nil) {
					return
				}
			}
			if b.last == nil {
				return
			}
			skipThrough(&s, b.last)
		}
	}
}

// A batch is the result of one step of a scan.
type batch struct {
	records  []Record
	examined int    // the number of members
	last     []byte // the last of them, or nil at the end of the span
}

// readBatch reads the unexpired records at the start of s, which is a part of q.
func (t *Table) readBatch(ctx context.Context, q Query, s storage.Span) (b batch, err error) {
	err = t.transact(ctx, 0, func(tx *storage.Tx) error {
		if err := t.checkWhole(tx); err != nil {
			return err
		}
		b = batch{}
		if q.section >= storage.FirstIndex && t.index(q.section) == nil {
			return asynclog.Errorf("the index has been dropped")
		}
		b.last = eachMember(tx, s, func(_ []byte, r Record) {
			b.examined++
			if !r.Exists() && r.Err == nil {
				r.Err = errNoRecord
			}
			if r.Err != nil || tx.Live(&r.Record) {
				b.records = append(b.records, r.clone())
			}
		})
		return nil
	})
	return b, err
}

// eachMember calls f with the first members of s and their records. It returns a copy of the last of these members, or
// nil if it has reached the end of s.
func eachMember(tx *storage.Tx, s storage.Span, f func(member []byte, r Record)) (last []byte) {
	size := 0
	for i, member := range tx.Members(s) {
		_, key := storage.SplitMember(member)
		r := readRecord(tx, key)
		f(member, r)
		size += len(r.Raw)
		if i+1 == s.Limit || size >= storage.MaxPrefetch {
			return bytes.Clone(member)
		}
	}
	return nil
}
