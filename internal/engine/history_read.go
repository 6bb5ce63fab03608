package engine

import (
	"bytes"
	"context"
	"slices"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/ds/zset"
)

// This file reads a Version. Each read copies some of the current data under the stripe's lock, and then corrects the
// copy by the log. The log may have grown meanwhile: the old value of a later change equals the copy.

// Limits for the data that one acquisition of the lock copies. It copies at least one element.
const (
	maxReadMembers = 1024
	maxReadBytes   = 256 << 10
)

// readCurrent calls f with the key's current value, which is nil if the key is missing, while the stripe is locked. It
// returns the last chunk of the log at that moment. If exact is set, the value has all changes of the open transaction.
func (v *Version) readCurrent(
	ctx context.Context, kind Kind, exact bool, f func(Collection),
) (last historyChunk, _ error) {
	h := v.history
	s := h.stripe
	s.lock()
	mustWait := h.isOpaque() || (exact && h.reverting)
	if mustWait && v.check() == nil {
		if s.eng.InTx(ctx) { // the caller may be that transaction
			s.unlock()
			return last, ErrInTx
		}
		if err := s.eng.await(ctx, []*stripe{s}, []scope{s.eng.keyScope(h.key.Hash, true)}, false); err != nil {
			return last, err
		}
	}
	defer s.unlock()
	if err := v.check(); err != nil {
		return last, err
	}

	switch ent := s.lookup(h.key); {
	case ent == nil:
		f(nil)
	case ent.Kind() != kind:
		return last, ErrWrongType
	default:
		f(ent.Collection())
	}
	return h.last(), nil
}

// Fields appends to values those of the first fields of the hash, with nil for a missing one. It reads at least one
// field. It appends the bytes that it has to copy to *buf. The caller must not modify the results.
func (v *Version) Fields(ctx context.Context, values, fields [][]byte, buf *[]byte) ([][]byte, error) {
	first := len(values)
	last, err := v.readCurrent(ctx, Hash, false, func(coll Collection) {
		current, _ := coll.(*hash.Hash)
		if current == nil {
			current = new(hash.Hash)
		}
		limit := len(*buf) + maxReadBytes
		for i, field := range fields {
			if i%hash.MaxPrefetch == 0 {
				current.Prefetch(fields[i:])
			}
			value, found := current.Get(field)
			if found {
				*buf = append(*buf, value...)
				value = orPresent(slices.Clip((*buf)[len(*buf)-len(value):]))
			}
			values = append(values, value)
			if len(*buf) >= limit {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}

	x, err := v.indexUpTo(last, Hash)
	if x == nil || err != nil {
		return values, err
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	for i := range values[first:] {
		if old, changed := x.valueAt(fields[i], v.offset); changed {
			values[first+i] = old
		}
	}
	return values, nil
}

// NumFields returns the number of fields of the hash. O(changes since v).
func (v *Version) NumFields(ctx context.Context) (int64, error) {
	current := func(coll Collection) int { return coll.Len() }
	return v.count(ctx, Hash, current, func([]byte) bool { return true })
}

// Count returns the number of members of the sorted set in [low, high). O(log n + changes since v).
func (v *Version) Count(ctx context.Context, low, high []byte) (int64, error) {
	current := func(coll Collection) int {
		z := coll.(*zset.ZSet)
		return max(z.CountBefore(0, high, false)-z.CountBefore(0, low, false), 0)
	}
	return v.count(ctx, ZSet, current, func(member []byte) bool {
		return bytes.Compare(low, member) <= 0 && bytes.Compare(member, high) < 0
	})
}

// count returns the number of selected elements, given a function that counts them in the current value. It has to wait
// for a rollback in progress, because the log does not say how far that has come.
func (v *Version) count(
	ctx context.Context, kind Kind, current func(Collection) int, selected func(name []byte) bool,
) (int64, error) {
	var n int64
	last, err := v.readCurrent(ctx, kind, true, func(coll Collection) {
		if coll != nil {
			n = int64(current(coll))
		}
	})
	if err != nil {
		return 0, err
	}

	var added int64 // by the transaction of the current entry
	_, err = v.history.eachEntry(v.offset, last, func(x *historyEntry) bool {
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

// A LexRange selects the first or, if Reverse is set, the last members of a sorted set in [Low, High).
type LexRange struct {
	Low, High []byte
	Reverse   bool
	Limit     int // must be positive
}

// near returns the bound of r at which a read starts, and far the other one.
func (r *LexRange) near() *[]byte {
	if r.Reverse {
		return &r.High
	}
	return &r.Low
}

func (r *LexRange) far() *[]byte {
	if r.Reverse {
		return &r.Low
	}
	return &r.High
}

// boundAfter returns the bound between member and those that follow it in the direction of r.
func (r *LexRange) boundAfter(member []byte) []byte {
	if r.Reverse {
		return member
	}
	return append(slices.Clip(member), 0)
}

// skipThrough removes member from r, and all that precede it.
func (r *LexRange) skipThrough(member []byte) { *r.near() = r.boundAfter(member) }

// Members appends the members of the sorted set that r selects, in its order. It appends the bytes that it has to copy
// to *buf.
//
// It has to skip the members that have been added since v. A long run of them would slow down each query for the newest
// records during a bulk load, so the index remembers where such gaps end.
func (v *Version) Members(ctx context.Context, dst [][]byte, r LexRange, buf *[]byte) ([][]byte, error) {
	gap := *r.near() // no member lies between this bound and the near one of r
	for size := r.Limit; ; size *= 4 {
		size = min(size, maxReadMembers)
		first := len(dst)
		used := len(*buf)
		covered := r
		atEnd := true
		last, err := v.readCurrent(ctx, ZSet, false, func(coll Collection) {
			if coll != nil {
				dst, atEnd = copyMembers(dst, coll.(*zset.ZSet), r, size, buf)
			}
		})
		if err != nil {
			return nil, err
		}
		if !atEnd {
			*covered.far() = bytes.Clone(r.boundAfter(dst[len(dst)-1]))
		}

		x, err := v.indexUpTo(last, ZSet)
		if err != nil {
			return nil, err
		}
		if x != nil {
			dst = x.undoMembers(dst, first, covered, v.offset)
		}
		found := len(dst) - first
		if atEnd || found >= r.Limit {
			return dst[:first+min(found, r.Limit)], nil
		}

		r.Limit -= found
		*r.near() = *covered.far()
		if found > 0 {
			gap = r.boundAfter(dst[len(dst)-1])
			continue
		}
		*buf = (*buf)[:used]
		if x != nil {
			*r.near() = x.skipGap(gapStart{v.offset, string(gap), r.Reverse}, *r.near(), size == maxReadMembers)
		}
	}
}

// CurrentLast returns a copy of the last member that r selects in the current sorted set, or nil. It estimates where r
// ends in v. O(log n).
func (v *Version) CurrentLast(ctx context.Context, r LexRange) (member []byte, err error) {
	_, err = v.readCurrent(ctx, ZSet, false, func(coll Collection) {
		if coll != nil {
			member = bytes.Clone(coll.(*zset.ZSet).NthLex(r.Low, r.High, r.Limit, !r.Reverse))
		}
	})
	return member, err
}

// copyMembers appends copies of up to n members of z in r, and reports whether they are all that r has.
func copyMembers(dst [][]byte, z *zset.ZSet, r LexRange, n int, buf *[]byte) (_ [][]byte, atEnd bool) {
	first := len(dst)
	limit := len(*buf) + maxReadBytes
	dst = z.AppendLex(dst, r.Low, r.High, n, !r.Reverse)
	for i := first; i < len(dst); i++ {
		*buf = append(*buf, dst[i]...)
		dst[i] = slices.Clip((*buf)[len(*buf)-len(dst[i]):])
		if len(*buf) >= limit {
			return dst[:i+1], false
		}
	}
	return dst, len(dst)-first < n
}

// undoMembers replaces list[first:], which are all current members in r, by at least r.Limit of those at offset, or
// all.
func (x *historyIndex) undoMembers(list [][]byte, first int, r LexRange, offset int64) [][]byte {
	x.mu.RLock()
	defer x.mu.RUnlock()
	unchanged := slices.DeleteFunc(list[first:], func(member []byte) bool {
		_, changed := x.valueAt(member, offset)
		return changed
	})
	list = list[:first+len(unchanged)]

	list = x.appendRemoved(list, r, offset)
	if len(list) > first+len(unchanged) {
		slices.SortFunc(list[first:], bytes.Compare)
		if r.Reverse {
			slices.Reverse(list[first:])
		}
	}
	return list
}

// A gapStart identifies the start of a range in which the version at offset has no member.
type gapStart struct {
	offset  int64
	bound   string
	reverse bool
}

// maxGaps is the number of gaps that an index remembers.
const maxGaps = 64

// skipGap returns the farthest known end of the gap at start, which reaches at least to end. It remembers a long gap.
func (x *historyIndex) skipGap(start gapStart, end []byte, isLong bool) []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	known, ok := x.gaps[start]
	if ok && (bytes.Compare(known, end) < 0) == start.reverse {
		return known
	}
	if isLong {
		if x.gaps == nil || (!ok && len(x.gaps) == maxGaps) {
			x.gaps = map[gapStart][]byte{}
		}
		x.gaps[start] = end
	}
	return end
}
