package storage

import "bytes"

// A header is the part of a table that every step reads.
type header struct {
	schema     []byte
	marked     bool
	noPending  bool  // the section Pending is known to be empty
	nextExpiry int64 // the earliest expiration time, or 0
}

// readHeader reads a header from s, given the first two members of the sorted set, or fewer if it has no more. These
// are usually all that it needs.
func readHeader(s source, first, second []byte) header {
	h := header{schema: s.field(schemaField), marked: bytes.Equal(first, marker), noPending: isComplete(first, second)}
	if section, _ := CutSection(second); section == Pending {
		second = nil
		for _, member := range s.members(nil, Span{Low: Expiry.Append(nil), High: (Expiry + 1).Append(nil), Limit: 1}) {
			second = member
		}
	}
	h.nextExpiry = deadlineOf(second)
	return h
}

// isComplete reports whether a sorted set that starts with these members has its marker, and no pending records.
func isComplete(first, second []byte) bool {
	section, _ := CutSection(second)
	return bytes.Equal(first, marker) && section != Pending
}

// Header returns the schema, which is nil if there is none, and reports whether the sorted set has its marker. Every
// step must call it, because it also checks the types of both keys before any write.
func (tx *Tx) Header() (schema []byte, marked bool) {
	h := tx.source.header()
	tx.nextExpiry = h.nextExpiry
	tx.noPending = h.noPending
	return h.schema, h.marked
}

// A State tells whether both keys of a table are stored. Redis evicts whole keys, and the first write creates both. So
// if only one has data, the other has lost its own.
type State uint8

// The states of a table. Only the first two have a schema.
const (
	Intact      State = iota
	OrderLost         // the sorted set is missing or incomplete
	Absent            // nothing is stored
	RecordsLost       // the hash has no schema, but the sorted set has members
	OtherData         // the hash has fields, but is not that of a table
)

// State calls Header, and returns the schema and the state of the table.
func (tx *Tx) State() (schema []byte, _ State) {
	schema, marked := tx.Header()
	switch {
	case schema != nil && marked:
		return schema, Intact
	case schema != nil:
		return schema, OrderLost
	case marked || tx.Count(Meta.Append(nil), MaxSection.Append(nil)) > 0:
		return nil, RecordsLost
	case tx.NumFields() > 0:
		return nil, OtherData
	}
	return nil, Absent
}
