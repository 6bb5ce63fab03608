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

// This file implements optimistic reads. A seqlock lets a reader copy a packed string without locking its stripe:
//
//	reader   load version ▸ index word ▸ block ▸ copy the value ▸ same version? ▸ valid
//	writer   lock ▸ version odd ▸ changes ▸ new view, if one is needed ▸ version even ▸ unlock
//
// The version is odd from the first change of a transaction until the stripe is unlocked and no lease can have
// uncommitted changes in it, so no reader sees a partial transaction. A reader falls back to the lock if the version is
// odd or has changed, or in any complex case: a collection, a long string, or two keys with the same tag. It does not
// retry, because the writer may hold the stripe for a long time.
//
// Until the version has been validated, anything read may be garbage. Every length is therefore checked against the
// bounds of its memory, which the view keeps from being freed.
//
// The second load of the version must be ordered after all other loads. On amd64, loads are not reordered with
// other loads, nor stores with other stores. Other architectures would need barriers, so they take the lock. So do
// builds with the race detector, which would report these reads, and builds with the tag invariants or lockedreads.

// Seqlock holds the state of a stripe that optimistic readers load without locking. It occupies its own cache line.
type Seqlock struct {
	version        atomic.Uint64
	view           atomic.Pointer[view] // view of the first database that has keys, or nil
	position       int64                // position of the last change; see stripe.seq
	fingerprint    uint64               // hash of the packed strings in the invariants build; see checkSeqlock
	checkedVersion uint64               // the version at which fingerprint was computed
	_              [24]byte
}

// view is an immutable reference to the index and slab heap of a space, for optimistic readers.
type view struct {
	words dict.View
	heap  slab.View
	db    int
	next  *view // view of the next database that has keys
}

// seqlock returns the stripe's seqlock.
func (s *stripe) seqlock() *Seqlock { return &s.eng.seqlocks[s.index] }

// beginWrite invalidates optimistic reads. It must be called before packed strings or their locations change. The
// caller must hold the stripe exclusively.
func (s *stripe) beginWrite() {
	s.beginOverwrite()
	s.moving = true
}

// beginOverwrite is like beginWrite for a change within the block of a packed string. It makes the seqlock version
// odd.
func (s *stripe) beginOverwrite() {
	// A second increment in the same transaction would make the version even, and expose its partial changes.
	if !s.writing {
		s.writing = true
		s.seqlock().advance()
	}
}

// advance increments the version. Only the holder of the stripe writes it. Where optimistic reads exist, stores are
// not reordered, so an ordinary store is enough; an atomic one would wait for all earlier cache misses.
func (l *Seqlock) advance() {
	if OptimisticReads {
		*(*uint64)(unsafe.Pointer(&l.version))++
	} else {
		l.version.Add(1)
	}
}

// endWrite publishes the stripe's changes to lock-free readers when the stripe is unlocked. It replaces their view
// of the hash tables if that is outdated, and makes the seqlock version even, which lets their reads succeed again.
// If the engine has failed, endWrite does nothing, so that those reads keep failing.
func (s *stripe) endWrite() {
	if s.eng.failed.Load() {
		return // the version stays odd, so no optimistic read succeeds
	}

	// The view must be replaced while the version is odd. A reader could otherwise search the old memory under the
	// new version, and validate a stale value.
	if s.moving {
		s.updateView()
	}

	// A lease unlocks the stripe between its commands, and optimistic readers do not check reservations. s.writing
	// stays set, so the unlock that follows the last writer's release makes the version even.
	if s.reserved != nil && s.reserved.writers > 0 {
		return
	}

	// The position is stored before the version becomes even. A reader that paired the new value with the old
	// position would not wait for that value to be durable.
	lock := s.seqlock()
	lock.position = s.seq
	s.writing = false
	lock.advance()
}

// updateView counts the keys that were added or removed, and replaces the view of lock-free readers if it is outdated.
func (s *stripe) updateView() {
	for db, sp := range s.spaces {
		if n := sp.takeUncounted(); n != 0 {
			s.eng.counts[db].Add(n)
		}
		if !s.viewStale && sp != nil && !sp.keys.viewCurrent() {
			s.viewStale = true
		}
	}

	if s.viewStale {
		s.seqlock().view.Store(s.view())
	}
	s.moving = false
	s.viewStale = false
}

// viewCurrent reports whether lock-free readers still have valid pointers to the index's hash table and slab heap.
// If not, a new view must be published to them.
func (x *index) viewCurrent() bool {
	if x.len() == 0 {
		return true // an empty index needs no view; see countRemoved
	}
	return x.words.Viewed() && x.heap.Viewed()
}

// view builds the views through which lock-free readers search the stripe, one for each database that has keys in
// it. It returns them as a linked list.
func (s *stripe) view() (first *view) {
	for db := len(s.spaces) - 1; db >= 0; db-- {
		if sp := s.spaces[db]; sp != nil && sp.keys.len() > 0 {
			first = &view{sp.keys.words.View(), sp.keys.heap.View(), db, first}
		}
	}
	return first
}

// ReadResult is the outcome of an optimistic read.
type ReadResult uint8

// The outcomes of an optimistic read.
const (
	NeedsLock ReadResult = iota // the caller must fall back to a locked read
	Missing
	Present
)

// ReadOptimistic looks up a packed (short) string without locking. seen is Present or Missing, or NeedsLock if the
// caller must repeat the read with a lock, as it must for any call that CheckBegin would reject.
//
// The value may be modified concurrently. The caller must copy it and then pass the other results, which include
// the stripe's seqlock and its version, to Validate. No result can be trusted until Validate succeeds.
func (e *Engine) ReadOptimistic(ctx context.Context, db int, key string, hash uint64) (value string, at *Seqlock, version uint64, seen ReadResult) {
	if !OptimisticReads || ctxDone(ctx) {
		return "", nil, 0, NeedsLock
	}
	if e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return "", nil, 0, NeedsLock
	}

	at, version, v := e.beginRead(db, hash)
	if v == nil {
		return "", nil, 0, NeedsLock
	}
	r, certain := v.words.First(hash)
	if r == 0 {
		// A miss needs validation too, because a writer may be shifting the key's word. In a partial copy, the locked
		// path must decide between a miss and ErrKeyNotReplicated.
		if certain && !e.Partial() {
			return "", at, version, Missing
		}
		return "", nil, 0, NeedsLock
	}

	// The reference may be stale or denote an object. Block returns nil for one outside the view's chunks, and
	// valueAt then asks for the lock.
	value, access, seen := e.valueAt(v.heap.Block(r), key)
	if c := e.config.Load(); seen == Present && c.Policy.tracksReads() {
		e.touchOptimistic(c, db, key, hash, access)
	}
	return value, at, version, seen
}

// beginRead starts a lock-free read of the key with the given hash. It returns the seqlock of the key's stripe, the
// version to validate against, and a read-only view of the stripe's keys in db. v is nil if there are no such keys.
func (e *Engine) beginRead(db int, hash uint64) (at *Seqlock, version uint64, v *view) {
	at = &e.seqlocks[hash>>e.shift]

	// The version must be loaded before the view. In the other order, a writer could replace the view between the two
	// loads, and a read of the old memory would validate against the new version.
	version = at.version.Load() &^ 1 // an odd version then never validates
	v = at.view.Load()
	for v != nil && v.db != db {
		v = v.next
	}
	return at, version, v
}

// valueAt returns the value and access field of the packed string in block. It returns NeedsLock unless block holds
// an unexpired entry for key. block may be modified concurrently, so all lengths are bounds-checked.
func (e *Engine) valueAt(block []byte, key string) (value string, access uint32, seen ReadResult) {
	start := headerSize + len(key)
	if len(block) < start {
		return "", 0, NeedsLock
	}

	// The header is copied so that the lengths that are checked are also the ones that are used.
	head := *(*Entry)(unsafe.Pointer(unsafe.SliceData(block)))
	if head.flags&(expiryBit|kindBits) != entryFlags(String) {
		block = e.skipExpiry(block)
		if head.Kind() != String || len(block) < start {
			return "", 0, NeedsLock
		}
	}

	// Another key does not mean a miss: the wanted key may have the same tag and come later in the table.
	end := start + int(head.valueLen)
	if int(head.keyLen) != len(key) || end > len(block) || !keyEqual(unsafe.Pointer(&block[headerSize]), key) {
		return "", 0, NeedsLock
	}
	return unsafe.String(unsafe.SliceData(block[start:]), end-start), head.access, Present
}

// keyEqual reports whether the len(key) bytes that p points to equal key. It compares keys of 8 to 16 bytes as two
// words, which is faster than calling the runtime's comparison.
func keyEqual(p unsafe.Pointer, key string) bool {
	n := len(key)
	if n < 8 || n > 16 {
		return unsafe.String((*byte)(p), n) == key
	}
	k := unsafe.Pointer(unsafe.StringData(key))
	return *(*uint64)(p) == *(*uint64)(k) && *(*uint64)(unsafe.Add(p, n-8)) == *(*uint64)(unsafe.Add(k, n-8))
}

// skipExpiry checks the TTL of the packed string in b, and returns nil if the string has expired. Otherwise it
// returns b advanced by the size of the expiration field, so that the caller finds the key at the same offset as in
// a string without a TTL.
func (e *Engine) skipExpiry(b []byte) []byte {
	if len(b) < headerSize+expiryLen {
		return nil
	}
	if expiry := entryIn(b).expiry(); !e.liveAt(int64(expiry.low)|int64(expiry.high)<<32, 0) {
		return nil
	}
	return b[expiryLen:]
}

// Validate ends a lock-free read. It reports whether the stripe is unchanged since ReadOptimistic, and if so counts
// the hit or miss. If position is not 0, it is the sequence number of a commit that may not be durable yet, and the
// caller must wait for it with [Engine.AwaitCommit] before it exposes the value.
func (e *Engine) Validate(at *Seqlock, version uint64, seen ReadResult) (position int64, ok bool) {
	// The position is loaded first, so that the check of the version covers it as well as the value.
	position = at.position
	if at.version.Load() != version {
		return 0, false
	}

	// A failed read is not counted, because the caller repeats it under the lock.
	e.counters()[seen&1].Add(1)
	return position, true
}

// counters returns the shard of hit and miss counters for the calling goroutine. It hashes a stack address, so that
// different goroutines usually get different shards.
func (e *Engine) counters() *readCounters {
	var here byte
	shard := uint64(uintptr(unsafe.Pointer(&here))) >> 10 * 0x9e3779b97f4a7c15 >> 32
	return &e.readStats[shard&uint64(len(e.readStats)-1)]
}

// newReadCounters allocates the counter shards for optimistic reads. Their number is a power of two, and is large
// enough that running goroutines rarely share one.
func newReadCounters() []readCounters {
	const shards = 16 // shards per processor
	return make([]readCounters, 1<<bits.Len(uint(shards*runtime.GOMAXPROCS(0)-1)))
}

// readCounters is one shard of the hit and miss counters for optimistic reads. It fills a cache line.
type readCounters [8]atomic.Int64

func (t *readCounters) hits() *atomic.Int64   { return &t[Present&1] }
func (t *readCounters) misses() *atomic.Int64 { return &t[Missing&1] }

// OptimisticRead is the state and result for one key of ReadOptimisticMany.
type OptimisticRead struct {
	Value  string
	Result ReadResult

	ref     slab.Ref
	view    *view
	lock    *Seqlock
	version uint64
}

// ReadOptimisticMany looks up several packed (short) strings without locking, and stores the result for keys[i] in
// reads[i]. If it reports true, the caller must copy the values and then call ValidateMany. If it reports false,
// some key cannot be read this way, and the caller must repeat the whole read with locks.
//
// It locates all values before it reads the first, so that the cache misses overlap.
func (e *Engine) ReadOptimisticMany(ctx context.Context, keys []Key, reads []OptimisticRead) (ok bool) {
	if !OptimisticReads || ctxDone(ctx) {
		return false
	}
	if e.slowPath.Load() != 0 && e.needsTx(ctx) {
		return false
	}

	// No key may be validated until the versions of all keys have been loaded. Reading and validating them one at a
	// time could combine values from before and after an MSET.
	for i := range keys {
		read := &reads[i]
		read.lock, read.version, read.view = e.beginRead(keys[i].DB, keys[i].Hash)
		if read.view == nil {
			return false
		}
		r, certain := read.view.words.First(keys[i].Hash)
		if r == 0 && (!certain || e.Partial()) {
			return false
		}
		read.ref = r
	}

	c := e.config.Load()
	tracksReads := c.Policy.tracksReads()
	for i := range keys {
		read := &reads[i]
		read.Value = ""
		read.Result = Missing
		if read.ref == 0 {
			continue
		}
		k := &keys[i]
		key := unsafe.String(unsafe.SliceData(k.B), len(k.B))
		value, access, seen := e.valueAt(read.view.heap.Block(read.ref), key)
		if seen == NeedsLock {
			return false
		}
		read.Value = value
		read.Result = seen
		if tracksReads {
			e.touchOptimistic(c, k.DB, key, k.Hash, access)
		}
	}
	return true
}

// ValidateMany is like Validate for the results of ReadOptimisticMany. It reports whether no stripe has changed
// since it was first read, in which case the values all existed at one instant.
func (e *Engine) ValidateMany(reads []OptimisticRead) (position int64, ok bool) {
	var misses int64
	for i := range reads {
		read := &reads[i]

		// As in Validate, the check of the version must cover the position.
		position = max(position, read.lock.position)
		if read.lock.version.Load() != read.version {
			return 0, false
		}
		if read.Result == Missing {
			misses++
		}
	}

	// Nothing is counted until all keys are valid, because the caller otherwise repeats the whole read.
	counters := e.counters()
	counters.hits().Add(int64(len(reads)) - misses)
	counters.misses().Add(misses)
	return position, true
}

// touchOptimistic updates the eviction metadata of a key after a lock-free read. old is the access field that the
// read saw. For a hot key the field rarely changes, because its time is in seconds and its counter grows slowly,
// and then nothing is written. Otherwise touchOptimistic tries to lock the stripe, and skips the update if the
// stripe is busy. That is harmless, because eviction policies are approximate.
func (e *Engine) touchOptimistic(c *Config, db int, key string, hash uint64, old uint32) {
	s := e.stripe(hash)
	access := e.accessAfterRead(c, s, old)
	if access == old {
		return
	}

	// The block that was read may have been freed or reused, so a write to it could corrupt the slab heap. The key is
	// therefore looked up again, under either lock that excludes writers.
	readers := s.gate.TryRLock()
	if readers == nil && !s.gate.TryLockRaw() {
		return
	}
	k := Key{B: unsafe.Slice(unsafe.StringData(key), len(key)), Hash: hash, DB: db}
	if ent := s.lookup(k); ent != nil {
		// The old value has not been validated, and shared readers may be updating the field too.
		atomic.CompareAndSwapUint32(&ent.access, old, access)
	}

	if readers != nil {
		readers.RUnlock(&s.gate, 0, 0)
	} else {
		s.gate.Unlock()
	}
}

// accessAfterRead returns the new access field of an entry in s after a lock-free read.
func (e *Engine) accessAfterRead(c *Config, s *stripe, old uint32) uint32 {
	var second uint32
	chance := 0.0
	if !c.Policy.tinyLFU() { // TinyLFU uses a logical clock
		second = uint32(e.coarseNow() / 1000)
	}
	if c.Policy.lfu() {
		chance = e.counters().random()
	}
	return c.nextAccess(s, old, second, chance)
}

// random returns a pseudo-random number in [0, 1) by hashing a count of its calls. The hit count would not do, because
// the shard depends on the depth of the stack, so the caller's hits may be counted in another one.
func (t *readCounters) random() float64 {
	x := uint64(t[len(t)-1].Add(1)) + uint64(uintptr(unsafe.Pointer(t)))
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9 // the splitmix64 finalizer
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return float64((x^x>>31)>>11) / (1 << 53)
}
