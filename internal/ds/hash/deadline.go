package hash

import (
	"math"
	"unsafe"

	"github.com/residedb/reside/internal/ds/zset"
)

// deadlines holds the expiration times of fields. It is nil for a hash without field TTLs. A sorted set finds them by
// field and by time, and also counts the expired fields in O(log n).
type deadlines struct {
	times zset.ZSet // the scores come from scoreOf
	visit *Visit    // the open visit to notify of changes, or nil
}

// timeLimits keeps the linear search of a small set as short as a lookup in a hash table.
var timeLimits = zset.Limits{Packed: 16, MaxSize: 64}

// scoreOrigin is the time whose score is 0.
const scoreOrigin = 1 << 62

// scoreOf returns the score for a time. A conversion would round large times, and RDB files may have any. So the bits of
// the score are the distance from scoreOrigin, which preserves the order and is never a NaN.
func scoreOf(at int64) float64 {
	if at < scoreOrigin {
		return -math.Float64frombits(uint64(scoreOrigin - max(at, 0)))
	}
	return math.Float64frombits(uint64(at - scoreOrigin))
}

// timeOf is the inverse of scoreOf.
func timeOf(score float64) int64 {
	if math.Signbit(score) {
		return scoreOrigin - int64(math.Float64bits(-score))
	}
	return scoreOrigin + int64(math.Float64bits(score))
}

// get returns the expiration time of field, or 0 if it has none.
func (d *deadlines) get(field []byte) int64 {
	score, ok := d.times.Score(field)
	if !ok {
		return 0
	}
	return timeOf(score)
}

func (d *deadlines) set(field []byte, at int64) {
	if d == nil {
		return
	}
	if d.visit != nil {
		if old := d.get(field); old != at {
			d.visit.saveDeadline(field, old)
		}
	}
	if at != 0 {
		d.times.Put(field, scoreOf(at), timeLimits)
	} else {
		d.times.Remove(field)
	}
}

func (d *deadlines) bytes() int64 {
	if d == nil {
		return 0
	}
	return int64(unsafe.Sizeof(d.visit)) + d.times.Bytes()
}

func (d *deadlines) clone() *deadlines {
	if d == nil {
		return nil
	}
	return &deadlines{times: *d.times.Clone()}
}

// Deadline returns the expiration time of field in Unix milliseconds, or 0 if it has none.
func (h *Hash) Deadline(field []byte) int64 {
	if h.expiries == nil {
		return 0
	}
	return h.expiries.get(field)
}

// SetDeadline sets the expiration time of field, which must exist, in Unix milliseconds. A time of 0 removes the
// TTL.
func (h *Hash) SetDeadline(field []byte, at int64) {
	if h.expiries == nil {
		if at == 0 {
			return
		}
		h.expiries = new(deadlines)
	}
	h.expiries.set(field, at)
}

// NextDeadline returns the earliest expiration time of any field, or 0 if no field has a TTL.
func (h *Hash) NextDeadline() int64 {
	if !h.HasDeadlines() {
		return 0
	}
	return timeOf(h.expiries.times.ByRank(0).Score)
}

// HasDeadlines reports whether any field has a TTL.
func (h *Hash) HasDeadlines() bool { return h.expiries != nil && h.expiries.times.Len() > 0 }

// CountExpired returns the number of fields whose expiration time is before now. O(log n).
func (h *Hash) CountExpired(now int64) int {
	if h.expiries == nil {
		return 0
	}
	return h.expiries.times.CountBelow(scoreOf(now), false)
}

// Expired calls fn with each field whose expiration time is before now, earliest first, until fn returns false. The field
// is valid until the hash is modified, which fn must not do.
func (h *Hash) Expired(now int64, fn func(field []byte) bool) {
	if h.expiries == nil {
		return
	}
	limit := scoreOf(now)
	h.expiries.times.Each(0, true, func(e zset.Entry) bool { return e.Score < limit && fn(e.Member) })
}
