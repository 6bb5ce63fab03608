package engine

import (
	"encoding/binary"
	"sort"
	"sync"
	"sync/atomic"
)

// This file stores the logs of histories, within one budget for the engine.

// DefaultMaxHistory is the default for Config.MaxHistory.
const DefaultMaxHistory = 64 << 20

// historyBudget accounts for the memory of an engine's histories.
type historyBudget struct {
	bytes    atomic.Int64
	trimming atomic.Bool // see trimHistoriesLater

	mu     sync.Mutex           // a leaf lock
	logs   map[*historyLog]bool // those with sealed chunks
	chunks int64                // the number of chunks that have been sealed
}

// HistoryMemory returns the number of bytes that the histories of keys use. They do not count toward Memory. O(1).
func (e *Engine) HistoryMemory() int64 { return e.histories.bytes.Load() }

// A historyLog is a sequence of entries, which are addressed by their byte offsets:
//
//	change  | 0 | name | old value | new value |    each part is its length plus 1 as a uvarint, and its bytes;
//	commit  | 1 | position as a uvarint |           a missing value is the single byte 0
//	abort   | 2 | 0 |
//
// It is stored in chunks of whole entries. Writers append to the last one, the tail, under the stripe's lock alone.
// The budget's mutex guards the others, so that a writer in any stripe can discard them.
type historyLog struct {
	eng        *Engine
	tail       []byte
	tailOffset int64

	start  atomic.Int64 // the first offset that can be read; written under the budget's mutex
	sealed []historyChunk
	index  *historyIndex // shared by the readers, or nil
}

type historyChunk struct {
	data   []byte
	offset int64
	serial int64 // orders the chunks of all logs by age
}

func (c *historyChunk) end() int64 { return c.offset + int64(len(c.data)) }

// The kinds of entries.
const (
	changeEntry byte = iota
	commitMarker
	abortMarker
)

// The capacity of a tail grows with its log, because the budget cannot reclaim it.
const (
	minChunk = 1 << 10
	maxChunk = maxRetainedBytes
)

func (l *historyLog) end() int64 { return l.tailOffset + int64(len(l.tail)) }

func (l *historyLog) charge(bytes int) { l.eng.histories.bytes.Add(int64(bytes)) }

func (l *historyLog) appendChange(name, old, value []byte) {
	size := 1 + 3*binary.MaxVarintLen32 + len(name) + len(old) + len(value)
	if size > cap(l.tail)-len(l.tail) && !l.grow(size) {
		return
	}
	l.tail = append(l.tail, changeEntry)
	tail := appendPart(l.tail, orPresent(name))
	tail = appendPart(tail, old)
	l.tail = appendPart(tail, value)
	if cap(l.tail) > maxChunk {
		l.seal()
	}
}

func appendPart(dst, part []byte) []byte {
	if part == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(part))+1)
	return append(dst, part...)
}

func (l *historyLog) appendMarker(kind byte, position int64) {
	const size = 1 + binary.MaxVarintLen64
	if size > cap(l.tail)-len(l.tail) && !l.grow(size) {
		return
	}
	l.tail = binary.AppendUvarint(append(l.tail, kind), uint64(position))
}

// A Change is the old and the new value of a field or a member. A missing element is nil, and a member is empty.
type Change struct{ Name, Old, New []byte }

// A historyEntry is a decoded entry of a log. It aliases the log.
type historyEntry struct {
	raw      []byte
	kind     byte
	offset   int64
	position int64 // of a commit
	Change
}

// decode sets x to the first entry in b, except for its offset.
func (x *historyEntry) decode(b []byte) {
	x.kind = b[0]
	if x.kind != changeEntry {
		position, n := binary.Uvarint(b[1:])
		x.position = int64(position)
		x.raw = b[:1+n]
		return
	}
	rest := b[1:]
	x.Name, rest = cutPart(rest)
	x.Old, rest = cutPart(rest)
	x.New, rest = cutPart(rest)
	x.raw = b[:len(b)-len(rest)]
}

func cutPart(b []byte) (part, rest []byte) {
	length, n := binary.Uvarint(b)
	if length == 0 {
		return nil, b[n:]
	}
	end := n + int(length) - 1
	return b[n:end:end], b[end:]
}

// grow starts a tail with room for size bytes. If they exceed the budget, it discards the log and reports false.
func (l *historyLog) grow(size int) bool {
	if int64(size) > l.eng.Config().MaxHistory {
		l.discardAll()
		return false
	}
	retained := l.end() - l.start.Load()
	capacity := max(size, int(min(max(retained/4, minChunk), maxChunk)))
	l.charge(capacity)
	l.seal()
	l.tail = make([]byte, 0, capacity)
	return true
}

// seal makes the tail a sealed chunk, and enforces the budget.
func (l *historyLog) seal() {
	b := &l.eng.histories
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(l.tail) == 0 {
		l.charge(-cap(l.tail))
	} else {
		b.chunks++
		l.sealed = append(l.sealed, historyChunk{l.tail, l.tailOffset, b.chunks})
		if b.logs == nil {
			b.logs = map[*historyLog]bool{}
		}
		b.logs[l] = true
	}
	l.tailOffset = l.end()
	l.tail = nil
	l.eng.enforceHistoryBudget()
}

// enforceHistoryBudget discards the oldest chunks until the histories fit. The caller must hold the budget's mutex.
func (e *Engine) enforceHistoryBudget() {
	b := &e.histories
	for len(b.logs) > 0 && b.bytes.Load() > e.Config().MaxHistory {
		var oldest *historyLog
		for l := range b.logs {
			if oldest == nil || l.sealed[0].serial < oldest.sealed[0].serial {
				oldest = l
			}
		}
		oldest.moveStart(oldest.sealed[0].end())
		e.trimHistoriesLater()
	}
}

// moveStart raises start to offset, and frees the chunks and the index that begin before it. The caller must hold the
// budget's mutex.
func (l *historyLog) moveStart(offset int64) {
	if offset <= l.start.Load() {
		return
	}
	l.start.Store(offset)
	if l.index != nil && l.index.start < offset {
		l.setIndex(nil)
	}
	for len(l.sealed) > 0 && l.sealed[0].end() <= offset {
		l.charge(-cap(l.sealed[0].data))
		l.sealed[0] = historyChunk{}
		l.sealed = l.sealed[1:]
	}
	if len(l.sealed) == 0 {
		l.sealed = nil
		delete(l.eng.histories.logs, l)
	}
}

// setIndex replaces the shared index by x, which may be nil. The caller must hold the budget's mutex.
func (l *historyLog) setIndex(x *historyIndex) {
	if l.index != nil {
		l.eng.histories.bytes.Add(-l.index.charged)
	}
	l.index = x
}

// discardBefore frees the entries before offset. The caller must hold the stripe.
func (l *historyLog) discardBefore(offset int64) {
	if offset <= l.start.Load() {
		return
	}
	b := &l.eng.histories
	b.mu.Lock()
	defer b.mu.Unlock()

	// An index cannot forget entries. It stays until half of it is obsolete, which amortizes building the next one.
	if x := l.index; x != nil && offset-x.start < l.end()-offset {
		offset = min(offset, x.start)
	}
	l.moveStart(offset)
	if offset == l.end() {
		l.charge(-cap(l.tail))
		l.tailOffset = offset
		l.tail = nil
	}
}

// discardAll frees all entries, and makes all offsets so far unreadable. The caller must hold the stripe.
func (l *historyLog) discardAll() {
	// The end moves too, or a reader at the end would not notice.
	l.charge(-cap(l.tail))
	l.tailOffset = l.end() + 1
	l.tail = nil
	l.discardBefore(l.tailOffset)
}

// reset empties the log of a history that has had no reader. Its tail is kept for reuse, but no longer charged.
func (l *historyLog) reset() {
	tail := l.tail[:0]
	if l.tailOffset == 0 && l.start.Load() == 0 {
		l.charge(-cap(tail))
	} else {
		l.discardAll()
		l.tailOffset = 0
		l.start.Store(0)
	}
	l.tail = tail
}

// last returns the tail as it is now. Its end is that of the log. The caller must hold the stripe.
func (l *historyLog) last() historyChunk { return historyChunk{data: l.tail, offset: l.tailOffset} }

// eachEntry calls f with the entries from offset to the end of last, an earlier result of that method, until f returns
// false. It returns the offset after the last of them. It does not need the stripe, which a busy writer rarely
// releases.
func (l *historyLog) eachEntry(offset int64, last historyChunk, f func(*historyEntry) bool) (next int64, _ error) {
	var x historyEntry
	for offset < last.end() {
		chunk := last
		if offset < last.offset {
			chunk = l.sealedAt(offset)
		}
		if chunk.data == nil {
			return offset, ErrHistoryExceeded
		}

		for offset < chunk.end() {
			x.decode(chunk.data[offset-chunk.offset:])
			x.offset = offset
			offset += int64(len(x.raw))
			if !f(&x) {
				return offset, nil
			}
		}
	}
	return offset, nil
}

// sealedAt returns the sealed chunk that has the entry at offset, or the zero chunk if that has been discarded.
func (l *historyLog) sealedAt(offset int64) historyChunk {
	b := &l.eng.histories
	b.mu.Lock()
	defer b.mu.Unlock()
	if offset < l.start.Load() {
		return historyChunk{}
	}
	return l.sealed[sort.Search(len(l.sealed), func(i int) bool { return l.sealed[i].end() > offset })]
}
