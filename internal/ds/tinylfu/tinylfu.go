// Package tinylfu tracks the access frequency of keys for LFU eviction.
//
// It adopts the central idea of W-TinyLFU (Einziger, Friedman, Manes: TinyLFU, 2017): the frequency of a key must
// outlive its eviction. A key that returns starts with the count that it had when it was evicted. Without this
// history, a cache retains its current keys and adapts poorly to new ones. Among the sampled keys, the least
// frequently used one is evicted, with ties broken by LRU. All counts are halved periodically (aging), so that
// formerly hot keys fade.
//
// Keys are divided into shards. The owner locks each shard, and each has a logical clock that advances with
// insertions: one turnover is as many insertions as the shard has keys. (If accesses drove the clock, a shard with
// one very hot key would age its other keys faster.) The owner stores a 32-bit access field with each key, which
// holds the tick of the last access and the count:
//
//	access | tick  24 | count 8 |
//
// Instead of TinyLFU's count-min sketch, the history of evicted keys is a ghost set: a set-associative table of
// 32-bit ghost entries in buckets of four. It has twice as many entries as there are keys, which is 8 bytes per key,
// and is allocated on the first eviction. A hit therefore causes no more CPU cache misses than under any other policy,
// and an insertion or an eviction causes one more.
//
//	ghost  | fingerprint 12 | tick 12 | count 8 |
package tinylfu

import (
	"unsafe"

	"github.com/residedb/reside/internal/base/prefetch"
)

const (
	turnover    = 32 // ticks per turnover
	halvingTick = 10 // counts are halved every 1<<halvingTick ticks, or 32 turnovers
	tickMask    = 1<<24 - 1
	ghostTicks  = 3 // low bits of the tick that a ghost entry omits
	ghostMask   = 1<<12 - 1
	ghostEra    = halvingTick - ghostTicks
)

// Frequency holds the logical clock and the ghost set of one shard of keys. The zero value is ready to use. The
// owner must synchronize access.
type Frequency struct {
	time   uint64 // in ticks, as a fixed-point number with 32 fractional bits
	ghosts []bucket
	_      [64 - 8 - unsafe.Sizeof([]bucket{})]byte // avoids false sharing between shards
}

// A bucket holds the ghost entries that compete with each other. Larger buckets give no better hit ratio, and take
// longer to search.
type bucket [4]uint32

// tick returns the current logical time, truncated to the 24 bits that a key's access field (its eviction metadata)
// has for it.
func (u *Frequency) tick() uint32 { return uint32(u.time>>32) & tickMask }

// Moment is a reading of a shard's logical clock. It lets callers record accesses without holding the shard's lock.
type Moment uint32

// Now returns the current time of the logical clock, which advances as keys are inserted.
func (u *Frequency) Now() Moment { return Moment(u.tick()) }

// Touch records one access at time m. It takes a key's access field, which packs the last access time and the
// access count, and returns the updated field, with the count capped at limit. If the field's time is slightly
// later than m, then m is out of date, and Touch returns the field unchanged.
func (m Moment) Touch(access, limit uint32) uint32 {
	if ahead := (access>>8 - uint32(m)) & tickMask; ahead != 0 && ahead < turnover {
		return access
	}
	count := halved(access&255, uint32(m)>>halvingTick-access>>8>>halvingTick, tickMask>>halvingTick)
	return uint32(m)<<8 | min(count+1, limit)
}

// Ticks returns the amount by which the logical clock advances over a number of insertions. added is the number of
// insertions, and keys is the number of keys that the clock's owner holds.
func Ticks(added, keys int) uint32 { return uint32(int64(added) * turnover / int64(max(keys, 1))) }

// Added advances the logical clock for one insertion. keys is the number of keys that u's owner holds.
func (u *Frequency) Added(keys int) { u.time += turnover << 32 / uint64(max(keys, 1)) }

// Stamp returns an access field (a key's eviction metadata) that packs the current logical time and the given
// access count.
func (u *Frequency) Stamp(count uint32) uint32 { return u.tick()<<8 | min(count, 255) }

// Age returns the logical time since a key's last access, given its access field. A field that was written under
// another Frequency's clock may lie in the future; its age is 0.
func (u *Frequency) Age(access uint32) uint32 {
	age := (u.tick() - access>>8) & tickMask
	if age > tickMask/2 {
		return 0
	}
	return age
}

// foreign reports whether a key's access field (its eviction metadata) appears to have been written by an eviction
// policy other than TinyLFU. That is the case if the field's time is too far ahead of u's logical clock to have
// come from any TinyLFU clock.
func (u *Frequency) foreign(access uint32) bool {
	ahead := (access>>8 - u.tick()) & tickMask
	return ahead > 1<<halvingTick && ahead <= tickMask/2
}

// Count returns the access count in a key's access field. Counts are halved periodically, so Count first applies
// the halvings since the field was written.
func (u *Frequency) Count(access uint32) uint32 {
	if (u.tick()^access>>8)>>halvingTick == 0 { // no halving since the access
		return access & 255
	}
	return u.agedCount(access)
}

func (u *Frequency) agedCount(access uint32) uint32 {
	if u.foreign(access) {
		return 1
	}
	if u.Age(access) == 0 {
		return access & 255
	}
	return halved(access&255, u.tick()>>halvingTick-access>>8>>halvingTick, tickMask>>halvingTick)
}

func halved(count, times, mask uint32) uint32 { return count >> min(times&mask, 8) }

// Score returns the eviction priority of a key with the given access field. Keys with higher scores are evicted
// first. A lower access count gives a higher score; for equal counts, the older key scores higher.
func (u *Frequency) Score(access uint32) int64 {
	now := u.tick()
	then := access >> 8
	if then <= now && now^then < 1<<halvingTick { // no halving since the access
		return int64(now-then) - int64(access&255)<<24
	}
	return int64(u.Age(access)) - int64(u.Count(access))<<24
}

// bucket returns the bucket for a key hash in the ghost set, which remembers recently evicted keys. mark is the
// key's fingerprint, shifted to its bit position in a ghost entry. Only the low 32 bits of hash are used.
func (u *Frequency) bucket(hash uint64) (b *bucket, mark uint32) {
	at := uint64(uint32(hash)) * uint64(len(u.ghosts)) >> 32
	return &u.ghosts[at], uint32(hash) & ghostMask << 20
}

// Prefetch prefetches the memory that AddGhost and TakeGhost read for hash.
func (u *Frequency) Prefetch(hash uint64) {
	if len(u.ghosts) > 0 {
		b, _ := u.bucket(hash)
		prefetch.Value(b)
	}
}

// ghostTick returns the current logical time, reduced to the 12 bits stored in a ghost entry (the record of an
// evicted key).
func (u *Frequency) ghostTick() uint32 { return u.tick() >> ghostTicks & ghostMask }

// ghostCount returns the access count in g, the record of an evicted key, after applying the periodic halvings
// from when g was written until the ghostTick now.
func ghostCount(g, now uint32) uint32 {
	return halved(g&255, now>>ghostEra-g>>8&ghostMask>>ghostEra, ghostMask>>ghostEra)
}

// TakeGhost looks up hash in the ghost set, which remembers recently evicted keys, and removes it. It returns the
// access count that the key had when it was evicted, after aging, or 0 if the key is not in the set.
func (u *Frequency) TakeGhost(hash uint64) uint32 {
	if len(u.ghosts) == 0 {
		return 0
	}
	b, mark := u.bucket(hash)
	for i, g := range b {
		if g^mark < 1<<20 && g != 0 {
			b[i] = 0
			return ghostCount(g, u.ghostTick())
		}
	}
	return 0
}

// AddGhost records the access count of an evicted key in the ghost set, so that the count can be restored if the
// key returns. It replaces the least frequently used entry of the key's bucket, the oldest among equals, unless
// that entry has a higher count. keys is the number of keys that u's owner holds.
func (u *Frequency) AddGhost(hash uint64, access uint32, keys int) {
	count := u.Count(access)
	if count == 0 {
		return
	}
	u.resizeGhosts(keys)
	b, mark := u.bucket(hash)
	now := u.ghostTick()
	least := min( // a priority, followed by two bits for its index
		ghostPriority(b[0], now)<<2, ghostPriority(b[1], now)<<2|1,
		ghostPriority(b[2], now)<<2|2, ghostPriority(b[3], now)<<2|3)
	if least>>14 <= count {
		b[least&3] = mark | now<<8 | count
	}
}

// ghostPriority ranks g, the record of an evicted key, by access count and then by recency, at the ghostTick now. The
// record with the lowest priority is replaced first.
func ghostPriority(g, now uint32) uint32 {
	return ghostCount(g, now)<<12 | (g>>8-now-1)&ghostMask
}

// resizeGhosts reallocates the ghost set (the records of evicted keys) if its size is far from what the given
// number of live keys needs. That discards its contents.
func (u *Frequency) resizeGhosts(keys int) {
	want := keys*2/len(bucket{}) + 1
	if have := len(u.ghosts); have < want/2 || have > 4*want || have == 0 {
		u.ghosts = make([]bucket, want)
	}
}
