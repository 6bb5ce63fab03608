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

// Eye is what is read of a stripe without its lock, in a cache line of its own.
type Eye struct {
	version  atomic.Uint64
	view     atomic.Pointer[view] // of the first database that has keys, nil for none
	position int64                // of the last change, see stripe.seq
	shown    uint64               // what the checked build has seen of the strings, see checkEye
	checked  uint64               // at this version
	_        [24]byte
}

// view is where the strings of a space stand. It never changes.
type view struct {
	words dict.View
	heap  slab.View
	db    int
	next  *view // of another database
}

// eye is the stripe's.
func (s *stripe) eye() *Eye { return &s.eng.eyes[s.index] }

// change says that short strings, or where they stand, are about to be changed. The caller
// has the stripe alone.
func (s *stripe) change() {
	if v := s.eye().version.Load(); v&1 == 0 {
		s.eye().version.Store(v + 1)
	}
}

// changed shows the changes to those who glance, when the stripe is given back.
func (s *stripe) changed() {
	if s.eng.failed.Load() {
		return // the version stays odd, so no glance succeeds
	}
	for _, sp := range s.spaces {
		s.moved = s.moved || sp != nil && !sp.keys.viewed()
	}
	if s.moved {
		s.eye().view.Store(s.view())
		s.moved = false
	}
	s.eye().position = s.seq
	s.eye().version.Add(1)
}

// viewed reports whether the last view of the index still shows where its strings are.
func (x *index) viewed() bool {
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

// Seen is what a glance has found.
type Seen uint8

// What a glance can find.
const (
	Unclear Seen = iota // the command has to be run
	Missing
	Present
)

// Glance looks for a short string, for a caller who then copies the value, as others may
// change it meanwhile, and asks Saw whether it was so. Before that nothing of it is certain. It is Unclear where
// the call must not begin, see MayBegin.
func (e *Engine) Glance(ctx context.Context, db int, key string, hash uint64) (value string, at *Eye, version uint64, seen Seen) {
	if !glances || ended(ctx) || e.careful.Load() != 0 && e.mustRun(ctx) {
		return "", nil, 0, Unclear
	}
	at, version, v := e.look(db, hash)
	if v == nil {
		return "", nil, 0, Unclear
	}
	r, sure := v.words.First(hash)
	if r == 0 {
		if sure && !e.Partial() {
			return "", at, version, Missing
		}
		return "", nil, 0, Unclear
	}
	value, access, seen := e.valueAt(v.heap.Block(r), key)
	if c := e.config.Load(); seen == Present && c.Policy.TracksUse() {
		e.useGlanced(c, db, key, hash, access)
	}
	return value, at, version, seen
}

// look is where a glance begins: the key's eye, its version, and the view of the key's
// database.
func (e *Engine) look(db int, hash uint64) (at *Eye, version uint64, v *view) {
	at = &e.eyes[hash>>e.shift]
	version = at.version.Load() &^ 1 // so that an odd one never stands
	for v = at.view.Load(); v != nil && v.db != db; {
		v = v.next
	}
	return at, version, v
}

// valueAt is the value of the key's string, if that is what stands in a block, and its access
// field.
func (e *Engine) valueAt(b []byte, key string) (value string, access uint32, seen Seen) {
	n := headSize + len(key)
	if len(b) < n {
		return "", 0, Unclear
	}
	head := *(*Entry)(unsafe.Pointer(unsafe.SliceData(b)))
	if head.marks&dueBit != 0 {
		if b = e.notDue(b); len(b) < n {
			return "", 0, Unclear
		}
	}
	end := n + int(head.valueLen)
	if int(head.keyLen) != len(key) || end > len(b) || !same(unsafe.Pointer(&b[headSize]), key) {
		return "", 0, Unclear
	}
	return unsafe.String(unsafe.SliceData(b[n:]), end-n), head.access, Present
}

// same compares a key with as many bytes. Most are so short that a call would take longer.
func same(at unsafe.Pointer, key string) bool {
	n := len(key)
	if n < 8 || n > 16 {
		return unsafe.String((*byte)(at), n) == key
	}
	k := unsafe.Pointer(unsafe.StringData(key))
	return *(*uint64)(at) == *(*uint64)(k) && *(*uint64)(unsafe.Add(at, n-8)) == *(*uint64)(unsafe.Add(k, n-8))
}

// notDue leaves the deadline of a string out, so that its key stands where that of others
// does; nil if its time has come.
func (e *Engine) notDue(b []byte) []byte {
	if len(b) < headSize+dueLen {
		return nil
	}
	d := entryIn(b).due()
	if at := int64(d.low) | int64(d.high)<<32; at < e.lately()+farMs && at < e.Now()+e.early {
		return nil
	}
	return b[dueLen:]
}

// Saw ends a glance: it reports whether that was true, and counts the lookup then. What was
// seen may be shown when the position is settled, unless that is 0.
func (e *Engine) Saw(at *Eye, version uint64, seen Seen) (position int64, ok bool) {
	position = at.position
	if at.version.Load() != version {
		return 0, false
	}
	e.counters()[seen&1].Add(1)
	return position, true
}

// counters are where the goroutine counts its glances. Others have other stacks, and mostly
// another place.
func (e *Engine) counters() *glanceStats {
	var here byte
	place := uint64(uintptr(unsafe.Pointer(&here))) >> 10 * 0x9e3779b97f4a7c15 >> 32
	return &e.glanced[place&uint64(len(e.glanced)-1)]
}

// newGlanceStats makes so many places, a power of two, that of the goroutines which run at a time few
// share one.
func newGlanceStats() []glanceStats {
	const places = 16 // for each processor
	return make([]glanceStats, 1<<bits.Len(uint(places*runtime.GOMAXPROCS(0)-1)))
}

// glanceStats count the glances of some goroutines by what they have seen, in a cache line of their own.
type glanceStats [8]atomic.Int64

func (t *glanceStats) hits() *atomic.Int64   { return &t[Present&1] }
func (t *glanceStats) misses() *atomic.Int64 { return &t[Missing&1] }

// Look is a glance at one of several keys.
type Look struct {
	Value string
	Seen  Seen

	ref     slab.Ref
	view    *view
	at      *Eye
	version uint64
}

// GlanceMany is Glance for several keys at one moment. It finds the places of all values
// before it reads the first, so that the processor waits for many of them at once.
func (e *Engine) GlanceMany(ctx context.Context, keys []Key, looks []Look) (ok bool) {
	if !glances || ended(ctx) || e.careful.Load() != 0 && e.mustRun(ctx) {
		return false
	}
	for i := range keys {
		l := &looks[i]
		if l.at, l.version, l.view = e.look(keys[i].DB, keys[i].Hash); l.view == nil {
			return false
		}
		r, sure := l.view.words.First(keys[i].Hash)
		if r == 0 && (!sure || e.Partial()) {
			return false
		}
		l.ref = r
	}
	c := e.config.Load()
	marks := c.Policy.TracksUse()
	for i := range keys {
		l := &looks[i]
		if l.Value, l.Seen = "", Missing; l.ref == 0 {
			continue
		}
		k := &keys[i]
		key := unsafe.String(unsafe.SliceData(k.B), len(k.B))
		value, access, seen := e.valueAt(l.view.heap.Block(l.ref), key)
		if seen == Unclear {
			return false
		}
		l.Value, l.Seen = value, seen
		if marks {
			e.useGlanced(c, k.DB, key, k.Hash, access)
		}
	}
	return true
}

// SawMany is Saw for all of them: nothing has changed since the first look at any, so they
// were there at one moment.
func (e *Engine) SawMany(looks []Look) (position int64, ok bool) {
	var misses int64
	for i := range looks {
		l := &looks[i]
		position = max(position, l.at.position)
		if l.at.version.Load() != l.version {
			return 0, false
		}
		if l.Seen == Missing {
			misses++
		}
	}
	t := e.counters()
	t.hits().Add(int64(len(looks)) - misses)
	t.misses().Add(misses)
	return position, true
}

// useGlanced marks a key as used that a glance has found, by the access field that it had. Most
// reads of what is asked for often change nothing: the second is the same, or the counter has
// become slow. Others take the lock, if that is free. A use that is not counted as somebody else
// has the stripe makes no policy choose worse: they know uses roughly.
func (e *Engine) useGlanced(c *Config, db int, key string, hash uint64, was uint32) {
	s, second, chance := e.stripe(hash), uint32(0), 0.0
	if !c.Policy.tiny() { // whose time is not the clock's
		second = uint32(e.lately() / 1000)
	}
	if c.Policy.lfu() {
		chance = e.counters().chance()
	}
	is := c.used(s, was, second, chance)
	if is == was {
		return
	}
	in := s.gate.Enter()
	if in == nil && !s.gate.Try() {
		return
	}
	if sp := s.space(db); sp != nil {
		if _, ent := sp.keys.find(unsafe.Slice(unsafe.StringData(key), len(key)), hash); ent != nil {
			atomic.CompareAndSwapUint32(&ent.access, was, is)
		}
	}
	if in != nil {
		in.Leave(&s.gate, 0, 0)
	} else {
		s.gate.Unlock()
	}
}

// chance is a random number below 1, another one whenever something was counted.
func (t *glanceStats) chance() float64 {
	x := uint64(t.hits().Load()) + uint64(uintptr(unsafe.Pointer(t)))
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9 // the end of splitmix64
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}
