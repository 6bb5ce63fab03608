package changefeed

import (
	"sort"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// Capacity of a block. A record that is too large to copy becomes a block of its own.
const (
	blockBytes        = 64 << 10
	blockRecords      = 1 << 10
	recordHeaderBytes = 16 // size of a recordHeader
)

// A backlog holds the most recent records in a list of blocks of bounded total size. Blocks are append-only, so
// senders can read them while records are added.
type backlog struct {
	blocks []*block // no block is empty
	cost   int64    // memory used, in bytes
	next   int64    // position of the next record
}

// A block holds consecutive records.
//
//	bytes    │ effects │ effects │ effects │ free ...
//	records     end       end       end
type block struct {
	first   int64 // position of the first record
	bytes   []byte
	records []recordHeader
}

// A recordHeader describes one record in a block.
type recordHeader struct {
	clock int64
	end   int // end offset of the record's effects
}

func (b *block) cost() int64 { return int64(cap(b.bytes)) + int64(cap(b.records))*recordHeaderBytes }

func (b *block) hasCapacity(n int) bool {
	return len(b.records) < cap(b.records) && len(b.bytes)+n <= cap(b.bytes)
}

// begin empties the backlog, and makes position+1 the position of the next record added.
func (l *backlog) begin(position int64) { *l = backlog{next: position + 1} }

// first returns the position of the oldest record, or of the next record if the backlog is empty.
func (l *backlog) first() int64 {
	if len(l.blocks) == 0 {
		return l.next
	}
	return l.blocks[0].first
}

// add appends r, which must be the next record.
func (l *backlog) add(r engine.Record) {
	if r.Large() {
		// The block has no room for a second header, so the spare capacity of the effects is never written.
		l.addBlock(r.Effects, []recordHeader{{r.Clock, len(r.Effects)}})
		l.next++
		return
	}

	n := len(l.blocks)
	if n == 0 || !l.blocks[n-1].hasCapacity(len(r.Effects)) {
		l.addBlock(make([]byte, 0, blockBytes), make([]recordHeader, 0, blockRecords))
		n++
	}

	// Senders read their views without the lock. That is safe because these appends touch only memory past the end of
	// every view.
	b := l.blocks[n-1]
	b.bytes = append(b.bytes, r.Effects...)
	b.records = append(b.records, recordHeader{r.Clock, len(b.bytes)})
	l.next++
}

// addBlock appends a block that begins with the next record.
func (l *backlog) addBlock(bytes []byte, records []recordHeader) {
	b := &block{l.next, bytes, records}
	l.blocks = append(l.blocks, b)
	l.cost += b.cost()
}

// trim frees the backlog's oldest blocks of records, but always leaves more than minBytes. The parameter slowest is
// the position that the slowest sender reads next. trim frees a block that this sender still needs only if the
// remaining blocks would exceed maxBytes. The newest block does not count toward maxBytes, so that one large new
// record does not get a follower dropped as too slow.
func (l *backlog) trim(slowest, minBytes, maxBytes int64) {
	for len(l.blocks) > 1 {
		oldest := l.blocks[0]
		newest := l.blocks[len(l.blocks)-1]
		rest := l.cost - oldest.cost()
		if rest <= minBytes {
			return
		}
		needed := l.blocks[1].first > slowest
		if needed && rest-newest.cost() <= maxBytes {
			return
		}

		// The block is not reused, because a sender may still hold a view of it.
		l.blocks[0] = nil
		l.blocks = l.blocks[1:]
		l.cost = rest
	}
}

// A view is an immutable range of records in one block.
type view struct {
	first   int64 // position of the first record
	from    int   // offset of the first record's effects
	bytes   []byte
	records []recordHeader
}

// at returns the records from position through upTo. It returns fewer if the range crosses the end of one of the
// backlog's memory blocks. The record at position must exist.
func (l *backlog) at(position, upTo int64) view {
	i := sort.Search(len(l.blocks), func(i int) bool { return l.blocks[i].first > position }) - 1
	b := l.blocks[i]
	skip := int(position - b.first)
	v := view{first: position, bytes: b.bytes, records: b.records[skip:]}
	if skip > 0 {
		v.from = b.records[skip-1].end
	}
	if n := upTo - position + 1; n < int64(len(v.records)) {
		v.records = v.records[:n]
	}
	return v
}

// last returns the position of the last record in v.
func (v view) last() int64 { return v.first + int64(len(v.records)) - 1 }

// appendTo appends the records in v to list and returns the extended slice.
func (v view) appendTo(list []persist.Record) []persist.Record {
	from := v.from
	for i, p := range v.records {
		list = append(list, persist.Record{Position: v.first + int64(i), Clock: p.clock, Effects: v.bytes[from:p.end:p.end]})
		from = p.end
	}
	return list
}
