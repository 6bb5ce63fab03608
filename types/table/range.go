package table

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"unsafe"

	"github.com/residedb/reside/internal/table/tuple"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A Query selects records of a table, and their order. It is a [Range] of any type, an [*Index], or the result of
// [Table.Filter].
type Query interface {
	untyped() query
}

// A Range is a [Query] on the keys of a table or on an index, whose values have type T. [Table.ByKey] and an [Index]
// are ranges of everything, in ascending order. Each method returns a narrower range and leaves its receiver unchanged:
//
//	byOwner.Prefix("ada").From(OwnerTime{"ada", monday}).Reverse().Limit(20)
//
// If an argument is invalid, the call that runs the query returns the error.
type Range[T any] struct{ query query }

func (r Range[T]) untyped() query { return r.query }

// Equal selects the value v.
func (r Range[T]) Equal(v T) Range[T] { return Range[T]{r.query.compare(equal, unsafe.Pointer(&v))} }

// From selects v and greater values.
func (r Range[T]) From(v T) Range[T] { return Range[T]{r.query.compare(from, unsafe.Pointer(&v))} }

// Above selects the values that are greater than v.
func (r Range[T]) Above(v T) Range[T] { return Range[T]{r.query.compare(above, unsafe.Pointer(&v))} }

// To selects v and smaller values.
func (r Range[T]) To(v T) Range[T] { return Range[T]{r.query.compare(to, unsafe.Pointer(&v))} }

// Below selects the values that are less than v.
func (r Range[T]) Below(v T) Range[T] { return Range[T]{r.query.compare(below, unsafe.Pointer(&v))} }

// Prefix selects values by their start. If T is a string or a byte slice, these are the values that begin with the
// argument. If T is a struct, they are those whose first fields are equal to the arguments, so Prefix("ada") does not
// select the owner "adam". Any integer type can be given for an integer field.
func (r Range[T]) Prefix(leading ...any) Range[T] { return Range[T]{r.query.prefix(leading, false)} }

// StartsWith is like Prefix, but the last argument is the start of its field, which must be a string or a byte slice.
// StartsWith("ada", "/docs/") thus selects the values of the owner "ada" whose second field begins with "/docs/".
func (r Range[T]) StartsWith(leading ...any) Range[T] { return Range[T]{r.query.prefix(leading, true)} }

// Reverse returns the range in the opposite order. It does not change which values are selected, except that Limit,
// Offset and After apply in the final order.
func (r Range[T]) Reverse() Range[T] {
	r.query.reverse = !r.query.reverse
	return r
}

// Limit selects at most the first n entries. If n is not positive, the query fails with store.ErrCount.
func (r Range[T]) Limit(n int) Range[T] { return Range[T]{r.query.withLimit(n)} }

// Offset omits the first n entries, before Limit applies. It has no effect together with a cursor, which already is
// past those entries. If n is negative, the query fails with store.ErrCount. O(log n), but O(offset) with a filter.
func (r Range[T]) Offset(n int) Range[T] { return Range[T]{r.query.withOffset(n)} }

// After continues after the page for which [Table.Page] has returned cursor. An empty cursor starts at the beginning.
// The cursor may come from an untrusted client: it cannot widen the range, and an invalid one causes [ErrCursor].
func (r Range[T]) After(cursor string) Range[T] { return Range[T]{r.query.withCursor(cursor)} }

// A query is the untyped form of a Range.
//
// It refers to entries by their positions. A position is a member of the sorted set without its section: an encoded
// index value, the record's encoded key, and the key's length.
type query struct {
	index *index       // nil for the keys
	codec *tuple.Codec // of the bounds; nil only in a zero Range, or if err is set
	interval
	filter  *filter // nil for none
	after   string  // the position of the cursor, or ""
	limit   int     // 0 for none
	offset  int
	reverse bool
	exact   bool // all selected entries have the same value
	err     error
}

// An interval selects the positions in [low, high). An empty high means that there is no upper bound.
type interval struct{ low, high string }

func (v *interval) raiseLow(low string) { v.low = max(v.low, low) }

func (v *interval) lowerHigh(high string) {
	if high != "" && (v.high == "" || high < v.high) {
		v.high = high
	}
}

func (v *interval) contains(position []byte) bool {
	return string(position) >= v.low && (v.high == "" || string(position) < v.high)
}

// skipThrough removes position from v, and the positions that precede it in the given direction.
func (v *interval) skipThrough(position string, reverse bool) {
	if reverse {
		v.lowerHigh(position)
	} else {
		v.raiseLow(position + "\x00")
	}
}

// endAt removes the positions from v that follow position in the given direction.
func (v *interval) endAt(position string, reverse bool) {
	if reverse {
		v.raiseLow(position)
	} else {
		v.lowerHigh(position + "\x00")
	}
}

// A comparison is the relation of the selected values to a bound.
type comparison uint8

const (
	equal comparison = iota
	from
	above
	to
	below
)

var errZeroRange = errorf(store.ErrOptions, "the query must come from an Index or from Table.ByKey")

// check returns the error of a query that cannot be narrowed or run.
func (q *query) check() error {
	if q.err == nil && q.codec == nil {
		return errZeroRange
	}
	return q.err
}

// compare narrows q to the values that have the relation c to the value at p.
//
//go:noinline
func (q query) compare(c comparison, p unsafe.Pointer) query {
	if q.err = q.check(); q.err != nil {
		return q
	}
	var short [64]byte
	encoded, err := appendTuple(short[:0], q.codec, p)
	if err != nil {
		q.err = err
		return q
	}

	first, end := prefixInterval(encoded)
	switch c {
	case equal:
		q.raiseLow(first)
		q.lowerHigh(end)
		q.exact = true
	case from:
		q.raiseLow(first)
	case to:
		q.lowerHigh(end)
	case below:
		q.lowerHigh(first)
	case above:
		if end == "" { // no value is greater, so select nothing
			end = first
			q.lowerHigh(first)
		}
		q.raiseLow(end)
	}
	return q
}

// prefixInterval returns the interval of the positions that start with prefix. The results share one allocation.
func prefixInterval(prefix []byte) (low, high string) {
	// The end is the prefix with its last byte incremented. A byte of 0xff carries over to the one before it.
	n := len(prefix)
	for n > 0 && prefix[n-1] == 0xff {
		n--
	}
	buf := make([]byte, len(prefix)+n)
	copy(buf, prefix)
	copy(buf[len(prefix):], prefix)
	if n > 0 {
		buf[len(buf)-1]++
	}
	both := unsafe.String(unsafe.SliceData(buf), len(buf))
	return both[:len(prefix)], both[len(prefix):]
}

func (q query) prefix(leading []any, partial bool) query {
	if q.err = q.check(); q.err != nil {
		return q
	}
	var short [64]byte
	encoded, err := q.codec.AppendPrefix(short[:0], leading, partial)
	switch {
	case err == tuple.ErrNaN:
		q.err = errorf(types.ErrEncode, "cannot encode the prefix: %w", err)
	case err != nil:
		q.err = errorf(store.ErrOptions, "%w", err)
	default:
		low, high := prefixInterval(encoded)
		q.raiseLow(low)
		q.lowerHigh(high)
	}
	return q
}

func (q query) withLimit(n int) query {
	if n <= 0 && q.err == nil {
		q.err = errorf(store.ErrCount, "the limit must be positive")
	}
	q.limit = n
	return q
}

func (q query) withOffset(n int) query {
	if n < 0 && q.err == nil {
		q.err = errorf(store.ErrCount, "the offset must not be negative")
	}
	q.offset = n
	return q
}

// A cursor is a position and a checksum in URL-safe base64. The checksum also covers the name of the index.
const checksumLen = 4

func (q *query) checksum(position []byte) uint32 {
	var name []byte
	if q.index != nil {
		name = unsafe.Slice(unsafe.StringData(q.index.name), len(q.index.name))
	}
	return crc32.Update(crc32.ChecksumIEEE(name), crc32.IEEETable, position)
}

// cursor returns the cursor that continues after position. It may overwrite the spare capacity of position.
func (q *query) cursor(position []byte) string {
	b := binary.BigEndian.AppendUint32(position, q.checksum(position))
	text := base64.RawURLEncoding.AppendEncode(nil, b)
	return unsafe.String(unsafe.SliceData(text), len(text))
}

func (q query) withCursor(cursor string) query {
	q.after = ""
	if cursor == "" || q.err != nil {
		return q
	}
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	end := len(b) - checksumLen
	if err != nil || end <= 0 || binary.BigEndian.Uint32(b[end:]) != q.checksum(b[:end]) {
		q.err = errorf(ErrCursor, "the cursor is malformed, or belongs to another index")
		return q
	}
	q.after = string(b[:end])
	return q
}

// remaining returns the interval of q without the positions up to its cursor.
func (q *query) remaining() interval {
	v := q.interval
	if q.after != "" {
		v.skipThrough(q.after, q.reverse)
	}
	return v
}
