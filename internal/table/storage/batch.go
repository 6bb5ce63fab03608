package storage

import "bytes"

// A batch holds the writes of a step. They are applied in the order of its fields, so a step can remove a record and
// store a new one with the same key in either order.
type batch struct {
	drop       bool     // delete both keys
	removed    [][]byte // members
	deleted    [][]byte // fields
	added      [][]byte // members
	pairs      [][]byte // fields and their values
	increment  int64    // for counterField
	minCounter int64    // to which counterField is raised, or 0

	schema        []byte // the new value of schemaField among the pairs, or nil
	firstDeadline int64  // the earliest expiration time among the added members, or 0
	buf           []byte // the memory of the slices above, and of bounds
}

func (b *batch) reset() {
	b.drop = false
	b.removed = emptied(b.removed)
	b.deleted = emptied(b.deleted)
	b.added = emptied(b.added)
	b.pairs = emptied(b.pairs)
	b.increment = 0
	b.minCounter = 0
	b.schema = nil
	b.firstDeadline = 0
	b.buf = b.buf[:0]
}

func emptied(list [][]byte) [][]byte {
	if len(list) > 0 {
		clear(list)
	}
	return list[:0]
}

func (b *batch) isEmpty() bool {
	return !b.drop && b.increment == 0 && b.minCounter == 0 &&
		len(b.removed)+len(b.deleted)+len(b.added)+len(b.pairs) == 0
}

// keep takes buf, the result of appending to b.buf, and returns the appended bytes. They stay valid when b.buf grows,
// because they then refer to the old array.
func (b *batch) keep(buf []byte) []byte {
	appended := buf[len(b.buf):len(buf):len(buf)]
	b.buf = buf
	return appended
}

func (b *batch) recordField(key []byte) []byte {
	return b.keep(append(Keys.Append(b.buf), key...))
}

// recordFields stores in fields the names of the records of the first members, and returns the part that it has used.
// The names are valid until the buffer is next used.
func (b *batch) recordFields(members, fields [][]byte) [][]byte {
	start := len(b.buf)
	n := min(len(members), len(fields))
	for i, member := range members[:n] {
		_, key := SplitMember(member)
		fields[i] = b.recordField(key)
	}
	b.buf = b.buf[:start]
	return fields[:n]
}

// Bounds returns the bounds of the members of s whose remaining bytes are in [from, to). An empty to stands for the end
// of the section.
func (b *batch) Bounds(s Section, from, to string) (low, high []byte) {
	low = b.keep(append(s.Append(b.buf), from...))
	if to == "" {
		s++
	}
	return low, b.keep(append(s.Append(b.buf), to...))
}

// ExpiredBefore returns the bounds of the members of the records whose expiration time is before cutoff.
func (b *batch) ExpiredBefore(cutoff int64) (low, high []byte) {
	low = b.keep(Expiry.Append(b.buf))
	return low, b.keep(AppendExpiryEntry(b.buf, cutoff))
}

// Prefixed returns the bounds of the members that start with entry.
func (b *batch) Prefixed(entry []byte) (low, high []byte) {
	// No section starts with 0xff, so there is a byte to increment.
	last := len(entry) - 1
	for entry[last] == 0xff {
		last--
	}
	high = b.keep(append(b.buf, entry[:last+1]...))
	high[last]++
	return entry, high
}

// SetField sets a field that is not a record. It does not copy its arguments.
func (b *batch) SetField(name, value []byte) { b.pairs = append(b.pairs, name, value) }

// SetSchema sets the table's schema. It retains the argument.
func (b *batch) SetSchema(schema []byte) {
	b.schema = schema
	b.SetField(schemaField, schema)
}

// DeleteField deletes a field that is not a record. It does not copy name.
func (b *batch) DeleteField(name []byte) { b.deleted = append(b.deleted, name) }

// Mark adds the marker, which says that the sorted set has the members of all records.
func (b *batch) Mark() { b.added = append(b.added, marker) }

// AddMember adds a member that refers to no record. It does not copy its argument.
func (b *batch) AddMember(member []byte) { b.added = append(b.added, member) }

// RemoveMember removes a member that no record refers to.
func (b *batch) RemoveMember(member []byte) {
	b.removed = append(b.removed, b.keep(append(b.buf, member...)))
}

// Drop deletes both keys, before the other writes.
func (b *batch) Drop() { b.drop = true }

// Insert stores r, for a key that has no record or whose record the step deletes.
func (b *batch) Insert(key []byte, r *Record) {
	b.AddMembers(key, r)
	b.setRecord(key, r)
}

// AddMembers adds all members that refer to r.
func (b *batch) AddMembers(key []byte, r *Record) {
	b.added = b.appendMembers(b.added, key, r)
	b.firstDeadline = earliest(b.firstDeadline, r.Deadline)
}

// Replace replaces the stored record old with r. It writes only the members that differ.
func (b *batch) Replace(key []byte, old, r *Record) {
	b.setRecord(key, r)
	if old.Deadline != r.Deadline {
		b.removed = b.appendExpiryMember(b.removed, key, old.Deadline)
		b.added = b.appendExpiryMember(b.added, key, r.Deadline)
		b.firstDeadline = earliest(b.firstDeadline, r.Deadline)
	}
	if bytes.Equal(old.Entries, r.Entries) {
		return
	}
	b.removed = b.appendDifference(b.removed, key, old.Entries, r.Entries)
	b.added = b.appendDifference(b.added, key, r.Entries, old.Entries)
}

func (b *batch) setRecord(key []byte, r *Record) {
	name := b.recordField(key)
	b.SetField(name, b.keep(r.append(b.buf)))
}

// MembersOf returns all members that refer to r.
func (b *batch) MembersOf(key []byte, r *Record) [][]byte { return b.appendMembers(nil, key, r) }

// appendMembers appends all members that refer to r.
func (b *batch) appendMembers(list [][]byte, key []byte, r *Record) [][]byte {
	list = append(list, b.keep(AppendMember(Keys.Append(b.buf), nil, key)))
	list = b.appendExpiryMember(list, key, r.Deadline)
	return b.appendDifference(list, key, r.Entries, nil)
}

func (b *batch) appendExpiryMember(list [][]byte, key []byte, deadline int64) [][]byte {
	if deadline == 0 {
		return list
	}
	return append(list, b.keep(AppendMember(AppendExpiryEntry(b.buf, deadline), nil, key)))
}

// appendDifference appends the members for the entries that are not in except.
func (b *batch) appendDifference(list [][]byte, key []byte, entries, except Entries) [][]byte {
	for entry, rest := entries.Cut(); entry != nil; entry, rest = rest.Cut() {
		if !except.Skip(entry) {
			list = append(list, b.keep(AppendMember(b.buf, entry, key)))
		}
	}
	return list
}
