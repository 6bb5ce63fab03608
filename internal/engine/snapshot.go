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

// A cut is the state of all databases between two transactions. It can be visited for as
// long as it takes, while other transactions go on:
//
//	tx, tx, tx │ tx, tx, tx ...          writers
//	           │
//	          cut ▸ ▸ ▸ ▸ ▸ ▸ ▸ ▸        visitor: a few entries under a lock, then the next
//
// Taking it holds the whole store for a moment, in which every space gets a spaceSnapshot that
// says what the visitor has not read yet. Whoever changes such an entry saves it first, as
// it is:
//
//	packed string   a copy of its block, which the heap makes (slab.Visit)
//	long string     the memory itself; a page of it before bytes in it are changed
//	small value     a copy
//	hash, set, zset a visit of its dict begins: a copy of each entry that is changed
//	list            its blocks: whoever changes one saves it, and copies what is in it before
//
// What is saved of a value in a box is an image. It stays readable wherever the box goes
// meanwhile, and when it is deleted. Who visits reads what was saved with the rest.
//
// No lock is held for more than 32 entries, or 16 KiB and the last of them, and no writer
// copies more than one block or page (64 KiB) for each element it changes; but LREM, which
// looks at all elements, saves all blocks. While no cut is visited, a change costs a look
// at a nil pointer.

// Snapshot is the content of all databases at one position. Each of its parts is visited by
// one goroutine at a time, different ones at once. Close ends it.
type Snapshot struct {
	Position       int64 // of the last transaction that it contains
	Keys           int64 // how many it contains, those included whose time has come
	FieldTTLHashes int64 // hashes among them with fields that have deadlines

	Libraries Libraries // of functions
	Bookmark  []byte    // is exported with it, if whoever has taken it sets one: see Tx.Bookmark

	eng   *Engine
	id    uint32
	parts []*snapshotPart
}

// Item is a key of a cut.
type Item struct {
	DB       int
	Key      []byte
	Kind     Kind
	Deadline int64 // unix ms, 0 for none
	Form     int64 // of a string and a stream, as effects have it; 1 of a large sorted set, and of a hash with fields that have deadlines
	Len      int64 // elements that it has, bytes of a string
}

// Visitor is told what a cut contains. Everything is borrowed for the call. No lock is
// held. An error ends the visit.
type Visitor interface {
	// Key begins a key. Its elements follow, before the next one of the part.
	Key(Item) error
	// Element is one of the key, in the parts that Entry.Each has. Lists are in order; a
	// string longer than 64 KiB comes in pieces of that, in order.
	Element(parts ...[]byte) error
}

// snapshotPart is what one stripe had.
type snapshotPart struct {
	stripe    *stripe
	spaces    []*spaceSnapshot // still to be read
	preimages []*preimage      // still to be handed on
	used      slab.Blocks
	value     [1][]byte // of the string that is handed on
}

// What a visitor reads under one lock: so many entries, or copies of so many bytes and of
// what begins before them.
const (
	batchEntries = 32
	batchBytes   = 16 << 10
)

// TrySnapshot takes a cut. Only one can be open at a time: ErrSnapshotInProgress if there is another. It holds
// the whole store for O(stripes * databases).
func (e *Engine) TrySnapshot() (*Snapshot, error) {
	select {
	case e.snapshotSem <- struct{}{}:
		return e.takeSnapshot(context.Background(), nil)
	default:
		return nil, ErrSnapshotInProgress
	}
}

// Snapshot is Cut that waits for its turn while another cut is open, unless ctx ends
// before. Who waits is served in the order of the calls.
func (e *Engine) Snapshot(ctx context.Context) (*Snapshot, error) { return e.SnapshotWith(ctx, nil) }

// SnapshotWith is Snapshot that calls at, unless it is nil, while the cut holds the whole store.
func (e *Engine) SnapshotWith(ctx context.Context, at func(*Tx)) (*Snapshot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	e.snapshotWaiters.Add(1)
	defer e.snapshotWaiters.Add(-1)
	select {
	case e.snapshotSem <- struct{}{}:
		return e.takeSnapshot(ctx, at)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// takeSnapshot takes a cut for a caller who has the turn, which he gives back if it fails.
func (e *Engine) takeSnapshot(ctx context.Context, at func(*Tx)) (c *Snapshot, err error) {
	defer func() {
		if c == nil {
			<-e.snapshotSem
		}
	}()
	tx, err := e.begin(ctx, nil, true, false)
	if err != nil {
		return nil, err
	}
	defer tx.End()
	if err := e.Failure(); err != nil {
		return nil, err
	}
	if at != nil {
		at(tx)
	}
	if e.lastSnapshotID++; e.lastSnapshotID == 0 {
		e.lastSnapshotID++ // boxes that no cut has seen have the number 0
	}
	c = &Snapshot{Position: tx.Position(), Libraries: e.Libraries(), eng: e, id: e.lastSnapshotID}
	for i := range e.stripes {
		s := &e.stripes[i]
		p := &snapshotPart{stripe: s}
		for _, sp := range s.spaces {
			if sp != nil && sp.keys.len() > 0 {
				c.Keys += int64(sp.keys.len())
				c.FieldTTLHashes += sp.fieldTTLs
				p.spaces = append(p.spaces, sp.beginSnapshot(c.id))
			}
		}
		c.parts = append(c.parts, p)
	}
	return c, nil
}

// HasWaiters reports whether somebody waits for the end of the cut, to take another.
func (c *Snapshot) HasWaiters() bool { return c.eng.snapshotWaiters.Load() > 0 }

// Parts is how many parts there are.
func (c *Snapshot) Parts() int { return len(c.parts) }

// Visit visits all parts, one after another. It looks at ctx now and then.
func (c *Snapshot) Visit(ctx context.Context, to Visitor) error {
	for i := range c.parts {
		if err := c.VisitPart(ctx, i, to); err != nil {
			return err
		}
	}
	return nil
}

// VisitPart visits one part. Every key is in one of them.
func (c *Snapshot) VisitPart(ctx context.Context, i int, to Visitor) error {
	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return err
		}
		var err error
		if more, err = c.parts[i].step(to); err != nil {
			return err
		}
		if err := c.eng.Failure(); err != nil {
			return err
		}
	}
	return nil
}

// EachPart calls fn with every part, as many at once as there are processors, and returns
// its first error, which ends the ctx of the others.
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

// Parallel shares the parts out among so many goroutines: each calls fn once, with those whose
// turn it is. It returns their first error, which ends the ctx of the others. If fn panics, Parallel panics
// with a *foreign.PanicError once the others have returned.
func (c *Snapshot) Parallel(ctx context.Context, goroutines int, fn func(ctx context.Context, parts iter.Seq[int]) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	n := c.Parts()
	parts := func(yield func(int) bool) {
		for i := int(next.Add(1)) - 1; i < n && yield(i); i = int(next.Add(1)) - 1 {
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
	wg.Wait()
	if p := panicked.Load(); p != nil {
		panic(p)
	}
	return context.Cause(ctx)
}

// Close ends the cut, visited or not. Nobody visits it.
func (c *Snapshot) Close() {
	if c.parts == nil {
		return
	}
	for _, p := range c.parts {
		p.close()
	}
	c.parts = nil
	<-c.eng.snapshotSem
}

// step hands on what it reads under one lock, and reports whether there is more.
func (p *snapshotPart) step(to Visitor) (more bool, err error) {
	switch {
	case len(p.preimages) > 0:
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

// readSpace reads some keys of a space: strings are handed on, images put by.
func (p *snapshotPart) readSpace(c *spaceSnapshot, to Visitor) error {
	var read slab.Blocks
	p.stripe.inspect(func() {
		var more bool
		if read, more = c.read(p); !more {
			p.spaces = p.spaces[1:]
		}
	})
	p.used = read
	for block := range read.All(entryLength) {
		e := entryIn(block)
		err := to.Key(Item{c.db, e.Key(), String, e.Deadline(), int64(e.form()), int64(e.valueLen)})
		if err == nil {
			p.value[0] = e.Bytes()
			err = to.Element(p.value[:]...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// close lets go of what was not read.
func (p *snapshotPart) close() {
	p.stripe.inspect(func() {
		for _, c := range p.spaces {
			p.preimages = append(p.preimages, c.saved...)
			c.end(p.stripe)
		}
	})
	for _, img := range p.preimages {
		img.close()
	}
	p.spaces, p.preimages = nil, nil
}

func entryLength(block []byte) int { return entryIn(block).length() }

// spaceSnapshot is what a space had at a cut and was not read yet.
type spaceSnapshot struct {
	space   *space
	db      int // that the space was
	id      uint32
	strings *slab.Visit
	slot    int         // the next box
	slots   int         // how many there were
	saved   []*preimage // of boxes that were changed before their turn
}

func (sp *space) beginSnapshot(number uint32) *spaceSnapshot {
	sp.snapshot = &spaceSnapshot{
		space: sp, db: sp.db, id: number, slots: len(sp.keys.objects),
		strings: sp.keys.heap.Visit(false, entryLength),
	}
	return sp.snapshot
}

// end makes the space one that is not visited.
func (c *spaceSnapshot) end(s *stripe) {
	c.strings.Close()
	c.space.snapshot = nil
	s.needsCompaction = s.needsCompaction || s.sparse(c.space) // compaction was deferred during the snapshot
}

// read takes what one lock is held for. The images go to the part.
func (c *spaceSnapshot) read(p *snapshotPart) (strings slab.Blocks, more bool) {
	if strings, more = c.strings.Next(p.used, batchEntries); !more {
		more = c.readObjects(p)
	}
	p.preimages = append(p.preimages, c.saved...)
	c.saved = nil
	if !more {
		c.end(p.stripe)
	}
	return strings, more
}

// readObjects makes images of some boxes in turn.
func (c *spaceSnapshot) readObjects(p *snapshotPart) (more bool) {
	for n, bytes := 0, 0; n < batchEntries && bytes < batchBytes; n++ {
		if c.slot >= min(c.slots, len(c.space.keys.objects)) {
			return false
		}
		if b := c.space.keys.objects[c.slot]; b != nil && b.snapshotID != c.id {
			img := c.newPreimage(p.stripe, b)
			c.saved = append(c.saved, img)
			bytes += img.size
		}
		c.slot++
	}
	return true
}

// snapshotState is the engine's part in cuts.
type snapshotState struct {
	snapshotSem     chan struct{} // has room for the one cut that is open
	snapshotWaiters atomic.Int32  // who wait for it
	lastSnapshotID  uint32        // how many there were; changed under all stripes
}

// prepareWrite makes sure that a cut gets the packed string that is about to be written to.
func (sp *space) prepareWrite(k Key, e *Entry) {
	at, _ := sp.keys.find(k.B, k.Hash)
	sp.keys.heap.PrepareWrite(at.Ref(), e.length())
}

// Export visits a part and calls emit with chunks of effects that make its keys, and
// with how many keys begin in each: see effect.Chunks, and Recovery.Load, by which they
// come into another engine. A string of more than one page (64 KiB) is built of pages.
// Chunks are borrowed for the call, which is made while no lock is held. An error of emit
// ends the visit, but for ErrChunkRetained. The first part begins with the libraries of functions.
func (c *Snapshot) Export(ctx context.Context, part int, emit func(keys int, effects []byte) error) error {
	var x exporter
	x.Emit = func(keys int, effects []byte) error {
		err := emit(keys, effects)
		if err == ErrChunkRetained {
			x.SetBuffer(nil)
			return nil
		}
		return err
	}
	if part == 0 && c.Bookmark != nil {
		if err := x.Emit(0, c.Bookmark); err != nil {
			return err
		}
	}
	if part == 0 {
		for _, l := range c.Libraries {
			if err := x.Library([]byte(l.Name), l.Source); err != nil {
				return err
			}
		}
	}
	if err := c.VisitPart(ctx, part, &x); err != nil {
		return err
	}
	return x.Flush()
}

// ErrChunkRetained says that emit keeps the bytes of a chunk: the next one is in other memory.
var ErrChunkRetained = errors.New("engine: the chunk was kept")

// exporter is a visitor that writes effects.
type exporter struct{ effect.Chunks }

func (x *exporter) Key(i Item) error {
	x.Chunks.Key(effect.KeyInfo{DB: i.DB, Key: i.Key, Kind: int64(i.Kind), Deadline: i.Deadline, Form: i.Form, Len: i.Len})
	return nil
}
