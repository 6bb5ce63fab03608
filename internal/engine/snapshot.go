package engine

import (
	"context"
	"errors"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/ds/slab"
	"github.com/residedb/reside/internal/effect"
)

// A snapshot is a copy-on-write view of all databases between two transactions. It can be read for as long as
// necessary while other transactions continue:
//
//	tx, tx, tx │ tx, tx, tx ...          writers
//	           │
//	       snapshot ▸ ▸ ▸ ▸ ▸ ▸ ▸        visitor: a few entries per lock acquisition
//
// Creating it locks all stripes for a moment, and gives every space a spaceSnapshot that tracks the entries that
// the visitor has not read yet. A writer saves such an entry before changing it:
//
//	packed entry    a copy of its block, made by the slab heap (slab.Visit)
//	long string     the buffer itself; a page is copied before its bytes are changed
//	small object    a copy
//	hash, set, zset a visit of its dict begins; each entry is copied before it is changed
//	list            its blocks; a writer saves a block by copying its contents before the change
//
// The saved state of an object's value is a preimage. It stays readable if the key is renamed or deleted. The
// visitor reads the saved entries along with the rest.
//
// No lock is held for more than 32 entries, or for more than 16 KiB plus the last entry. No writer copies more than
// one block or page (64 KiB) per changed element, except LREM, which scans all elements and saves all blocks.
// Without an open snapshot, a write pays only a nil check.

// Snapshot is a read-only, point-in-time view of all databases. It has one part per stripe. Different parts may be
// visited concurrently, but each by only one goroutine at a time. The caller must call Close.
type Snapshot struct {
	Position       int64 // sequence number of the last included transaction
	Keys           int64 // number of keys, including expired ones
	FieldTTLHashes int64 // number of hashes that have fields with a TTL

	Libraries Libraries // function libraries
	ReplInfo  []byte    // exported with the snapshot if the caller sets it; see Tx.ReplInfo

	eng      *Engine
	id       uint32
	parts    []*snapshotPart
	yielders sync.Pool // of *yielder; a time slice can span several parts
	buffers  sync.Pool // of *[]byte, for chunks; growing a new one for each part would allocate more than the data
}

// Item describes a key in a snapshot.
type Item struct {
	DB       int
	Key      []byte
	Kind     Kind
	Deadline int64 // Unix ms, or 0 for no TTL
	Form     int64 // as in effects for a string or stream; 1 for a large sorted set or a hash with field TTLs
	Len      int64 // number of elements, or bytes of a string
}

// A Visitor receives the contents of a snapshot. Arguments are valid only during the call. No lock is held. An
// error ends the visit.
type Visitor interface {
	// Key begins a key. Its elements follow before the next key of the same part.
	Key(Item) error
	// Element receives one element of the current key, in the format of Entry.Each. List elements arrive in order.
	// A string longer than 192 KiB arrives in order, in pieces of that size.
	Element(parts ...[]byte) error
}

// snapshotPart is the part of a snapshot that belongs to one stripe.
type snapshotPart struct {
	stripe    *stripe
	spaces    []*spaceSnapshot // not yet read
	preimages []*preimage      // not yet passed to the visitor
	used      slab.Blocks
	value     [1][]byte // scratch argument for Visitor.Element
}

// The limits on what a visitor reads per lock acquisition. The entry that crosses batchBytes is still copied in
// full.
const (
	batchEntries = 32
	batchBytes   = 16 << 10
)

// TrySnapshot takes a snapshot. Only one can be open at a time, so it returns ErrSnapshotInProgress if there is
// another. It holds all stripes for O(stripes * databases).
func (e *Engine) TrySnapshot() (*Snapshot, error) {
	select {
	case e.snapshotSem <- struct{}{}:
		return e.takeSnapshot(context.Background(), nil)
	default:
		return nil, ErrSnapshotInProgress
	}
}

// Snapshot takes a snapshot. If another one is open, it waits until that is closed or ctx is done. Waiting callers
// are served in FIFO order. If onSnapshot is not nil, it is called at the instant of the snapshot, with all stripes held.
func (e *Engine) Snapshot(ctx context.Context, onSnapshot func(*Tx)) (*Snapshot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	e.snapshotWaiters.Add(1)
	defer e.snapshotWaiters.Add(-1)
	select {
	case e.snapshotSem <- struct{}{}:
		return e.takeSnapshot(ctx, onSnapshot)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// takeSnapshot locks all stripes and creates a snapshot. The caller must have acquired e.snapshotSem, which
// takeSnapshot releases on failure.
func (e *Engine) takeSnapshot(ctx context.Context, onSnapshot func(*Tx)) (snap *Snapshot, err error) {
	// The result is tested instead of the error, so that a panic in onSnapshot releases the semaphore too.
	defer func() {
		if snap == nil {
			<-e.snapshotSem
		}
	}()

	// Unlike LockAll, begin waits for leases that write, whose uncommitted changes must not be in the snapshot.
	tx, err := e.begin(WithTask(ctx, "snapshot"), &plan{all: true, reader: true})
	if err != nil {
		return nil, err
	}
	defer tx.End()

	// The check needs the stripes, because a writer may panic until then. A snapshot of its partial change could
	// replace a good one on disk.
	if err := e.Failure(); err != nil {
		return nil, err
	}
	if onSnapshot != nil {
		onSnapshot(tx)
	}

	// A new ID makes all objects unread at once, without visiting them.
	e.lastSnapshotID++
	if e.lastSnapshotID == 0 {
		e.lastSnapshotID++ // 0 is reserved for objects that no snapshot has seen
	}

	// The position and all spaces are captured under the same locks. Otherwise replaying the log from that position
	// would repeat or miss a transaction.
	snap = &Snapshot{Position: tx.Position(), Libraries: e.Libraries(), eng: e, id: e.lastSnapshotID}
	snap.yielders.New = func() any { return newYielder() }
	snap.buffers.New = func() any { return new([]byte) }
	for i := range e.stripes {
		s := &e.stripes[i]
		p := &snapshotPart{stripe: s}
		for _, sp := range s.spaces {
			if sp != nil && sp.keys.len() > 0 {
				snap.Keys += int64(sp.keys.len())
				snap.FieldTTLHashes += sp.fieldTTLs
				p.spaces = append(p.spaces, sp.beginSnapshot(snap.id))
			}
		}
		snap.parts = append(snap.parts, p)
	}
	return snap, nil
}

// HasWaiters reports whether another caller is waiting for this snapshot to close in order to take its own.
func (c *Snapshot) HasWaiters() bool { return c.eng.snapshotWaiters.Load() > 0 }

// Parts returns the number of parts in the snapshot. Parts are disjoint subsets of the keys that can be read
// concurrently.
func (c *Snapshot) Parts() int { return len(c.parts) }

// Visit passes all keys of the snapshot and their values to the visitor, on the calling goroutine. It checks ctx
// periodically.
func (c *Snapshot) Visit(ctx context.Context, to Visitor) error {
	for i := range c.parts {
		if err := c.VisitPart(ctx, i, to); err != nil {
			return err
		}
	}
	return nil
}

// VisitPart passes the keys in part i of the snapshot to the visitor. Every key is in exactly one part; see Parts.
func (c *Snapshot) VisitPart(ctx context.Context, i int, to Visitor) error {
	y := c.yielders.Get().(*yielder)
	defer c.yielders.Put(y)

	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return err
		}
		var err error
		if more, err = c.parts[i].step(to); err != nil {
			return err
		}

		// The check follows the step, because a writer may have panicked just before the step got the lock. The last
		// batch could otherwise contain a partial change, and the visit would still succeed.
		if err := c.eng.Failure(); err != nil {
			return err
		}
		y.yield()
	}
	return nil
}

// EachPart calls fn with the index of every part (disjoint subset of keys) of the snapshot, on up to GOMAXPROCS
// goroutines. It returns the first error, which cancels the context of the other calls.
func (c *Snapshot) EachPart(ctx context.Context, fn func(ctx context.Context, part int) error) error {
	return c.Parallel(ctx, runtime.GOMAXPROCS(0), func(ctx context.Context, parts iter.Seq[int]) error {
		for i := range parts {
			if err := fn(ctx, i); err != nil {
				return err
			}
		}
		return nil
	})
}

// Parallel divides the snapshot's parts (disjoint subsets of keys) among up to the given number of goroutines. Each
// goroutine calls fn once, with an iterator that yields part indexes from a shared counter, so each part goes to
// one call. Parallel returns the first error, which cancels the context of the other calls. If fn panics, Parallel
// panics with a *ctxcall.PanicError once the others have returned.
func (c *Snapshot) Parallel(ctx context.Context, goroutines int, fn func(ctx context.Context, parts iter.Seq[int]) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	n := c.Parts()
	parts := func(yield func(int) bool) {
		for {
			i := int(next.Add(1)) - 1
			if i >= n || !yield(i) {
				return
			}
		}
	}

	var wg sync.WaitGroup
	var panicked atomic.Pointer[ctxcall.PanicError]
	for range min(goroutines, n) {
		wg.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					panicked.CompareAndSwap(nil, ctxcall.Recovered(v))
					cancel(nil)
				}
			}()
			if err := fn(ctx, parts); err != nil {
				cancel(err)
			}
		})
	}

	// Even after an error or a panic all goroutines must end first, because the caller will close the snapshot.
	wg.Wait()
	if p := panicked.Load(); p != nil {
		panic(p)
	}
	return context.Cause(ctx)
}

// Close releases the snapshot, whether or not it was visited. No visit may be in progress.
func (c *Snapshot) Close() {
	// A second call must not release the semaphore, which another snapshot may hold by then.
	if c.parts == nil {
		return
	}
	for _, p := range c.parts {
		p.close()
	}
	c.parts = nil

	// The semaphore is released last. A space or object has room for the state of only one snapshot, so closing a
	// part would otherwise clear that of the next one.
	<-c.eng.snapshotSem
}

// step passes the next batch of p's keys or elements to the visitor, and reports whether more remains. It holds the
// stripe's lock only while it reads the batch.
func (p *snapshotPart) step(to Visitor) (more bool, err error) {
	switch {
	case len(p.preimages) > 0:
		// Preimages come first, because the elements of a key must not be interleaved with other keys.
		img := p.preimages[0]
		more, err := img.step(to)
		if !more {
			p.preimages = p.preimages[1:]
		}
		return true, err
	case len(p.spaces) > 0:
		return true, p.readSpace(p.spaces[0], to)
	}
	return false, nil
}

// readSpace reads the next batch of keys from snap, the snapshot of one database in p's stripe. It passes packed
// entries to the visitor immediately, and queues all other values for later calls of p.step.
func (p *snapshotPart) readSpace(snap *spaceSnapshot, to Visitor) error {
	var read slab.Blocks
	p.stripe.inspect(func() {
		var more bool
		read, more = snap.read(p)
		if !more {
			p.spaces = p.spaces[1:]
		}
	})

	// The blocks are copies, so the visitor can take its time without the lock. The next read reuses their memory.
	p.used = read
	for block := range read.All(entryLength) {
		if err := p.visitPacked(snap.db, entryIn(block), to); err != nil {
			return err
		}
	}
	return nil
}

// visitPacked passes e, a copy of a packed entry of db, to the visitor.
func (p *snapshotPart) visitPacked(db int, e *Entry, to Visitor) error {
	if e.Kind() == String {
		if err := to.Key(Item{db, e.Key(), String, e.Deadline(), int64(e.form()), int64(e.valueLen)}); err != nil {
			return err
		}
		p.value[0] = e.Bytes()
		return to.Element(p.value[:]...)
	}

	w := newWorkingCopy(e.Kind(), e.Bytes(), true)
	defer w.free()
	typ := e.Kind().collectionType()
	img := preimage{
		item:  Item{db, e.Key(), e.Kind(), e.Deadline(), typ.form(w.coll), int64(w.coll.Len())},
		value: typ.visit(w.coll, true),
	}

	// A small collection is read in one step.
	_, err := img.step(to)
	return err
}

// close releases the keys and saved values of p that have not been read, so that writers stop preserving them.
func (p *snapshotPart) close() {
	p.stripe.inspect(func() {
		for _, snap := range p.spaces {
			p.preimages = append(p.preimages, snap.saved...)
			snap.end(p.stripe)
		}
	})

	// The stripe must be unlocked by now. Each preimage locks the stripe that holds its value, which is this one or,
	// after a rename, any other.
	for _, img := range p.preimages {
		img.close()
	}
	p.spaces = nil
	p.preimages = nil
}

func entryLength(block []byte) int { return entryIn(block).length() }

// spaceSnapshot tracks the entries that a space had when a snapshot was taken and that have not been read yet.
type spaceSnapshot struct {
	space  *space
	db     int // the space's database at the time of the snapshot
	id     uint32
	blocks *slab.Visit
	slot   int         // the next object slot to read
	slots  int         // number of object slots at the time of the snapshot
	saved  []*preimage // preimages of objects that were changed before they were read
}

func (sp *space) beginSnapshot(number uint32) *spaceSnapshot {
	sp.snapshot = &spaceSnapshot{
		space:  sp,
		db:     sp.db,
		id:     number,
		slots:  len(sp.keys.objects),
		blocks: sp.keys.heap.Visit(false, entryLength),
	}
	return sp.snapshot
}

// end stops the snapshot of one database in stripe s, so that writers no longer save old values for it.
func (c *spaceSnapshot) end(s *stripe) {
	c.blocks.Close()
	c.space.snapshot = nil
	s.needsCompaction = s.needsCompaction || s.sparse(c.space) // compaction was deferred during the snapshot
}

// read reads the next batch of keys from c, the snapshot of one database, and reports whether more remain. The
// stripe must be locked.
//
// The first result holds copies of the batch's packed entries. Objects are not copied.
// For each of those, read appends to p.preimages a reader that later yields the value as it was when the snapshot
// was taken.
func (c *spaceSnapshot) read(p *snapshotPart) (blocks slab.Blocks, more bool) {
	blocks, more = c.blocks.Next(p.used, batchEntries)
	if !more {
		more = c.readObjects(p)
	}

	// Writers append to c.saved under the lock, whereas the visitor uses p.preimages without it. The list is taken
	// after readObjects, which adds to it, or the last batch would be lost.
	p.preimages = append(p.preimages, c.saved...)
	c.saved = nil

	// The visit of the slab heap stays open until the objects have been read too. It keeps compactObjects from moving
	// an unread object to a slot that the snapshot has passed.
	if !more {
		c.end(p.stripe)
	}
	return blocks, more
}

// readObjects adds the next batch of objects to c.saved, each as a preimage that reads the
// value as of the snapshot. It reports whether more may remain.
func (c *spaceSnapshot) readObjects(p *snapshotPart) (more bool) {
	bytes := 0
	for n := 0; n < batchEntries && bytes < batchBytes; n++ {
		// The slice can be shorter than it was, because an index that becomes empty is reset.
		if c.slot >= min(c.slots, len(c.space.keys.objects)) {
			return false
		}

		// An object with this ID has been saved by a writer, or was added after the snapshot.
		if obj := c.space.keys.objects[c.slot]; obj != nil && obj.snapshotID != c.id {
			img := c.newPreimage(p.stripe, obj)
			c.saved = append(c.saved, img)
			bytes += img.size
		}
		c.slot++
	}
	return true
}

// snapshotState is the engine's state for snapshots.
type snapshotState struct {
	snapshotSem     chan struct{} // semaphore for the single open snapshot
	snapshotWaiters atomic.Int32  // callers waiting for snapshotSem
	lastSnapshotID  uint32        // written under all stripes
}

// prepareWrite saves the packed entry e for the open snapshot before it is overwritten in place. It returns false
// if the snapshot shares the entry's block, which must then be replaced instead.
func (sp *space) prepareWrite(k Key, e *Entry) bool {
	at, _ := sp.keys.find(k.B, k.Hash)
	return sp.keys.heap.PrepareWrite(at.Ref(), e.length())
}

// Export encodes one part (a disjoint subset of the keys) of the snapshot as chunks of effects, which
// [Recovery.Load] can load into another engine (see effect.Chunks). It calls emit with each chunk and the number of
// keys that begin in it. A string longer than 192 KiB is split into pieces of that size. Part 0 begins with the
// replication ID and offset and the function libraries.
//
// No lock is held during emit. A chunk is valid only during the call, unless emit returns ErrChunkRetained. Any
// other error from emit ends the export.
func (c *Snapshot) Export(ctx context.Context, part int, emit func(keys int, effects []byte) error) error {
	var out exporter
	buffer := c.buffers.Get().(*[]byte)
	out.SetBuffer(*buffer)
	out.Emit = func(keys int, effects []byte) error {
		err := emit(keys, effects)
		if err == ErrChunkRetained {
			// The next chunk would otherwise overwrite the one that emit has retained.
			out.SetBuffer(nil)
			return nil
		}
		return err
	}

	if part == 0 && c.ReplInfo != nil {
		if err := out.Emit(0, c.ReplInfo); err != nil {
			return err
		}
	}
	if part == 0 {
		for _, l := range c.Libraries {
			if err := out.Library([]byte(l.Name), l.Source); err != nil {
				return err
			}
		}
	}
	if err := c.VisitPart(ctx, part, &out); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err // emit may have left a call running that still reads the buffer
	}
	*buffer = out.Buffer()
	c.buffers.Put(buffer)
	return nil
}

// ErrChunkRetained is returned by the emit function of Export to take ownership of a chunk. Export then continues
// with a new buffer.
var ErrChunkRetained = errors.New("engine: internal signal: the emit function took ownership of the chunk, so Export must continue with a new buffer")

// exporter is a Visitor that encodes effects.
type exporter struct{ effect.Chunks }

func (x *exporter) Key(item Item) error {
	x.Chunks.Key(effect.KeyInfo{
		DB:       item.DB,
		Key:      item.Key,
		Kind:     int64(item.Kind),
		Deadline: item.Deadline,
		Form:     item.Form,
		Len:      item.Len,
	})
	return nil
}
