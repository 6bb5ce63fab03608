package engine

import (
	"slices"
	"strconv"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/zset"
)

// maxArena is the amount of scratch memory, in bytes, that a stripe retains for its next transaction.
const maxArena = 16 << 10

// maxPooledArena is the size in bytes of the largest slice in largeParts and largeEntries.
const maxPooledArena = 2 << 20

// arena is a transaction's scratch memory. An op copies data that it removes but still has to return into the
// arena, which avoids an allocation.
type arena struct {
	bytes   []byte
	parts   [][]byte
	entries []zset.Entry

	copies    *workingCopy // a linked list
	numCopies int
}

// Copy returns a copy of b in the transaction's arena. The copy is valid until the transaction ends or ResetArena
// is called.
func (tx *Tx) Copy(b []byte) []byte {
	if block := tx.arena.bytes; len(b) >= cap(block)-len(block) { // even the copy of an empty string must not be nil
		// The earlier copies stay in the old block. Blocks grow beyond maxArena, so that a large transaction leaves none behind.
		tx.arena.bytes = make([]byte, 0, max(64+len(b), min(2*cap(block), 2*maxArena)))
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
func (tx *Tx) MakeSlices(n int) [][]byte { return carve(&tx.arena.parts, n, &largeParts) }

// MakeEntries returns an empty slice of sorted set entries with capacity n, allocated in the transaction's arena.
func (tx *Tx) MakeEntries(n int) []zset.Entry { return carve(&tx.arena.entries, n, &largeEntries) }

// largeParts and largeEntries hold pointers to cleared slices that are too large for a stripe to retain. The garbage
// collector frees them once the large commands stop.
var largeParts, largeEntries sync.Pool

// sizeOf returns the size in bytes of n values of type E.
func sizeOf[E any](n int) int64 { return int64(n) * int64(unsafe.Sizeof(*new(E))) }

// carve extends *block by n elements, and returns them as an empty slice.
func carve[E any](block *[]E, n int, large *sync.Pool) []E {
	if n > cap(*block)-len(*block) && sizeOf[E](n) > maxArena {
		if pooled, ok := large.Get().(*[]E); ok && cap(*pooled) >= n {
			*block = *pooled // the earlier slices stay in the old block
		}
	}
	at := len(*block)
	*block = slices.Grow(*block, n)[:at+n]
	return (*block)[at : at : at+n]
}

// recycle returns block emptied, or nil if it is too large for a stripe to retain.
func recycle[E any](block []E, large *sync.Pool) []E {
	clear(block)
	size := sizeOf[E](cap(block))
	if size <= maxArena {
		return block[:0]
	}
	if size <= maxPooledArena {
		empty := block[:0]
		large.Put(&empty)
	}
	return nil
}

// ResetArena frees the transaction's scratch memory, which invalidates the results of Copy, FormatInt, MakeSlices
// and MakeEntries, and the small collections that read-only commands have looked up.
func (tx *Tx) ResetArena() {
	if a := &tx.arena; len(a.bytes) != 0 || len(a.parts) != 0 || len(a.entries) != 0 || a.copies != nil {
		tx.arena.reset()
	}
}

func (a *arena) reset() {
	a.freeCopies()
	if invariants.Enabled {
		for i := range a.bytes {
			a.bytes[i] = 0xdd
		}
	}
	a.bytes = a.bytes[:0]
	if cap(a.bytes) > maxArena {
		a.bytes = nil
	}
	a.parts = recycle(a.parts, &largeParts)
	a.entries = recycle(a.entries, &largeEntries)
}
