package zset

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
)

// A scan of the lexicographic encoding returns the members in order, and each step continues from a string. A cursor
// is too small for that string, so it is the ID of a position that the tree remembers.
//
// A tree remembers a limited number of positions. It forgets first those from which a scan has already continued, so
// a slow scan loses its position only if about a thousand others are abandoned or in progress. A scan whose cursor is
// unknown starts again, as does one that began in another encoding. It then repeats members, as Redis allows, but
// misses none.

const (
	// The cursors of this encoding are in [firstLexCursor, 2*firstLexCursor). They differ from those of a dict, and
	// clients that parse them as floating-point numbers do not round them.
	firstLexCursor = 1 << 48

	scanBatch      = 10       // the fewest members per step; the default COUNT of ZSCAN
	maxScanBatch   = 1024     // the most
	maxCursorBytes = 96 << 10 // per tree
	positionBytes  = 48       // the size of a position apart from its string
)

// lastCursor numbers the cursors of all trees, so that no tree mistakes another's cursor for its own after a key has
// been replaced.
var lastCursor atomic.Uint64

func isLexCursor(cursor uint64) bool { return cursor/firstLexCursor == 1 }

// cursors holds the positions of a tree's scans. It has its own lock, because concurrent readers change it.
type cursors struct {
	mu        sync.Mutex
	positions []position // oldest first
	bytes     int
}

// A position is the place at which a scan continues.
type position struct {
	cursor uint64
	from   []byte // the members less than it have been returned
	used   bool   // a step has started here; the position is still needed if the client retries that step
}

// start returns the string from which the scan with the given cursor continues, or nil if the cursor is unknown.
func (c *cursors) start(cursor uint64) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := len(c.positions) - 1; i >= 0; i-- {
		if p := &c.positions[i]; p.cursor == cursor {
			p.used = true
			return p.from
		}
	}
	return nil
}

// add returns a cursor for a scan that continues at from.
func (c *cursors) add(from []byte) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes += positionBytes + len(from)
	for c.bytes > maxCursorBytes && len(c.positions) > 0 {
		victim := max(slices.IndexFunc(c.positions, func(p position) bool { return p.used }), 0)
		c.bytes -= positionBytes + len(c.positions[victim].from)
		c.positions = slices.Delete(c.positions, victim, victim+1)
	}

	cursor := firstLexCursor + lastCursor.Add(1)%firstLexCursor
	c.positions = append(c.positions, position{cursor: cursor, from: bytes.Clone(from)})
	return cursor
}

// scan implements [ZSet.Scan].
func (t *lexTree) scan(cursor uint64, n int, fn func(Entry)) uint64 {
	n = min(max(n, scanBatch), maxScanBatch)
	rank := t.rank(searchKey{member: t.cursors.start(cursor)}, false)
	entries := t.append(make([]Entry, 0, n+1), rank, n+1, true)
	for _, e := range entries[:min(len(entries), n)] {
		fn(e)
	}
	if len(entries) <= n {
		return 0
	}
	return t.cursors.add(separatorOf(entries[n-1].Member, entries[n].Member))
}
