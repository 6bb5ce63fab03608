package durable

import (
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/wire/bufpool"
	"github.com/residedb/reside/persist"
)

// A batch holds consecutive records. It retains the effects of large records, and copies the others into blocks from
// bufpool. Behind a slow sync a batch grows to many megabytes, and a single buffer would be allocated and copied again
// and again while the caller holds its keys.
type batch struct {
	records []persist.Record
	last    int64    // the position of the last record; a log may overwrite the records that it is given
	size    int      // total length of the effects
	block   []byte   // receives the next effects
	full    [][]byte // the earlier blocks
	owned   [][]byte // the effects of the large records that no replication backlog shares
}

const (
	maxBlockBytes      = 256 << 10 // four times the size from which a record is large, so little of a block is wasted
	maxRetainedRecords = 64 << 10  // the most records for which a cleared batch retains room
)

func (b *batch) add(r *engine.Record) {
	effects := r.Effects
	switch {
	case !r.Large():
		if len(effects) > cap(b.block)-len(b.block) {
			b.nextBlock(len(effects))
		}
		from := len(b.block)
		b.block = b.block[:from+len(effects)]
		effects = b.block[from:]
		copy(effects, r.Effects)
	case !r.Shared:
		b.owned = append(b.owned, effects)
	}

	n := len(b.records)
	if n == cap(b.records) {
		b.records = slices.Grow(b.records, n+1) // append would add only a quarter
	}
	b.records = b.records[:n+1]

	// A composite literal would be copied from the stack, which stalls until all earlier stores have reached the cache.
	added := &b.records[n]
	added.Position = r.Seq
	added.Clock = r.Clock
	added.Effects = slices.Clip(effects)
	b.last = r.Seq
	b.size += len(effects)
}

// nextBlock begins a block of at least n bytes. Blocks start small, so that a store with few writes retains little.
func (b *batch) nextBlock(n int) {
	if b.block != nil {
		b.full = append(b.full, b.block)
	}
	b.block = bufpool.Get(max(n, min(2*cap(b.block), maxBlockBytes)))
}

// clear empties the batch and releases the memory of its effects, except for one block.
func (b *batch) clear() {
	for _, block := range b.full {
		bufpool.Put(block)
	}
	for _, effects := range b.owned {
		bufpool.Discard(effects)
	}
	if len(b.records) > maxRetainedRecords {
		b.records = nil
	}

	// Stale slices would keep the released memory alive.
	clear(b.records)
	clear(b.full)
	clear(b.owned)
	*b = batch{records: b.records[:0], block: b.block[:0], full: b.full[:0], owned: b.owned[:0]}
}
