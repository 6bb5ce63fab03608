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
		if s.eng.InTx(guardContext(ctx)) { // the caller may be that transaction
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
