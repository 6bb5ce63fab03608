package engine

import (
	"context"
	"slices"
	"unsafe"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/engine/event"
)

// Tx is a running transaction: the stripes that it holds, and the changes that it has made. It is used by one
// goroutine, between Begin and Commit or Rollback.
type Tx struct {
	eng  *Engine
	held []*stripe  // the locked stripes, ascending by index
	one  [1]*stripe // backing array of held for a single stripe
	options
	flags
	logging  bool // a journal is attached
	mode     lookupMode
	changes  int32  // mutations recorded
	removals int32  // keys expired or evicted
	stamp    uint32 // access time for the entries looked up, or 0 for none

	now        int64 // Unix ms; 0 until Now is called
	undo       []undoRecord
	undoMemory []uint32      // memory for the copies in undo
	retained   int           // bytes that undo, events and modified keep alive
	undoKeys   map[keyID]int // bytes of inverse operations by key, or keySaved; nil while undo is small
	modified   []touch
	listeners  *listeners // nil if there are none
	shared     *sharedTx  // set if the transaction holds a shared lock
	multi      *multiTx   // set if the transaction may run several commands
	retry      *plan      // what this and earlier attempts have failed to get, or nil; see ErrRestart
	flushAll   bool       // see MarkFlushAll
	newLevel   uint8      // a feature level above the leader's that the transaction may use, or 0
	addedKeys  bool       // added has changed
	recorded   bool       // histories must be ended
	skipStats  bool       // lookups count as neither hits nor misses
	attempting bool       // a blocked command is being retried; see MustSkip
	readsOnly  bool       // see BeginReadOp
	oldKind    Kind       // the type that the current mutator found; set only if there are listeners and isNew is false
	tracker    *Tracker   // the client's tracker, or nil

	log      []byte  // encoded effects so far
	logKeyAt int     // offset in log of the last effect that includes its key
	events   []Event // queued for delivery at commit
	arena    arena   // scratch memory for results

	libraries *Libraries // nil unless the transaction has changed them
	added     []int64    // keys added to each database, if addedKeys is set; see commitCounts
	histories []*history // those of the keys that the transaction has changed
	moved     Elems      // the result of ElemsOf
	toPack    []*object  // see packLater

	verifyKey func(k Key, writes bool) // see VerifyKeys

	_ [32]byte // pads the stripe to whole cache lines
}

// options holds the settings with which a transaction begins. With at most four fields, it stays in registers.
type options struct {
	all       bool // the transaction has locked all stripes, and may use every key; never set under a lease
	reader    bool // the transaction only reads, and may share its keys with leases that do
	replaying bool // applying effects, so keys expire only through explicit deletions
	keepUndo  bool
}

// flags holds the transaction state that is cleared when a transaction begins.
type flags struct {
	flushed   bool       // all keys may have changed
	serving   bool       // serving waiters, whose keys are all locked already
	phase     phase      // the steps in progress; see Interrupted
	isNew     bool       // the current mutator's key did not exist
	nextEvent event.Name // event name that As set for the next mutator
	event     event.Name // event name of the current mutator
}

// Engine returns the engine on which the transaction runs.
func (tx *Tx) Engine() *Engine { return tx.eng }

// SetReplaying marks the transaction as applying a primary's commands. It then does not expire keys itself, because
// the primary sends an explicit deletion for each.
func (tx *Tx) SetReplaying() { tx.replaying = true }

// Replaying reports whether the transaction applies a primary's commands or logged effects.
func (tx *Tx) Replaying() bool { return tx.replaying }

// Limits returns the current thresholds for compact encodings.
func (tx *Tx) Limits() *Limits { return &tx.eng.config.Load().Limits }

// Changes returns the number of mutations in the transaction. Deleting an expired key does not count.
func (tx *Tx) Changes() int { return int(tx.changes) }

// IntN returns a uniformly random number in [0, n).
func (tx *Tx) IntN(n int) int { return tx.random().IntN(n) }

// Lookup returns the entry for k, or nil if the key does not exist, and records an access. It counts a hit or a
// miss unless the command has called ForWrite.
func (tx *Tx) Lookup(k Key) (*Entry, error) {
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, err
	}
	e, err := tx.lookupLive(s, k, false)
	if err != nil {
		return nil, err
	}

	if e == nil && tx.listeners != nil && tx.mode == reading {
		if err := tx.notifyMiss(k); err != nil {
			return nil, err
		}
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

// LookupNoTouch is like Lookup, but does not record an access. It always counts a hit or a miss. It is for commands
// that do not use the value.
func (tx *Tx) LookupNoTouch(k Key) (*Entry, error) {
	e, err := tx.LookupNoNotify(k)
	if e == nil && err == nil && tx.listeners != nil {
		if err := tx.notifyMiss(k); err != nil {
			return nil, err
		}
	}
	return e, err
}

// LookupNoNotify is like LookupNoTouch, but sends no KeyMiss event. It is for commands that inspect how a key is
// stored.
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

// LookupAs is like Lookup, but returns ErrWrongType if the key holds a value of another kind. A collection stays valid
// during the command, and reflects its changes.
func (tx *Tx) LookupAs(k Key, kind Kind) (*Entry, error) {
	e, err := tx.Lookup(k)
	switch {
	case e == nil:
		return nil, err
	case e.Kind() != kind:
		return nil, WrongType(e, kind)
	case !e.isPackedCollection():
		return e, nil
	case tx.reader || tx.readsOnly:
		return tx.workingCopyOf(e, k.Hash), nil
	}
	return tx.unpack(tx.eng.stripe(k.Hash), k, e), nil
}

// BeginReadOp declares that the next command changes no collection, so that its lookups leave small ones packed. The
// declaration holds until EndOp.
func (tx *Tx) BeginReadOp() {
	if !tx.reader {
		tx.readsOnly = true
	}
}

// LookupNoEffects is like Lookup, but affects neither statistics nor access times. It still deletes an expired key.
func (tx *Tx) LookupNoEffects(k Key) (*Entry, error) {
	s, err := tx.need(k.Hash)
	if err != nil {
		return nil, err
	}
	return tx.lookupLive(s, k, false)
}

// VerifyKeys makes tx pass each key that it looks up or writes to verify, in a build with invariant checks. The caller
// must call it with nil before the transaction ends.
func (tx *Tx) VerifyKeys(verify func(k Key, writes bool)) { tx.verifyKey = verify }

// lookupLive returns the entry for k, or nil if the key is missing or has expired. It deletes an expired key if
// mayExpire allows that, and otherwise only hides it. edited is true if the caller is about to write the key.
//
// A transaction that replays a primary's changes gets the expired entry, because the primary logs every deletion
// explicitly.
func (tx *Tx) lookupLive(s *stripe, k Key, edited bool) (e *Entry, err error) {
	if invariants.Enabled && tx.verifyKey != nil {
		tx.verifyKey(k, edited)
	}
	e = s.lookup(k)
	switch {
	case e == nil:
		if tx.eng.Partial() {
			err = tx.checkKeyFilter(k)
		}
	case tx.replaying:
	case e.Deadline() != 0 && tx.keyCutoff(k.Hash, k.DB) > e.Deadline():
		err = tx.expireOnLookup(s, k, e, edited)
		e = nil
	case e.hasFieldTTLs() && tx.hidesHash(e, edited):
		e = nil
	}
	if k.Elems != nil && err == nil && !tx.foundElems(e, k.Elems) {
		return nil, ErrUnchecked
	}
	return e, err
}

// expireOnLookup deletes e, the expired entry of k, if mayExpire allows that.
func (tx *Tx) expireOnLookup(s *stripe, k Key, e *Entry, edited bool) error {
	if !tx.mayExpire(s, k.Hash, edited) {
		return nil
	}
	if err := tx.needExclusive(); err != nil {
		return err
	}
	tx.deleteExpired(s, k, e)
	return nil
}

// mayExpire reports whether the transaction may delete the key with the given hash, or its fields, once they have
// expired. edited is true if it is about to write the key.
func (tx *Tx) mayExpire(s *stripe, hash uint64, edited bool) bool {
	e := tx.eng
	switch {
	case s.isShared(hash): // a View may have seen the key before it expired, or may be reading it without the lock
		return false
	case tx.retry != nil && tx.retry.willShare: // other readers would see the deletion before the commit
		return false
	case e.replica.Load(): // the primary sends the deletion
		return edited && e.writable.Load()
	}
	return edited || e.expiryPaused.Load() == 0
}

// deleteExpired deletes e, the expired entry of k, and counts the expiration.
func (tx *Tx) deleteExpired(s *stripe, k Key, e *Entry) {
	if invariants.Enabled {
		tx.checkExpired(k, e)
	}
	was := tx.phase
	tx.phase |= editing
	s.stats.expired++
	if tx.keepUndo {
		tx.onUndo(func() { s.stats.expired-- })
	}
	tx.removals++

	tracker := tx.tracker
	tx.tracker = nil // an expiration is not the client's own change
	tx.remove(s, k, e, event.Expired)
	tx.tracker = tracker
	tx.phase = was
}

// CanWriteBack reports whether a read command may modify a value in order to cache a computed result, as PFCOUNT
// does. It always reports true for a transaction that replays a primary's commands. Otherwise it reports false if
// the transaction may share the key, if the engine is a replica, or if writes are currently paused, delayed, or
// rejected because of a disk error.
func (tx *Tx) CanWriteBack() bool {
	e := tx.eng
	if tx.reader && slices.ContainsFunc(tx.held, func(s *stripe) bool { return s.reserved != nil }) {
		return false
	}
	if tx.replaying {
		return true
	}
	if tx.shared != nil || e.replica.Load() {
		return false
	}
	return e.expiryPaused.Load() == 0 && e.diskErr.Load() == nil && !e.MustWaitToWrite()
}

// edit prepares key for a change; every mutator calls it first, and recordChange afterwards. It looks up key, checks
// its kind unless kind is None, locks the keys that commands blocked on key need, and prepares copy-on-write and
// undo. It returns the stripe and the entry, which is nil if the key does not exist.
func (tx *Tx) edit(key Key, kind Kind) (*stripe, *Entry, error) {
	if invariants.Enabled && tx.shared != nil {
		panic("engine: attempt to modify a key in a shared read-only transaction")
	}
	tx.event = tx.nextEvent
	tx.nextEvent = event.None
	tx.phase |= editing
	if tx.eng.demoted && tx.Demoted() {
		return nil, nil, tx.eng.ReplicaError()
	}

	s, err := tx.need(key.Hash)
	if err != nil {
		return nil, nil, err
	}
	entry, err := tx.lookupLive(s, key, true)
	if err != nil {
		return nil, nil, err
	}
	tx.isNew = entry == nil
	if entry != nil && tx.mode != writingFound {
		tx.recordAccess(s, entry)
	}

	if entry != nil && kind != None && entry.Kind() != kind {
		return nil, nil, WrongType(entry, kind)
	}
	if err := tx.RequireFeatureLevel(kind.level()); err != nil {
		return nil, nil, err
	}
	if err := tx.lockWaiterKeys(s, key); err != nil {
		return nil, nil, err
	}

	if entry != nil {
		if tx.listeners != nil {
			tx.oldKind = entry.Kind()
		}
		if kind != None { // with None the value is replaced, not changed in place
			entry = tx.unpack(s, key, entry)
			if entry.shared() {
				s.unshare(entry.asObject())
			}
		}
		if !entry.packed() {
			s.savePreimage(entry.asObject())
		}
		if tx.keepUndo {
			tx.prepareUndo(s, key, entry)
		}
	}
	return s, entry, nil
}

// create inserts the collection coll at the new key k, and returns its entry. coll may be copied into the entry, so
// from then on the caller must use the entry's collection instead. The caller must add elements to it before
// calling recordChange.
func (tx *Tx) create(s *stripe, k Key, kind Kind, coll Collection) *Entry {
	return tx.createWithAccess(s, k, kind, coll, tx.initialAccess(k))
}

// createWithAccess inserts the collection coll at k with the given access field (eviction metadata), and returns
// its entry. Unlike create, it lets a key that is overwritten keep its metadata.
func (tx *Tx) createWithAccess(s *stripe, k Key, kind Kind, coll Collection, access uint32) *Entry {
	obj := kind.collectionType().newObject(coll)
	obj.init(k, kind, access)
	obj.checkState().typ = k.elemType()
	tx.link(s, k, obj)
	return &obj.Entry
}

// link inserts obj at k, and logs an undo record that removes it.
func (tx *Tx) link(s *stripe, k Key, obj *object) {
	if tx.keepUndo {
		tx.saveKey(s, k, nil)
	}
	s.link(obj, k.DB)
}

// ctxDone reports whether ctx is done. It recognizes context.Background by the first word of the interface value,
// because calling Err would take a tenth of the time of a short read.
func ctxDone(ctx context.Context) bool { return itabOf(ctx) != backgroundItab && ctx.Err() != nil }

func itabOf(ctx context.Context) uintptr { return *(*uintptr)(unsafe.Pointer(&ctx)) }

var backgroundItab = itabOf(context.Background())
