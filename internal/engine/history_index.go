package engine

import (
	"bytes"
	"math"
	"sync"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/zset"
)

// A historyIndex finds the changes of an element in a part of a log. Readers build it when they need it, and all
// versions of a key share it, so that each change is indexed once.
type historyIndex struct {
	start   int64 // the offset of its first entry
	charged int64 // the bytes that count toward the budget, whose mutex guards this field

	mu      sync.RWMutex
	end     int64 // the offset after its last entry
	changes []indexedChange
	newest  map[uint32]uint32   // the last change of each element, by the hash of its name; see find
	removed zset.ZSet           // the members that an indexed change has removed
	gaps    map[gapStart][]byte // see Version.Members
}

// An indexedChange refers to an entry of the log. It is compact, because a large transaction has millions of them.
type indexedChange struct {
	entry    *byte
	offset   int64
	size     uint32 // of the entry
	previous uint32 // the index of the element's previous change, or that of this one
}

func (c *indexedChange) decode() (x historyEntry) {
	x.decode(unsafe.Slice(c.entry, c.size))
	return x
}

// bytes estimates the memory of x. The caller must hold x.mu.
func (x *historyIndex) bytes() int64 {
	const slotSize = 16 // in x.newest, with its share of the empty ones
	return int64(cap(x.changes))*int64(unsafe.Sizeof(indexedChange{})) + int64(len(x.newest))*slotSize + x.removed.Bytes()
}

// maxPrivateIndex is the number of bytes of a log up to which a read builds an index of its own. Short readers then
// neither contend for the shared one, nor have to extend it by the changes that only older readers need.
const maxPrivateIndex = 2 << 10

// indexBatch is the number of changes that a reader indexes before it charges them, and lets other readers proceed.
const indexBatch = 256

// indexUpTo returns an index of the changes from v to at least the end of last. It returns nil if there are none. The
// key holds a value of the given kind.
func (v *Version) indexUpTo(last historyChunk, kind Kind) (*historyIndex, error) {
	l := &v.history.historyLog
	end := last.end()
	if end == v.offset {
		return nil, nil
	}
	if end-v.offset <= maxPrivateIndex {
		x := newHistoryIndex(v.offset)
		return x, v.explain(x.extend(l, last, kind, math.MaxInt))
	}

	x := l.sharedIndex(v.offset)
	x.mu.RLock()
	complete := x.end >= end
	x.mu.RUnlock()
	for !complete {
		x.mu.Lock()
		err := x.extend(l, last, kind, indexBatch)
		complete = x.end >= end
		size := x.bytes()
		x.mu.Unlock()

		// The start of the log may have passed that of the index, but not the offset of v.
		if isShared := l.chargeIndex(x, size); !isShared && v.offset >= l.start.Load() {
			return v.indexUpTo(last, kind)
		}
		if err != nil {
			return nil, v.explain(err)
		}
	}
	return x, nil
}

func newHistoryIndex(start int64) *historyIndex {
	return &historyIndex{start: start, end: start, newest: map[uint32]uint32{}}
}

// sharedIndex returns the shared index, which it replaces if that starts after offset.
func (l *historyLog) sharedIndex(offset int64) *historyIndex {
	b := &l.eng.histories
	b.mu.Lock()
	defer b.mu.Unlock()
	switch start := l.start.Load(); {
	case offset < start: // the reader is about to fail
		return newHistoryIndex(offset)
	case l.index == nil:
		l.setIndex(newHistoryIndex(offset))
	case l.index.start > offset: // the new one suits all readers, so that it is not replaced for each in turn
		l.setIndex(newHistoryIndex(start))
	}
	return l.index
}

// chargeIndex charges x, which has grown to size bytes, to the budget. It reports whether x is still the shared index.
func (l *historyLog) chargeIndex(x *historyIndex, size int64) bool {
	b := &l.eng.histories
	b.mu.Lock()
	defer b.mu.Unlock()
	if l.index == x && size > x.charged {
		b.bytes.Add(size - x.charged)
		x.charged = size
		l.eng.enforceHistoryBudget()
	}
	return l.index == x
}

// extend indexes up to limit further changes of l, but none after last.
func (x *historyIndex) extend(l *historyLog, last historyChunk, kind Kind, limit int) (err error) {
	x.end, err = l.eachEntry(x.end, last, func(entry *historyEntry) bool {
		if entry.kind != changeEntry {
			return true
		}
		i := uint32(len(x.changes))
		slot, previous, found := x.find(entry.Name)
		if !found {
			previous = i
		}
		x.newest[slot] = i
		x.changes = append(x.changes, indexedChange{&entry.raw[0], entry.offset, uint32(len(entry.raw)), previous})

		if kind == ZSet && entry.New == nil {
			wasLarge := x.removed.Large()
			x.removed.Put(entry.Name, 0, zset.DefaultLimits())
			if !wasLarge {
				x.removed.UseLex()
			}
		}
		limit--
		return limit > 0
	})
	return err
}

// find returns the key of an element in x.newest and, if found is set, its value. Names with the same hash have
// consecutive keys.
func (x *historyIndex) find(name []byte) (slot, newest uint32, found bool) {
	for slot = uint32(dict.Hash(name)); ; slot++ {
		newest, found = x.newest[slot]
		if !found || bytes.Equal(x.changes[newest].decode().Name, name) {
			return slot, newest, found
		}
	}
}

// valueAt returns the value that an element had at offset, if it has changed since. The caller must hold x.mu.
func (x *historyIndex) valueAt(name []byte, offset int64) (value []byte, changed bool) {
	_, i, found := x.find(name)
	if !found || x.changes[i].offset < offset {
		return nil, false
	}
	for {
		previous := x.changes[i].previous
		if previous == i || x.changes[previous].offset < offset {
			return x.changes[i].decode().Old, true
		}
		i = previous
	}
}

// appendRemoved appends copies of the members in r that existed at offset and have been removed since, even if only
// for a while. The caller must hold x.mu.
func (x *historyIndex) appendRemoved(dst [][]byte, r LexRange, offset int64) [][]byte {
	var batch [][]byte
	for want := len(dst) + r.Limit; ; r.skipThrough(batch[len(batch)-1]) {
		batch = x.removed.AppendLex(batch[:0], r.Low, r.High, maxReadMembers/16, !r.Reverse)
		if len(batch) == 0 {
			return dst
		}
		for _, member := range batch {
			if old, _ := x.valueAt(member, offset); old != nil {
				dst = append(dst, bytes.Clone(member))
			}
			if len(dst) == want {
				return dst
			}
		}
	}
}
