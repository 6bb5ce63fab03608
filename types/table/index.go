package table

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// An Index orders records of type V by values of type I, which a function derives from each record. Records with the
// same value are ordered by key. I can be any [key type].
//
// An Index is immutable and belongs to no store, so it is usually a package-level variable. Pass it to [Open]. It is
// also the [Query] for all its entries, which the methods of the embedded Range narrow down.
//
// The function must depend only on the record. It receives the record as the codec decodes it, may be called
// concurrently and repeatedly, and runs without a lock. A table identifies an index by its name, so give the index a
// new name whenever you change the function.
//
// [key type]: https://pkg.go.dev/github.com/residedb/reside/types/table#hdr-Keys
type Index[I, V any] struct {
	Range[I]
	extract extractor[V]
}

// An extractor adds the values of a record to out.
type extractor[V any] func(record V, out *indexValues)

// An Indexer is an [*Index] for records of type V, with values of any type.
type Indexer[V any] interface {
	definition() (*index, extractor[V])
}

func (x *Index[I, V]) definition() (*index, extractor[V]) {
	if x == nil {
		return nil, nil
	}
	return x.query.index, x.extract
}

// NewIndex returns an index with one entry for each record.
func NewIndex[I, V any](name string, value func(V) I) *Index[I, V] {
	return newIndex[I](name, value, func(record V, out *indexValues) {
		v := value(record)
		out.add(unsafe.Pointer(&v))
	})
}

// NewOptionalIndex returns an index that omits the records for which value returns false.
func NewOptionalIndex[I, V any](name string, value func(V) (I, bool)) *Index[I, V] {
	return newIndex[I](name, value, func(record V, out *indexValues) {
		if v, ok := value(record); ok {
			out.add(unsafe.Pointer(&v))
		}
	})
}

// NewMultiIndex returns an index with an entry for each distinct value of a record, such as each of its tags. A query
// that selects several entries of a record yields and counts the record once for each.
func NewMultiIndex[I, V any](name string, values func(V) []I) *Index[I, V] {
	x := newIndex[I](name, values, func(record V, out *indexValues) {
		all := values(record)
		for i := range all {
			out.add(unsafe.Pointer(&all[i]))
		}
	})
	x.query.index.multi = true
	return x
}

func newIndex[I, V any](name string, function any, extract extractor[V]) *Index[I, V] {
	return &Index[I, V]{Range[I]{indexQuery(name, function, reflect.TypeFor[I]())}, extract}
}

// Unique returns a copy of x in which no two records may have the same value. A write that would add a second one
// fails with a [*DuplicateError].
func (x *Index[I, V]) Unique() *Index[I, V] {
	return &Index[I, V]{Range[I]{x.query.unique()}, x.extract}
}

// An index is the part of an Index that does not depend on its type arguments.
type index struct {
	name     string
	function uintptr // the address of its code
	unique   bool
	multi    bool         // a record can have several entries
	origin   *index       // the index itself, or the one that it is a unique copy of
	codec    *tuple.Codec // nil if err is set
	err      error        // why the type of the values cannot be used
}

// indexQuery returns the query for all entries of a new index.
func indexQuery(name string, function any, values reflect.Type) query {
	x := &index{name: name, function: reflect.ValueOf(function).Pointer()}
	x.origin = x
	x.codec, x.err = tuple.For(values)
	if x.err != nil {
		x.err = errorf(store.ErrOptions, "index %q: %w", name, x.err)
	}
	return query{index: x, codec: x.codec, err: x.err}
}

// unique returns q for a unique copy of its index.
func (q query) unique() query {
	if q.index != nil {
		x := *q.index
		x.unique = true
		q.index = &x
	}
	return q
}

// allIndexes selects all declared indexes where a function takes the position of one.
const allIndexes = -1

// indexValues holds the encoded values of one record for some of a table's declared indexes.
type indexValues struct {
	list []indexValue // sorted by index and then by value, without duplicates
	buf  []byte
	err  error

	// The index whose function is running.
	index    *index
	position int
	start    int // its first element of list
}

type indexValue struct {
	position int // among the declared indexes
	value    []byte
}

func (v *indexValues) reset() {
	v.list = v.list[:0]
	v.buf = v.buf[:0]
	v.err = nil
}

// begin prepares v for the values of x, which is at the given position.
func (v *indexValues) begin(x *index, position int) {
	v.index = x
	v.position = position
	v.start = len(v.list)
}

// add adds the value at p.
func (v *indexValues) add(p unsafe.Pointer) {
	buf, err := appendTuple(v.buf, v.index.codec, p)
	if err != nil {
		v.err = fmt.Errorf("index %q: %w", v.index.name, err)
		return
	}
	v.list = append(v.list, indexValue{v.position, buf[len(v.buf):]})
	v.buf = buf
}

// end puts the values that were added since begin in order.
func (v *indexValues) end() {
	added := v.list[v.start:]
	if len(added) < 2 {
		return
	}
	slices.SortFunc(added, func(a, b indexValue) int { return bytes.Compare(a.value, b.value) })
	added = slices.CompactFunc(added, func(a, b indexValue) bool { return bytes.Equal(a.value, b.value) })
	v.list = v.list[:v.start+len(added)]
}

// appendEntries appends the entries of the declared index at the given position, which is stored in section s.
func (v *indexValues) appendEntries(dst storage.Entries, position int, s storage.Section) storage.Entries {
	for i := range v.list {
		if v.list[i].position == position {
			dst = dst.Append(s, v.list[i].value)
		}
	}
	return dst
}

// appendTuple appends the encoding of the key or index value at p.
func appendTuple(dst []byte, c *tuple.Codec, p unsafe.Pointer) ([]byte, error) {
	buf, err := c.Append(dst, p)
	if err != nil {
		return dst, errorf(types.ErrEncode, "cannot encode the %s: %w", c.Type(), err)
	}
	if len(buf)-len(dst) > storage.MaxKeyLen {
		return dst, errorf(store.ErrTooLong, "the %s is longer than the limit of 64 KiB for keys and index values", c.Type())
	}
	return buf, nil
}
