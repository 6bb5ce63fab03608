package engine

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/event"
)

// Tx is a running transaction: the stripes it holds, and what it has done.
// One goroutine uses it, between Begin and Commit or Rollback.
type Tx struct {
	eng  *Engine
	held []*stripe  // ascending by index
	one  [1]*stripe // what held is as long as one is enough
	flags
	mode     lookupMode
	changes  int32  // mutations noted
	removals int32  // keys dropped by time or for room
	stamp    uint32 // access stamp for entries that are found, 0 for none

	now       int64 // unix ms, 0 until asked for
	undo      []func()
	retained  int           // bytes that undo, events and touched keep alive
	undoKeys  map[keyID]int // bytes of inverse operations by key, or keySaved; nil while undo is small
	modified  []touch
	listeners *listeners // who listens, nil for nobody
	shared    *sharedTx  // of which it is part if others read beside it
	want      *stripe    // what a failed growth needs
	wantAll   bool       // every stripe is needed, but could not be had
	skipStats bool       // lookups count as neither hits nor misses
	tracker   *Tracker   // for whom the transaction works, if it is one

	log    []byte // effects so far
	logDB  int    // and the key of the last one
	logKey []byte
	events []Event // so far
	arena  arena   // of results

	_ [40]byte // pads the stripe to whole cache lines
}

// flags are what a transaction begins with, and what it is in the middle of.
type flags struct {
	all       bool // every stripe is held
	replaying bool // effects are applied: they alone say which key's time has come
	keepUndo  bool
	logging   bool       // a journal is attached
	flushed   bool       // all keys may have changed
	flushAll  bool       // see Emptied
	serving   bool       // waiters are served, for whom it has all that they can touch
	phase     phase      // the steps in progress; see Interrupted
	isNew     bool       // the mutator's key was not there
	nextEvent event.Name // what As says of the next mutator
	event     event.Name // and of this one
}

// Engine is the engine the transaction runs on.
func (tx *Tx) Engine() *Engine { return tx.eng }

// Now is the time of the transaction in unix milliseconds. The clock is read
// once, at the first call, and the time stands still from then on.
func (tx *Tx) Now() int64 {
	if tx.now == 0 {
		tx.now = tx.eng.Now()
	}
	return tx.now
}

// SetReplaying makes the transaction one that does what a primary has done, which tells of every key whose time has
// come.
func (tx *Tx) SetReplaying() { tx.replaying = true }

// Replaying reports whether it is such a one.
func (tx *Tx) Replaying() bool { return tx.replaying }

// SetNow fixes the transaction's time, as replay needs.
func (tx *Tx) SetNow(ms int64) { tx.now = ms }

// Limits are the packing thresholds in force.
func (tx *Tx) Limits() *Limits { return &tx.eng.config.Load().Limits }

// Changes is how many mutations were noted. Dropping an expired key does not count.
func (tx *Tx) Changes() int { return int(tx.changes) }

// IntN draws a uniform random number in [0, n).
func (tx *Tx) IntN(n int) int { return tx.random().IntN(n) }

// Lookup looks the key up for a command that uses its value, and marks the entry as used.
// It counts a hit or a miss unless the command looks in order to write (ForWrite). It
// returns nil if there is no such key.
func (tx *Tx) Lookup(k Key) (*Entry, error) {
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, err
	}
	e, err := tx.lookupLive(s, k, false)
	if err != nil {
		return nil, err
	}
	if e == nil && tx.listeners != nil && tx.mode == reading && tx.notifyMiss(k) {
		return nil, ErrRestart
	}
	if tx.mode == reading {
		tx.countLookup(s, e)
	} else {
		tx.mode = writingFound
	}
	if e != nil {
		tx.recordAccess(s, e)
	}
	return e, nil
}

// LookupNoTouch is Find for a command that asks about the key alone: it counts a hit or a miss,
// but does not mark the entry as used.
func (tx *Tx) LookupNoTouch(k Key) (*Entry, error) {
	e, err := tx.LookupNoNotify(k)
	if e == nil && err == nil && tx.listeners != nil && tx.notifyMiss(k) {
		return nil, ErrRestart
	}
	return e, err
}

// LookupNoNotify is Look for a command that asks how the store keeps the key: nobody hears that it is missing.
func (tx *Tx) LookupNoNotify(k Key) (*Entry, error) {
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, err
	}
	e, err := tx.lookupLive(s, k, false)
	if err == nil {
		tx.countLookup(s, e)
	}
	return e, err
}

// LookupAs is Find for a command that works on one kind of value; another kind is
// ErrWrongType.
func (tx *Tx) LookupAs(k Key, kind Kind) (*Entry, error) {
	e, err := tx.Lookup(k)
	if e != nil && e.Kind() != kind {
		return nil, WrongType(e, kind)
	}
	return e, err
}

// LookupNoEffects looks the key up without a trace in statistics or access times.
func (tx *Tx) LookupNoEffects(k Key) (*Entry, error) {
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, err
	}
	return tx.lookupLive(s, k, false)
}

// lookupLive returns the entry if it is there and its time has not come. A primary
// drops an expired entry; a replica only hides it, and so does a frozen engine unless the
// key is edited. Effects see all there is: the primary has told of every key that it
// dropped before.
func (tx *Tx) lookupLive(s *stripe, k Key, edited bool) (*Entry, error) {
	e := s.lookup(k)
	if e == nil && tx.eng.Partial() {
		return nil, tx.checkKeyFilter(k)
	}
	if e == nil || tx.replaying {
		return e, nil
	}
	if at := e.Deadline(); at == 0 || tx.expiryCutoff() <= at {
		return e, nil
	}
	switch {
	case tx.eng.readOnly(), !edited && (tx.eng.replica.Load() || tx.eng.expiryPaused.Load() > 0):
	case tx.shared != nil:
		return nil, ErrRestart
	default:
		tx.deleteExpired(s, k, e)
	}
	return nil, nil
}

// deleteExpired deletes an entry whose time has come.
func (tx *Tx) deleteExpired(s *stripe, k Key, e *Entry) {
	was := tx.phase
	tx.phase |= editing
	s.stats.expired++
	if tx.keepUndo {
		tx.onUndo(func() { s.stats.expired-- })
	}
	tx.removals++
	by := tx.tracker
	tx.tracker = nil // time has made the change
	tx.remove(s, k, e, event.Expired)
	tx.tracker, tx.phase = by, was
}

// CanWriteBack reports whether a command that only reads may write what it has worked out into
// the value, as PFCOUNT does: not on a replica, unless its primary has done so, and not where a writer would
// have to wait.
func (tx *Tx) CanWriteBack() bool {
	e := tx.eng
	return tx.replaying || tx.shared == nil && !e.replica.Load() && e.expiryPaused.Load() == 0 && e.diskErr.Load() == nil && !e.MustWaitToWrite()
}

// edit is the first half of a mutator: it finds the entry to change, checks its
// kind, and makes sure that whoever waits for the key can be served. It returns
// nil if there is no such key.
func (tx *Tx) edit(k Key, kind Kind) (*stripe, *Entry, error) {
	if invariants.Enabled && tx.shared != nil {
		panic("engine: a transaction that only reads is to change something")
	}
	tx.event, tx.nextEvent = tx.nextEvent, event.None
	tx.phase |= editing
	if tx.eng.demoted && tx.Demoted() {
		return nil, nil, ErrReplica
	}
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, nil, err
	}
	e, err := tx.lookupLive(s, k, true)
	if err != nil {
		return nil, nil, err
	}
	tx.isNew = e == nil
	if e != nil && tx.mode != writingFound {
		tx.recordAccess(s, e)
	}
	if e != nil && kind != None && e.Kind() != kind {
		return nil, nil, WrongType(e, kind)
	}
	if err := tx.lockWaiterKeys(s, k); err != nil {
		return nil, nil, err
	}
	if e != nil {
		if kind != None && e.shared() { // or else the value is not changed but replaced
			s.unshare(e.asObject())
		}
		if !e.packed() {
			s.savePreimage(e.asObject())
		}
		if tx.keepUndo {
			tx.prepareUndo(s, k, e)
		}
	}
	return s, e, nil
}

// create links a new box, which takes the collection over: only the entry's own is valid
// from now on. The mutator fills it before it notes the change.
func (tx *Tx) create(s *stripe, k Key, kind Kind, coll Collection) *Entry {
	return tx.createWithAccess(s, k, kind, coll, tx.initialAccess(k))
}

// createWithAccess is create for a key that was there with another value.
func (tx *Tx) createWithAccess(s *stripe, k Key, kind Kind, coll Collection, access uint32) *Entry {
	b := kind.collectionType().newObject(coll)
	b.init(k, kind, access)
	tx.link(s, k, b)
	return &b.Entry
}

// link puts a box into a database, for rollback to take it out again.
func (tx *Tx) link(s *stripe, k Key, b *object) {
	if tx.keepUndo {
		tx.saveKey(s, k, nil)
	}
	s.link(b, k.DB)
}

// ctxDone reports whether a context has ended. It knows context.Background, which never does, by the
// first word of the interface: to ask it takes a tenth of the time of a short read.
func ctxDone(ctx context.Context) bool { return itabOf(ctx) != backgroundItab && ctx.Err() != nil }

func itabOf(ctx context.Context) uintptr { return *(*uintptr)(unsafe.Pointer(&ctx)) }

var backgroundItab = itabOf(context.Background())
