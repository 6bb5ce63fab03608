package engine

import (
	"bytes"
	"context"

	"github.com/residedb/reside/internal/ds/zset"
)

// This file counts the elements of a Version. There are two ways: to count the current elements by rank and subtract
// the changes in the log, or to read the members of the range. A count takes the one that is less work.

// NumFields returns the number of fields of the hash. O(changes since v).
func (v *Version) NumFields(ctx context.Context) (int64, error) {
	var current int
	last, err := v.readCurrent(ctx, Hash, true, func(coll Collection) {
		if coll != nil {
			current = coll.Len()
		}
	})
	if err != nil {
		return 0, err
	}
	return v.undoCount(current, last, func([]byte) bool { return true })
}

// Count returns the number of members of the sorted set in [low, high). O(log n + min(m, changes since v)), where m is
// the number of members that the range has had since v.
func (v *Version) Count(ctx context.Context, low, high []byte) (int64, error) {
	var current int
	last, err := v.readCurrent(ctx, ZSet, true, func(coll Collection) {
		if coll != nil {
			current = countLex(coll.(*zset.ZSet), low, high)
		}
	})
	if err != nil {
		return 0, err
	}

	if limit := v.readLimit(last); current < limit {
		x, err := v.indexUpTo(last, ZSet)
		if err != nil {
			return 0, err
		}
		x.mu.RLock()
		removed := countLex(&x.removed, low, high)
		x.mu.RUnlock()
		if current+removed < limit {
			return v.countByReading(ctx, LexRange{Low: low, High: high, Limit: maxReadMembers})
		}
	}
	return v.undoCount(current, last, func(member []byte) bool {
		return bytes.Compare(low, member) <= 0 && bytes.Compare(member, high) < 0
	})
}

func countLex(z *zset.ZSet, low, high []byte) int {
	return max(z.CountBefore(0, high, false)-z.CountBefore(0, low, false), 0)
}

// readLimit returns the number of members below which reading them is faster than reading the log from v to the end of
// last. It is not positive for a short log.
func (v *Version) readLimit(last historyChunk) int {
	const logBytesPerMember = 256 // take about as long to read as one member
	return int((last.end() - v.offset - maxPrivateIndex) / logBytesPerMember)
}

// countByReading returns the number of members between the bounds of r, which it reads in batches of r.Limit.
func (v *Version) countByReading(ctx context.Context, r LexRange) (int64, error) {
	var n int64
	var batch [][]byte
	var buf []byte
	for {
		var err error
		batch, err = v.Members(ctx, batch[:0], r, &buf)
		if err != nil {
			return 0, err
		}
		n += int64(len(batch))
		if len(batch) < r.Limit {
			return n, nil
		}
		r.skipThrough(batch[len(batch)-1])
		buf = buf[:0]
	}
}

// undoCount returns the number of selected elements in v, given their current number at the end of last. No rollback
// may have been in progress then, because the log does not say how far that has come.
func (v *Version) undoCount(current int, last historyChunk, selected func(name []byte) bool) (int64, error) {
	n := int64(current)
	var added int64 // by the transaction of the current entry
	_, err := v.history.eachEntry(v.offset, last, func(x *historyEntry) bool {
		switch {
		case x.kind == commitMarker:
			n -= added
			added = 0
		case x.kind == abortMarker:
			added = 0
		case x.Old == nil && selected(x.Name):
			added++
		case x.New == nil && selected(x.Name):
			added--
		}
		return true
	})
	return n - added, v.explain(err)
}

// EstimateLast returns a copy of a member near the last one that r selects, or nil. It need not be a member of v. If
// r.Limit is small, Count takes O(log n + r.Limit) for the range up to that member.
func (v *Version) EstimateLast(ctx context.Context, r LexRange) (member []byte, _ error) {
	last, err := v.readCurrent(ctx, ZSet, false, func(coll Collection) {
		if coll != nil {
			member = bytes.Clone(coll.(*zset.ZSet).NthLex(r.Low, r.High, r.Limit, !r.Reverse))
		}
	})
	if err != nil {
		return nil, err
	}
	if member == nil || r.Limit >= v.readLimit(last)/2 {
		return member, nil
	}

	// A long run of removed members before the current ones would have to be counted too, so stop within it.
	x, err := v.indexUpTo(last, ZSet)
	if err != nil {
		return nil, err
	}
	*r.far() = member
	x.mu.RLock()
	defer x.mu.RUnlock()
	if countLex(&x.removed, r.Low, r.High) < r.Limit {
		return member, nil
	}
	return bytes.Clone(x.removed.NthLex(r.Low, r.High, r.Limit, !r.Reverse)), nil
}
