package storage

import (
	"bytes"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/residedb/reside/internal/table/tuple"
)

// This file implements the stored format, which the package comment of package table specifies.

// A Section is a range of the sorted set, or a group of fields of the hash. Its members or fields start with the
// section's number in UTF-8, which has the order of the numbers.
type Section rune

// The sections.
const (
	Meta       Section = 0 // the marker in the sorted set, and the fields that are not records
	Pending    Section = 1 // by index, the records whose entries are unknown because their writer lacked the index
	Expiry     Section = 2 // the records with a TTL, by expiration time
	Keys       Section = 3 // the records
	FirstIndex Section = 4 // each index has a section from here on

	// MaxSection is the last number before the surrogates, which UTF-8 cannot encode.
	MaxSection Section = 0xd7ff
)

// The members and fields of the section Meta.
var (
	// marker is in the sorted set while that has the members of all records.
	marker = []byte("\x00")

	schemaField  = []byte(SchemaField)
	counterField = []byte(CounterField)
)

// The names of the fields that hold the schema and the counter of IDs.
const (
	SchemaField  = "\x00schema"
	CounterField = "\x00id"
)

// ProgressField returns the name of the field that holds the last key that the build of an index has reached.
func ProgressField(index Section) []byte { return index.Append([]byte("\x00build")) }

// Append appends the bytes with which the members of s start.
func (s Section) Append(dst []byte) []byte { return utf8.AppendRune(dst, rune(s)) }

// CutSection splits a member, an entry or a field name into its section and the rest.
func CutSection(b []byte) (Section, []byte) {
	r, size := utf8.DecodeRune(b)
	return Section(r), b[size:]
}

// PendingRange returns the range [from, to) of the section Pending that belongs to the index with section s.
func PendingRange(s Section) (from, to string) { return string(rune(s)), string(rune(s + 1)) }

// MaxKeyLen is the maximum length of an encoded key.
const MaxKeyLen = math.MaxUint16

// AppendMember appends the member of the sorted set that refers to the record with the given key. entry is a section,
// followed by the value that the section is ordered by.
func AppendMember(dst, entry, key []byte) []byte {
	dst = append(dst, entry...)
	dst = append(dst, key...)
	return binary.BigEndian.AppendUint16(dst, uint16(len(key)))
}

// SplitMember is the inverse of AppendMember. It also accepts a member without its section. If member is malformed,
// key is nil.
func SplitMember(member []byte) (entry, key []byte) {
	end := len(member) - 2
	if end < 0 {
		return nil, nil
	}
	start := end - int(binary.BigEndian.Uint16(member[end:]))
	if start < 0 {
		return nil, nil
	}
	return member[:start], member[start:end]
}

// AppendExpiryEntry appends the entry of a record that expires at the given time, in Unix milliseconds.
func AppendExpiryEntry(dst []byte, deadline int64) []byte {
	return tuple.AppendInt(Expiry.Append(dst), deadline)
}

// deadlineOf returns the expiration time in a member, or 0 if the member is not in the section Expiry.
func deadlineOf(member []byte) int64 {
	section, rest := CutSection(member)
	if section != Expiry {
		return 0
	}
	deadline, _, _ := tuple.CutInt(rest)
	return deadline
}

// A Record is the parsed value of a record's field. The zero value stands for a missing record.
type Record struct {
	Raw      []byte // the whole value, which the other fields alias; nil unless the record was read
	Deadline int64  // the expiration time in Unix milliseconds, or 0
	Value    []byte // as the codec has encoded it
	Entries  Entries
}

// Exists reports whether r was read from the table. It may have expired.
func (r *Record) Exists() bool { return r.Raw != nil }

// Clone returns a copy of r, which must exist.
func (r *Record) Clone() (c Record) {
	c.parse(bytes.Clone(r.Raw))
	return c
}

func (r *Record) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(r.Deadline))
	dst = binary.AppendUvarint(dst, uint64(len(r.Value)))
	dst = append(dst, r.Value...)
	return append(dst, r.Entries...)
}

// ParseRecord returns the record that is encoded in raw, and aliases it. ok is false if raw is malformed.
func ParseRecord(raw []byte) (r Record, ok bool) {
	ok = r.parse(raw)
	return r, ok
}

// parse sets r to the record that is encoded in raw, and reports whether raw is valid.
func (r *Record) parse(raw []byte) bool {
	deadline, size := binary.Uvarint(raw)
	if size <= 0 || deadline > math.MaxInt64 {
		return false
	}
	value, entries, ok := cutCounted(raw[size:])
	if !ok {
		return false
	}
	*r = Record{Raw: raw, Deadline: int64(deadline), Value: value, Entries: entries}
	return true
}

// cutCounted splits b after the bytes that the length at its start refers to.
func cutCounted(b []byte) (counted, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	end := size + int(n)
	return b[size:end], b[end:], true
}

// Entries is the encoded list of a record's index entries, in ascending order. An entry is a section followed by a
// value. With the list, a process can remove the record from indexes that it does not know.
type Entries []byte

// Append appends the entry for a value in section s. It must be greater than the other entries.
func (e Entries) Append(s Section, value []byte) Entries {
	e = binary.AppendUvarint(e, uint64(utf8.RuneLen(rune(s))+len(value)))
	return append(s.Append(e), value...)
}

// Cut returns the first entry and the others. The entry is nil at the end of the list, or where it is malformed.
func (e Entries) Cut() (entry []byte, rest Entries) {
	entry, rest, _ = cutCounted(e)
	return entry, rest
}

// AppendPending appends the entry that makes the record pending for the index with section s.
func (e Entries) AppendPending(s Section) Entries {
	var buf [utf8.UTFMax]byte
	return e.Append(Pending, s.Append(buf[:0]))
}

// IsPending reports whether the record is pending for the index with section s.
func (e Entries) IsPending(s Section) bool {
	var buf [1 + utf8.UTFMax]byte
	return e.Skip(s.Append(Pending.Append(buf[:0])))
}

// In returns the entries in section s.
func (e Entries) In(s Section) Entries {
	start := 0
	end := 0
	for entry, rest := e.Cut(); entry != nil; entry, rest = rest.Cut() {
		section, _ := CutSection(entry)
		if section > s {
			break
		}
		end = len(e) - len(rest)
		if section < s {
			start = end
		}
	}
	return e[start:end]
}

// Skip removes the entries that are less than entry, and reports whether entry is the next one.
func (e *Entries) Skip(entry []byte) (found bool) {
	for {
		first, rest := e.Cut()
		if first == nil {
			return false
		}
		if order := bytes.Compare(first, entry); order >= 0 {
			return order == 0
		}
		*e = rest
	}
}
