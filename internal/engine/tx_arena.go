package engine

import (
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/zset"
)

// maxArena is the amount of scratch memory, in bytes, that a stripe retains for its next transaction.
const maxArena = 16 << 10

// arena is a transaction's scratch memory. An op copies data that it removes but still has to return into the
// arena, which avoids an allocation.
type arena struct {
	bytes   []byte
	parts   [][]byte
	entries []zset.Entry
}

// Copy returns a copy of b in the transaction's arena. The copy is valid until the transaction ends or ResetArena
// is called.
func (tx *Tx) Copy(b []byte) []byte {
	if tx.arena.bytes == nil {
		tx.arena.bytes = make([]byte, 0, 64+len(b)) // the copy of an empty string must not be nil
	}
	at := len(tx.arena.bytes)
	tx.arena.bytes = append(tx.arena.bytes, b...)
	end := len(tx.arena.bytes)
	return tx.arena.bytes[at:end:end]
}

// FormatInt returns the decimal text of n, allocated in the transaction's arena like the result of Copy.
func (tx *Tx) FormatInt(n int64) []byte {
	var text [20]byte
	return tx.Copy(strconv.AppendInt(text[:0], n, 10))
}

// MakeSlices returns an empty slice with capacity n, allocated in the transaction's arena.
func (tx *Tx) MakeSlices(n int) [][]byte {
	at := len(tx.arena.parts)
	tx.arena.parts = slices.Grow(tx.arena.parts, n)[:at+n]
	return tx.arena.parts[at : at : at+n]
}

// MakeEntries returns an empty slice of sorted set entries with capacity n, allocated in the transaction's arena.
func (tx *Tx) MakeEntries(n int) []zset.Entry {
	at := len(tx.arena.entries)
	tx.arena.entries = slices.Grow(tx.arena.entries, n)[:at+n]
	return tx.arena.entries[at : at : at+n]
}

// ResetArena frees the transaction's scratch memory, which invalidates the results of Copy, FormatInt, MakeSlices
// and MakeEntries.
func (tx *Tx) ResetArena() {
	if a := &tx.arena; len(a.bytes) != 0 || len(a.parts) != 0 || len(a.entries) != 0 {
		tx.arena.reset()
	}
}

func (a *arena) reset() {
	if invariants.Enabled {
		for i := range a.bytes {
			a.bytes[i] = 0xdd
		}
	}
	clear(a.parts)
	clear(a.entries)
	a.bytes = a.bytes[:0]
	a.parts = a.parts[:0]
	a.entries = a.entries[:0]
	if cap(a.bytes) > maxArena {
		a.bytes = nil
	}
	if cap(a.parts) > maxArena/24 {
		a.parts = nil
	}
	if cap(a.entries) > maxArena/32 {
		a.entries = nil
	}
}
