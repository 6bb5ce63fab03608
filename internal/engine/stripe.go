package engine

import (
	"math/rand/v2"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/ds/slab"
	"github.com/residedb/reside/internal/engine/bravo"
)

// stripe is a shard of the keyspace with its own lock. A cache line that is written moves between processors with the
// lock, so the fields that a fast path writes are all in the first line, and the fields that it only reads in the
// second. A transaction also writes the first line of the Tx. Shared readers write none of them (see sharedTx).
type stripe struct {
	gate            bravo.Gate
	commits         int64 // transactions committed here while no journal is attached
	seq             int64 // the last transaction that changed the stripe, while a journal is attached
	writing         bool  // the seqlock's version is odd
	moving          bool  // packed entries may have been added, removed or moved since the version became odd
	viewStale       bool  // a space was added or removed since the seqlock's view was built
	needsCompaction bool  // an index is fragmented
	stats           stats // its last field is in the next cache line

	spaces   []*space // indexed by database; nil until the database has a key here
	eng      *Engine
	interest *interest     // watchers and waiters, nil while there are none
	reserved *reservations // nil while no key is reserved or waited for
	index    int32

	sawProtected  bool // the last batch of eviction found a protected key
	recording     bool // some keys may need a history; see history.go
	defersCharges bool // see worker.deferCharges

	tx         Tx // used by the exclusive holder that began here; starts a cache line
	rng        *rand.Rand
	contention bravo.Contention
	idleTable  *reservations // the memory for reserved
	histories  stripeHistories
}

// A space holds the keys of one database in one stripe. FLUSHDB and SWAPDB move spaces, not entries.
type space struct {
	// Every write uses the first fields, so they share a cache line with the start of the index.
	mem      int64
	counted  int            // the number of keys that are included in the totals; see takeUncounted
	snapshot *spaceSnapshot // the open snapshot's progress in this space, or nil
	keys     index

	db       int
	hot      hotKey
	expiries expiryHeap // entries with a key or field TTL
	spare    *object    // the list that the fast path emptied last, or nil; see unlinkEmpty

	evictable *evictableSet // nil unless most keys are protected from eviction

	volatile  int64 // number of keys with a TTL
	cursor    int   // the next position that eviction samples; see stripe.sweep
	fieldTTLs int64 // number of hashes that have fields with a TTL
	modules   int64 // number of keys for which Kind.IsModule is true
}

// stats holds a stripe's counters. They are guarded by the exclusive lock.
type stats struct {
	hits, misses, expired, evicted int64
}

// lookup counts a hit, or a miss if e is nil.
func (t *stats) lookup(e *Entry) {
	if e == nil {
		t.misses++
	} else {
		t.hits++
	}
}

// space returns the space that holds this stripe's keys of database db, or nil if it has not been created.
func (s *stripe) space(db int) *space {
	if db >= len(s.spaces) {
		return nil
	}
	return s.spaces[db]
}

// setSpace makes sp, which may be nil, the space that holds this stripe's keys of database db.
func (s *stripe) setSpace(db int, sp *space) {
	s.beginWrite()

	// updateView cannot tell from an index that its space was removed or has changed its database. Without the flag,
	// optimistic readers would continue to find the keys from before a FLUSHDB or SWAPDB.
	s.viewStale = true
	for db >= len(s.spaces) {
		s.spaces = append(s.spaces, nil)
	}
	s.spaces[db] = sp
	if sp != nil {
		sp.db = db
	}
}

// numKeys returns the number of keys in the stripe, over all databases.
func (s *stripe) numKeys() (n int) {
	for _, sp := range s.spaces {
		if sp != nil {
			n += sp.keys.len()
		}
	}
	return n
}

func (s *stripe) lookup(k Key) *Entry {
	sp := s.space(k.DB)
	if sp == nil {
		return nil
	}
	_, e := sp.keys.find(k.B, k.Hash)
	return e
}

// spaceForInsert returns the space that holds this stripe's keys of k's database, creating it if necessary. k must
// not exist.
func (s *stripe) spaceForInsert(k Key) *space {
	if s.space(k.DB) == nil {
		s.setSpace(k.DB, new(space))
	}
	if invariants.Enabled && s.lookup(k) != nil {
		panic("engine: insert of a key that already exists")
	}
	return s.spaces[k.DB]
}

// link inserts obj into database db, which must not contain its key.
func (s *stripe) link(obj *object, db int) {
	sp := s.spaceForInsert(Key{B: obj.Key(), Hash: obj.hash, DB: db})

	// Optimistic readers never read an object, but its insertion shifts the words of packed strings in the table.
	s.beginWrite()
	sp.keys.addObject(obj)
	s.registerObject(sp, obj)
}

// registerObject adds obj, which has just got its slot in sp, to the counts, the memory accounting and the expiry heap.
func (s *stripe) registerObject(sp *space, obj *object) {
	obj.space = sp
	if obj.Kind().IsModule() {
		obj.space.modules++
	}

	// The object may have taken a slot that the open snapshot has yet to read. The mark keeps the snapshot from
	// including a key that is newer than itself.
	if snap := obj.space.snapshot; snap != nil {
		obj.snapshotID = snap.id
	}

	// After a rename or its rollback, the snapshot must take the lock of this stripe to read the value.
	if obj.preimage != nil {
		obj.preimage.moveTo(s, obj)
	}

	s.account(obj, obj.size())
	s.schedule(obj)
	obj.space.noteEntry(&obj.Entry)
	s.noteEvictable()
}

// add inserts a packed entry for k, which must not exist, and returns its entry.
func (s *stripe) add(k Key, spec packedSpec, value []byte) *Entry {
	sp := s.spaceForInsert(k)
	s.beginWrite()
	r, e := sp.keys.add(k.Hash, spec)
	e.setValue(value)
	s.register(sp, e, r)
	return e
}

// register adds the new packed entry e, whose reference is r, to the memory accounting of sp and, if it has a TTL,
// to the expiry heap.
func (s *stripe) register(sp *space, e *Entry, r slab.Ref) {
	s.addMemory(sp, e.size())
	if at := e.Deadline(); at != 0 {
		sp.volatile++
		sp.setExpiry(e, r, at)
		s.eng.timer.arm(at)
	}
	sp.noteEntry(e)
	s.noteEvictable()
}

// unregister removes entry from the expiry heap and the counts of sp, and returns its size, which the caller must
// subtract from the accounted memory. If entry is an object, its value is first saved for an open
// snapshot.
func (s *stripe) unregister(sp *space, entry *Entry) (size int64) {
	sp.removeExpiry(entry)
	if !entry.packed() {
		obj := entry.asObject()

		// Once the object has left its slot, the snapshot can no longer find it. This call and the two counts use
		// obj.space, so they must come before it is cleared.
		s.savePreimage(obj)
		obj.countVolatile(false)
		obj.countFieldTTL(false)
		if obj.Kind().IsModule() {
			sp.modules--
		}
		sp.noteRemoval(entry)

		// A rollback may link the object again, and account then adds only the difference from obj.mem.
		size = obj.mem
		obj.mem = 0
		obj.space = nil
		return size
	}

	// A packed entry needs no preimage here, because the slab heap saves its block when it is freed.
	if entry.flags&expiryBit != 0 {
		sp.volatile--
	}
	sp.noteRemoval(entry)
	return entry.size()
}

// relink reinserts the previously unlinked entry e under the key k, for a rollback.
func (s *stripe) relink(k Key, e *Entry) {
	if e.packed() {
		s.add(k, specOf(e), e.Bytes())
	} else {
		s.link(e.asObject(), k.DB)
	}
}

// unlink removes e, the entry of k, from its database. If e is packed, its memory is freed and e becomes
// invalid.
func (s *stripe) unlink(k Key, e *Entry) {
	sp := s.space(k.DB)
	at, _ := sp.keys.find(k.B, k.Hash)
	s.beginWrite()

	// The entry must be unregistered before it is removed. Freeing a block overwrites the header that gives its size
	// and TTL, and the expiry heap finds entries through the index.
	size := s.unregister(sp, e)
	sp.keys.remove(at)
	s.countRemoved(sp, size)
}

// countRemoved updates the totals after keys with the given total size have been removed from sp.
func (s *stripe) countRemoved(sp *space, size int64) {
	s.addMemory(sp, -size)

	// An empty index has dropped its memory, which the old view would keep alive. viewCurrent does not report that.
	s.viewStale = s.viewStale || sp.keys.len() == 0
	s.needsCompaction = s.needsCompaction || sp.keys.sparse(s.eng.config.Load(), deletingRatio)
}

// replace replaces the entry of k with a newly allocated packed entry. value may alias the old entry.
func (s *stripe) replace(k Key, spec packedSpec, value []byte) *Entry {
	sp := s.space(k.DB)
	s.beginWrite()

	// The new block is filled before the old one is freed, because the key and the value may point into the old one.
	r, block := sp.keys.heap.Alloc(spec.length())
	e := spec.write(block)
	e.setValue(value)

	// The lookup must follow Alloc, which may reallocate the chunk that holds the old entry. The entry is then
	// unregistered before release overwrites its header.
	at, old := sp.keys.find(k.B, k.Hash)
	oldSize := s.unregister(sp, old)
	s.addMemory(sp, -oldSize)
	sp.keys.release(at.Ref())

	at.Set(r)
	s.register(sp, e, r)
	s.needsCompaction = s.needsCompaction || s.sparse(sp)
	return e
}

// account sets the memory accounted to obj to mem bytes, and updates the totals.
func (s *stripe) account(obj *object, mem int64) {
	if d := mem - obj.mem; d != 0 {
		obj.mem = mem
		s.addMemory(obj.space, d)
		if mem >= largeCollection {
			s.limitSlack(obj)
		}
	}
}

// largeCollection is a size below which all memory of a collection is accounted.
const largeCollection = 64 << 10

// limitSlack keeps the memory of a shrinking collection close to its accounted size, if the engine has a limit.
func (s *stripe) limitSlack(obj *object) {
	// A value that is shared with a fork must not be written.
	if s.eng.config.Load().MaxMemory == 0 || obj.shared {
		return
	}
	if c, ok := obj.coll.(interface{ CompactEagerly() }); ok {
		c.CompactEagerly()
	}
}

func (s *stripe) addMemory(sp *space, d int64) {
	sp.mem += d
	s.charge(d)
}

// sparse reports whether sp, which holds this stripe's keys of one database, has enough unused memory to need
// compaction.
func (s *stripe) sparse(sp *space) bool { return sp.keys.sparse(s.eng.config.Load(), resizingRatio) }

// compact reclaims some of the memory of the stripe's fragmented indexes. Entries may move, so the caller must not
// hold any.
func (s *stripe) compact() {
	s.needsCompaction = false

	// No value changes, but an optimistic reader could follow a reference to a block that has moved.
	s.beginWrite()
	for _, sp := range s.spaces {
		if sp != nil && s.sparse(sp) {
			sp.keys.compact(s.eng.config.Load(), &sp.expiries)

			// The work of one round is bounded, so a later write continues it.
			s.needsCompaction = s.needsCompaction || s.sparse(sp)
		}
	}
}

// compact does one round of compaction in each held stripe that needs it.
func (tx *Tx) compact() {
	for _, s := range tx.held {
		if s.needsCompaction {
			s.compact()
		}
	}
}

// random returns the stripe's random number generator, creating it on first use.
func (s *stripe) random() *rand.Rand {
	if s.rng == nil {
		s.rng = s.eng.newRand(int(s.index))
	}
	return s.rng
}
