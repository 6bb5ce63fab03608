package engine

import (
	"context"
	"math/bits"
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/ds/dict"
	"github.com/residedb/reside/internal/ds/slab"
)

// A glance reads a short string without the lock of its stripe:
//
//	reader   version? ▸ words ▸ block ▸ copy of the value ▸ the same version? ▸ it was true
//	writer   lock ▸ version odd ▸ changes ▸ new view, if one is needed ▸ version even ▸ unlock
//
// A version is odd from the first change of a transaction until its stripe is given back, so
// nobody sees half of one. A reader who finds it odd, or changed, or anything that is not
// simple (a collection, a long string, two keys with the same tag), takes the lock. He does not try
// again: whoever has the stripe may need long.
//
// What is read may be garbage until the last look at the version. So every length is held
// against the memory that there is, which a view keeps from being freed.
//
// The second look has to come after all others. On amd64 loads are not reordered, and
// neither are stores. Other processors need barriers, so they take the lock; so do builds
// with the race detector, which would find races, and the checked build.

// Seqlock is what is read of a stripe without its lock, in a cache line of its own.
type Seqlock struct {
	version        atomic.Uint64
	view           atomic.Pointer[view] // of the first database that has keys, nil for none
	position       int64                // of the last change, see stripe.seq
	fingerprint    uint64               // what the checked build has seen of the strings, see checkSeqlock
	checkedVersion uint64               // at this version
	_              [24]byte
}

// view is where the strings of a space stand. It never changes.
type view struct {
	words dict.View
	heap  slab.View
	db    int
	next  *view // of another database
}

// seqlock is the stripe's.
func (s *stripe) seqlock() *Seqlock { return &s.eng.seqlocks[s.index] }

// beginWrite says that short strings, or where they stand, are about to be changed. The caller
// has the stripe alone.
func (s *stripe) beginWrite() {
	if v := s.seqlock().version.Load(); v&1 == 0 {
		s.seqlock().version.Store(v + 1)
	}
}

// endWrite shows the changes to those who glance, when the stripe is given back.
func (s *stripe) endWrite() {
	if s.eng.failed.Load() {
		return // the version stays odd, so no glance succeeds
	}
	for _, sp := range s.spaces {
		s.viewStale = s.viewStale || sp != nil && !sp.keys.viewCurrent()
	}
	if s.viewStale {
		s.seqlock().view.Store(s.view())
		s.viewStale = false
	}
	s.seqlock().position = s.seq
	s.seqlock().version.Add(1)
}

// viewCurrent reports whether the last view of the index still shows where its strings are.
func (x *index) viewCurrent() bool {
	return x.len() == 0 || x.words.Viewed() && x.heap.Viewed()
}

// view makes a view of every space.
func (s *stripe) view() (first *view) {
	for db := len(s.spaces) - 1; db >= 0; db-- {
		if sp := s.spaces[db]; sp != nil && sp.keys.len() > 0 {
			first = &view{sp.keys.words.View(), sp.keys.heap.View(), db, first}
		}
	}
	return first
}

// ReadResult is what a glance has found.
type ReadResult uint8

// What a glance can find.
const (
	NeedsLock ReadResult = iota // the command has to be run
	Missing
	Present
)

// ReadOptimistic looks for a short string, for a caller who then copies the value, as others may
// change it meanwhile, and asks Validate whether it was so. Before that nothing of it is certain. It is NeedsLock where
// the call must not begin, see CheckBegin.
func (e *Engine) ReadOptimistic(ctx context.Context, db int, key string, hash uint64) (value string, at *Seqlock, version uint64, seen ReadResult) {
	if !optimisticReads || ctxDone(ctx) || e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return "", nil, 0, NeedsLock
	}
	at, version, v := e.beginRead(db, hash)
	if v == nil {
		return "", nil, 0, NeedsLock
	}
	r, certain := v.words.First(hash)
	if r == 0 {
		if certain && !e.Partial() {
			return "", at, version, Missing
		}
		return "", nil, 0, NeedsLock
	}
	value, access, seen := e.valueAt(v.heap.Block(r), key)
	if c := e.config.Load(); seen == Present && c.Policy.TracksUse() {
		e.touchOptimistic(c, db, key, hash, access)
	}
	return value, at, version, seen
}

// beginRead is where a glance begins: the key's eye, its version, and the view of the key's
// database.
func (e *Engine) beginRead(db int, hash uint64) (at *Seqlock, version uint64, v *view) {
	at = &e.seqlocks[hash>>e.shift]
	version = at.version.Load() &^ 1 // so that an odd one never stands
	for v = at.view.Load(); v != nil && v.db != db; {
		v = v.next
	}
	return at, version, v
}

// valueAt is the value of the key's string, if that is what stands in a block, and its access
// field.
func (e *Engine) valueAt(b []byte, key string) (value string, access uint32, seen ReadResult) {
	n := headerSize + len(key)
	if len(b) < n {
		return "", 0, NeedsLock
	}
	head := *(*Entry)(unsafe.Pointer(unsafe.SliceData(b)))
	if head.flags&expiryBit != 0 {
		if b = e.skipExpiry(b); len(b) < n {
			return "", 0, NeedsLock
		}
	}
	end := n + int(head.valueLen)
	if int(head.keyLen) != len(key) || end > len(b) || !keyEqual(unsafe.Pointer(&b[headerSize]), key) {
		return "", 0, NeedsLock
	}
	return unsafe.String(unsafe.SliceData(b[n:]), end-n), head.access, Present
}

// keyEqual compares a key with as many bytes. Most are so short that a call would take longer.
func keyEqual(at unsafe.Pointer, key string) bool {
	n := len(key)
	if n < 8 || n > 16 {
		return unsafe.String((*byte)(at), n) == key
	}
	k := unsafe.Pointer(unsafe.StringData(key))
	return *(*uint64)(at) == *(*uint64)(k) && *(*uint64)(unsafe.Add(at, n-8)) == *(*uint64)(unsafe.Add(k, n-8))
}

// skipExpiry leaves the deadline of a string out, so that its key stands where that of others
// does; nil if its time has come.
func (e *Engine) skipExpiry(b []byte) []byte {
	if len(b) < headerSize+expiryLen {
		return nil
	}
	d := entryIn(b).expiry()
	if at := int64(d.low) | int64(d.high)<<32; at < e.coarseNow()+distantMs && at < e.Now()+e.expiryOffset {
		return nil
	}
	return b[expiryLen:]
}

// Validate ends a glance: it reports whether that was true, and counts the lookup then. What was
// seen may be shown when the position is settled, unless that is 0.
func (e *Engine) Validate(at *Seqlock, version uint64, seen ReadResult) (position int64, ok bool) {
	position = at.position
	if at.version.Load() != version {
		return 0, false
	}
	e.counters()[seen&1].Add(1)
	return position, true
}

// counters are where the goroutine counts its glances. Others have other stacks, and mostly
// another place.
func (e *Engine) counters() *readCounters {
	var here byte
	place := uint64(uintptr(unsafe.Pointer(&here))) >> 10 * 0x9e3779b97f4a7c15 >> 32
	return &e.readStats[place&uint64(len(e.readStats)-1)]
}

// newReadCounters makes so many places, a power of two, that of the goroutines which run at a time few
// share one.
func newReadCounters() []readCounters {
	const places = 16 // for each processor
	return make([]readCounters, 1<<bits.Len(uint(places*runtime.GOMAXPROCS(0)-1)))
}

// readCounters count the glances of some goroutines by what they have seen, in a cache line of their own.
type readCounters [8]atomic.Int64

func (t *readCounters) hits() *atomic.Int64   { return &t[Present&1] }
func (t *readCounters) misses() *atomic.Int64 { return &t[Missing&1] }

// OptimisticRead is a glance at one of several keys.
type OptimisticRead struct {
	Value  string
	Result ReadResult

	ref     slab.Ref
	view    *view
	lock    *Seqlock
	version uint64
}

// ReadOptimisticMany is ReadOptimistic for several keys at one moment. It finds the places of all values
// before it reads the first, so that the processor waits for many of them at once.
func (e *Engine) ReadOptimisticMany(ctx context.Context, keys []Key, looks []OptimisticRead) (ok bool) {
	if !optimisticReads || ctxDone(ctx) || e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return false
	}
	for i := range keys {
		l := &looks[i]
		if l.lock, l.version, l.view = e.beginRead(keys[i].DB, keys[i].Hash); l.view == nil {
			return false
		}
		r, certain := l.view.words.First(keys[i].Hash)
		if r == 0 && (!certain || e.Partial()) {
			return false
		}
		l.ref = r
	}
	c := e.config.Load()
	marks := c.Policy.TracksUse()
	for i := range keys {
		l := &looks[i]
		if l.Value, l.Result = "", Missing; l.ref == 0 {
			continue
		}
		k := &keys[i]
		key := unsafe.String(unsafe.SliceData(k.B), len(k.B))
		value, access, seen := e.valueAt(l.view.heap.Block(l.ref), key)
		if seen == NeedsLock {
			return false
		}
		l.Value, l.Result = value, seen
		if marks {
			e.touchOptimistic(c, k.DB, key, k.Hash, access)
		}
	}
	return true
}

// ValidateMany is Validate for all of them: nothing has changed since the first look at any, so they
// were there at one moment.
func (e *Engine) ValidateMany(looks []OptimisticRead) (position int64, ok bool) {
	var misses int64
	for i := range looks {
		l := &looks[i]
		position = max(position, l.lock.position)
		if l.lock.version.Load() != l.version {
			return 0, false
		}
		if l.Result == Missing {
			misses++
		}
	}
	t := e.counters()
	t.hits().Add(int64(len(looks)) - misses)
	t.misses().Add(misses)
	return position, true
}

// touchOptimistic marks a key as used that a glance has found, by the access field that it had. Most
// reads of what is asked for often change nothing: the second is the same, or the counter has
// become slow. Others take the lock, if that is free. A use that is not counted as somebody else
// has the stripe makes no policy choose worse: they know uses roughly.
func (e *Engine) touchOptimistic(c *Config, db int, key string, hash uint64, was uint32) {
	s, second, chance := e.stripe(hash), uint32(0), 0.0
	if !c.Policy.tinyLFU() { // whose time is not the clock's
		second = uint32(e.coarseNow() / 1000)
	}
	if c.Policy.lfu() {
		chance = e.counters().random()
	}
	is := c.nextAccess(s, was, second, chance)
	if is == was {
		return
	}
	in := s.gate.TryRLock()
	if in == nil && !s.gate.TryLockRaw() {
		return
	}
	if sp := s.space(db); sp != nil {
		if _, ent := sp.keys.find(unsafe.Slice(unsafe.StringData(key), len(key)), hash); ent != nil {
			atomic.CompareAndSwapUint32(&ent.access, was, is)
		}
	}
	if in != nil {
		in.RUnlock(&s.gate, 0, 0)
	} else {
		s.gate.Unlock()
	}
}

// random is a random number below 1, another one whenever something was counted.
func (t *readCounters) random() float64 {
	x := uint64(t.hits().Load()) + uint64(uintptr(unsafe.Pointer(t)))
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9 // the end of splitmix64
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}
