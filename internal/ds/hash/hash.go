// Package hash implements the Redis hash type, with per-field expiration. A hash with few, short fields is stored
// as a packed sequence, the counterpart of Redis's listpack. A larger one is stored in a hash table.
//
// A Hash is not safe for concurrent use. The zero value is an empty hash.
package hash

import (
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/packed"
	"github.com/residedb/reside/internal/ds/short"
)

// Limits holds the thresholds above which a hash converts to a hash table. A hash does not convert back when it
// shrinks.
type Limits struct {
	Packed  int // hash-max-listpack-entries
	MaxSize int // hash-max-listpack-value, in bytes
}

// DefaultLimits returns Redis's default limits.
func DefaultLimits() Limits { return Limits{Packed: 512, MaxSize: 64} }

// Hash maps fields to values.
type Hash struct {
	small    packed.Seq // field, value, field, value ...
	table    *dict.Dict // nil while packed
	expiries *deadlines
}

// Len returns the number of fields, including expired fields that have not been removed yet.
func (h *Hash) Len() int {
	if h.table != nil {
		return h.table.Len()
	}
	return h.small.Len() / 2
}

// Bytes returns the estimated heap memory of the hash. O(1).
func (h *Hash) Bytes() int64 {
	return int64(unsafe.Sizeof(*h)) + h.small.Bytes() + h.table.Bytes() + h.expiries.bytes()
}

// CompactEagerly calls [dict.Dict.CompactEagerly] for the hash tables of the hash.
func (h *Hash) CompactEagerly() {
	h.table.CompactEagerly()
	if h.expiries != nil {
		h.expiries.times.CompactEagerly()
	}
}

// Buckets returns the number of slots in the hash table, or 0 for the packed encoding.
func (h *Hash) Buckets() int { return h.table.Buckets() }

// Get returns the value of field. The result is valid until the hash is modified.
func (h *Hash) Get(field []byte) (value []byte, ok bool) {
	if h.table == nil {
		at, value := h.small.Pair(field)
		return value, at >= 0
	}
	m := h.table.Find(field, dict.Hash(field))
	return m.Value(), m.Found()
}

// recordSize is the number of bytes of a field and its value that GetRecord and Prefetch load in advance.
const recordSize = 192

// GetRecord is like Get for a value of a few cache lines that the caller will read whole. It loads them all at once.
func (h *Hash) GetRecord(field []byte) (value []byte, ok bool) {
	if h.table == nil {
		return h.Get(field)
	}
	hash := dict.Hash(field)
	h.table.PrefetchEntry(hash, recordSize)
	m := h.table.Find(field, hash)
	return m.Value(), m.Found()
}

// MaxPrefetch is the number of fields that Prefetch handles, which is about the number of cache misses that a processor
// can have outstanding.
const MaxPrefetch = 16

// Prefetch warms the CPU cache for upcoming reads of fields, so that their cache misses overlap.
func (h *Hash) Prefetch(fields [][]byte) {
	if h.table != nil {
		h.prefetch(fields[:min(len(fields), MaxPrefetch)], new([MaxPrefetch]uint64))
	}
}

// prefetch implements Prefetch for a hash table, and stores the hashes of the fields.
func (h *Hash) prefetch(fields [][]byte, hashes *[MaxPrefetch]uint64) {
	for i, field := range fields {
		hashes[i] = dict.Hash(field)
		h.table.PrefetchSlots(hashes[i])
	}
	for _, hash := range hashes[:len(fields)] {
		h.table.PrefetchEntry(hash, recordSize)
	}
}

// GetRecords replaces each of up to MaxPrefetch fields by its value, or by nil if it does not exist. Unlike those of
// GetRecord, their cache misses overlap.
func (h *Hash) GetRecords(fields [][]byte) {
	if h.table == nil {
		for i, field := range fields {
			fields[i], _ = h.Get(field)
		}
		return
	}
	var hashes [MaxPrefetch]uint64
	h.prefetch(fields, &hashes)
	for i, field := range fields {
		fields[i] = h.table.Find(field, hashes[i]).Value()
	}
}

// Fragmented reports whether a compaction would free much memory, as it does after all values have changed their size.
func (h *Hash) Fragmented() bool { return h.table != nil && h.table.Fragmented() }

// StartCompaction starts a compaction of a Fragmented hash, which the following writes carry out.
func (h *Hash) StartCompaction() { h.table.StartCompaction() }

// Fit prepares the hash for storing the given fields and values: if any of them is longer than lim.MaxSize, it
// converts the hash from the packed encoding to a hash table.
func (h *Hash) Fit(lim Limits, parts ...[]byte) {
	for _, p := range parts {
		if h.table == nil && len(p) > lim.MaxSize {
			h.grow()
		}
	}
}

// Expect preallocates space for n more fields if they fit the packed encoding. bytes is the total length of the
// fields and values, and longest is the length of the longest one.
func (h *Hash) Expect(n, bytes, longest int, lim Limits) {
	if h.table == nil && h.Len()+n <= lim.Packed && longest <= lim.MaxSize {
		h.small.ExpectEntries(n, 2, bytes, longest, 0)
	}
}

// Put sets the value of field and reports whether the field is new. An existing TTL is preserved.
func (h *Hash) Put(field, value []byte, lim Limits) bool {
	if h.table == nil && max(len(field), len(value)) > lim.MaxSize {
		h.grow()
	}
	if h.table != nil {
		if len(field) > 0 && field[0] == 0 {
			h.table.Flag.Store(false)
		}
		_, added := h.table.Put(field, dict.Hash(field), value)
		return added
	}
	if at, old := h.small.Pair(field); at >= 0 {
		if len(old) == len(value) {
			short.Copy(old, value)
		} else {
			h.small.Set(at+1, value)
		}
		return false
	}
	h.small.PushPair(field, value)
	if h.Len() > lim.Packed {
		h.grow()
	}
	return true
}

// Checked reports whether SetChecked has been called since the last Put of a field that starts with a zero byte. It is
// always false for the packed encoding.
func (h *Hash) Checked() bool { return h.table != nil && h.table.Flag.Load() }

// SetChecked notes that a reader has checked the fields that start with a zero byte, which hold the metadata of a table.
// Concurrent readers may call it.
func (h *Hash) SetChecked() {
	if h.table != nil {
		h.table.Flag.Store(true)
	}
}

// Delete removes field and its TTL, and reports whether the field existed.
func (h *Hash) Delete(field []byte) bool {
	h.expiries.set(field, 0)
	if h.table == nil {
		at, _ := h.small.Pair(field)
		if at < 0 {
			return false
		}
		h.small.Delete(at, 2)
		return true
	}
	return h.table.Delete(field, dict.Hash(field))
}

// Span returns the number of slots, including empty ones, that Has and At accept. To sample a field uniformly, pick
// random slots until one is occupied.
func (h *Hash) Span() int {
	if h.table != nil {
		return h.table.Span()
	}
	return h.Len()
}

// Has reports whether slot i, in [0, Span), holds a field.
func (h *Hash) Has(i int) bool { return h.table == nil || h.table.Has(i) }

// At returns the field and value in slot i, which must be occupied. They are valid until the hash is modified.
func (h *Hash) At(i int) (field, value []byte) {
	if h.table == nil {
		return h.small.At(2 * i), h.small.At(2*i + 1)
	}
	field, value, _ = h.table.At(i)
	return field, value
}

// AnyMember returns a field of a hash that is not empty. The result is valid until the hash is modified.
func (h *Hash) AnyMember() []byte {
	if h.table == nil {
		return h.small.Front()
	}
	return h.table.AnyKey()
}

// Each calls fn with every field and its value until fn returns false.
func (h *Hash) Each(fn func(field, value []byte) bool) {
	if h.table != nil {
		h.table.Each(func(f, v, _ []byte) bool { return fn(f, v) })
		return
	}
	run := h.small.Run(0, h.small.Len())
	data := run.Data
	for i := 0; i < run.Len(); i += 2 {
		mid := run.Length(i)
		end := mid + run.Length(i+1)
		if !fn(data[:mid:mid], data[mid:end:end]) {
			return
		}
		data = data[end:]
	}
}

// Scan calls fn with up to about n fields and returns the next cursor, or 0 when the scan is complete. The packed
// encoding returns all remaining fields in one call. Its cursor is 0 unless the scan began in a hash table.
func (h *Hash) Scan(cursor uint64, n int, fn func(field, value []byte)) uint64 {
	if h.table != nil {
		return h.table.Scan(cursor, n, func(f, v, _ []byte) { fn(f, v) })
	}
	h.Each(func(f, v []byte) bool {
		if !dict.Scanned(cursor, f) {
			fn(f, v)
		}
		return true
	})
	return 0
}

// Clone returns a deep copy of the hash.
func (h *Hash) Clone() *Hash {
	return &Hash{
		small: h.small.Clone(), table: h.table.Clone(), expiries: h.expiries.clone(),
	}
}
