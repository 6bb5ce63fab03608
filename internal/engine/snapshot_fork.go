package engine

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/residedb/reside/internal/base/clocks"
)

// A fork copies the packed entries of its parent engine, and shares the values of objects copy-on-write. Both
// engines mark their object as shared, and each copies the value before it first changes it:
//
//	engine  object{shared} ▸ Hash ─┐
//	                               ├▸ table, blocks, tree
//	fork    object{shared} ▸ Hash ─┘
//
// The time to fork therefore depends on the number of keys and not on the size of their values. Shared memory is
// never written, so the two engines need no common lock.

// Fork returns an independent engine with the given clock and the same configuration, seed and data. The fork has
// no watchers or waiters, and its counters are 0. Fork holds all stripes. O(keys).
func (e *Engine) Fork(clock clocks.Clock) *Engine {
	forked := e.newEmpty(clock)
	tx := e.beginAll(false)
	defer tx.End()

	forked.Configure(func(c *Config) {
		*c = *e.Config()
		c.frequencies = nil // the fork gets its own
	})

	// The fork's stripes need no locks, because no other goroutine knows the fork yet.
	inParallel(len(e.stripes), e.forkWorkers(), func(i int) { e.stripes[i].forkTo(&forked.stripes[i]) })
	forked.level.Store(packLevel(e.FeatureLevel(), noLevelLimit))
	forked.libraries.Store(e.libraries.Load())

	// The timer is armed last. It can fire at once, and would expire keys in stripes that are still being copied.
	forked.timer.arm(tx.nextExpiry())
	return forked
}

// keysPerForkWorker is the number of keys that justifies a goroutine in Fork.
const keysPerForkWorker = 16 << 10

// forkWorkers returns the number of goroutines among which Fork divides the stripes.
func (e *Engine) forkWorkers() int {
	var keys int64
	for db := range e.counts {
		keys += e.counts[db].Load()
	}
	return min(int(keys/keysPerForkWorker), len(e.stripes), runtime.GOMAXPROCS(0))
}

// inParallel calls f(0) to f(n-1) on the given number of goroutines, or on the caller's if that is less than 2. If a
// call panics, the panic continues in the caller's goroutine after the others have ended.
func inParallel(n, workers int, f func(int)) {
	if workers < 2 {
		for i := range n {
			f(i)
		}
		return
	}

	var next atomic.Int64
	var group sync.WaitGroup
	panics := make([]any, workers)
	for w := range workers {
		group.Go(func() {
			defer func() { panics[w] = recover() }()
			for {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				f(i)
			}
		})
	}
	group.Wait()
	for _, v := range panics {
		if v != nil {
			panic(v)
		}
	}
}

// forkTo copies the keys of s to dst, the corresponding stripe of a forked engine.
func (s *stripe) forkTo(dst *stripe) {
	for db, sp := range s.spaces {
		if sp != nil {
			forked := sp.fork()
			dst.setSpace(db, forked)
			dst.eng.addMemory(forked.mem)
			dst.eng.counts[db].Add(forked.takeUncounted())
		}
	}
}

// fork returns a copy of sp for a forked engine. Every entry keeps its reference and heap position.
func (sp *space) fork() *space {
	forked := &space{
		keys:      index{words: sp.keys.words.Clone(), heap: sp.keys.heap.Clone(), free: slices.Clone(sp.keys.free)},
		expiries:  sp.expiries.clone(),
		hot:       sp.hot,
		mem:       sp.mem,
		volatile:  sp.volatile,
		fieldTTLs: sp.fieldTTLs,
		modules:   sp.modules,
	}

	forked.keys.objects = make([]*object, 0, len(sp.keys.objects))
	for batch := range slices.Chunk(sp.keys.objects, 64) {
		for _, obj := range batch { // a separate loop, so that the cache misses overlap
			if obj != nil && !obj.shared {
				obj.shared = true
			}
		}

		// The copies inherit the mark, so it must be set first. The fork would otherwise change the parent's values.
		for _, obj := range batch {
			if obj != nil {
				obj = obj.fork(forked)
			}
			forked.keys.objects = append(forked.keys.objects, obj)
		}
	}
	return forked
}

// fork returns a copy of b for dst, a database of a forked engine. The two objects share the value copy-on-write,
// so b must be marked as shared.
func (b *object) fork(dst *space) *object {
	// The copy drops the snapshot state. The fork numbers its own snapshots, and one that reached the parent's ID
	// would omit the key as already read.
	if b.coll == nil {
		forked := *b
		forked.space = dst
		forked.snapshotID = 0
		forked.preimage = nil
		return &forked
	}

	// The value still refers to the parent's snapshot. Closing the reader later could write to memory that the fork
	// reads under other locks. The reader remains usable, because the shared value no longer changes.
	if b.preimage != nil {
		b.preimage.value.Close()
	}

	forked := b.Kind().collectionType().fork(b.coll)
	// Copy the key, which may be embedded with the parent's collection.
	forked.init(Key{B: unsafe.Slice(unsafe.StringData(b.key), len(b.key)), Hash: b.hash}, b.Kind(), 0)

	// Assigning the struct overwrites the key and the collection, which must remain the copy's own.
	key := forked.key
	coll := forked.coll
	*forked = *b
	forked.key = key
	forked.coll = coll
	forked.movedOut = false
	forked.space = dst
	forked.snapshotID = 0
	forked.preimage = nil

	// The copy can have another size, for example because it does not keep the allocation of a former key alive.
	forked.mem = forked.size()
	dst.mem += forked.mem - b.mem
	return forked
}

// unshare gives obj a private copy of its shared value, so that the value can be changed.
func (s *stripe) unshare(obj *object) {
	if obj.coll != nil {
		obj.Kind().collectionType().unshare(obj.coll)
	} else {
		obj.str = blobOf(slices.Clone(obj.str.bytes()))
	}
	obj.shared = false

	// The copy can have another capacity than the original.
	s.account(obj, obj.size())
}
