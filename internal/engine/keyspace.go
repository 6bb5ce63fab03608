package engine

import (
	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// remove deletes e, the entry of k, logs the effect, and queues the notifications, with reason as the event.
func (tx *Tx) remove(s *stripe, k Key, e *Entry, reason event.Name) {
	tx.recordRemoval(s, k, e, reason)
	tx.unlink(s, k, e)
}

// recordRemoval logs the effect and queues the notifications for deleting e, which must not be unlinked yet.
func (tx *Tx) recordRemoval(s *stripe, k Key, e *Entry, reason event.Name) {
	if invariants.Enabled {
		tx.checkChange(s, k)
	}
	if tx.listeners != nil {
		tx.notifyRemoval(reason, e, k)
	}
	if tx.mayRecord(s) {
		tx.recordOp(s, &k, effect.Delete)
	}
	tx.logEffect(k, effect.Delete, nil, nil)
	tx.signalModified(s, k)
}

// Delete removes the key and reports whether it existed. (DEL)
func (tx *Tx) Delete(k Key) (bool, error) { return tx.delete(k, func(*Entry) {}) }

// Unlink is like Delete, but also counts a large value as lazily freed, as Redis does. The garbage collector frees
// the memory in the background in either case. (UNLINK)
func (tx *Tx) Unlink(k Key) (bool, error) {
	return tx.delete(k, func(e *Entry) {
		if e.worthLazyFree() {
			tx.CountLazyFreed(1)
		}
	})
}

func (tx *Tx) delete(k Key, before func(*Entry)) (bool, error) {
	s, e, err := tx.edit(k, None)
	if err != nil || e == nil {
		return false, err
	}
	before(e)
	if tx.appliesExpiration(e.Deadline()) {
		tx.removals++
	} else {
		tx.changes++
	}
	tx.remove(s, k, e, event.Del)
	return true, nil
}

// SetDeadline sets the key's expiration time in Unix milliseconds, or removes its TTL if deadline is 0. It reports
// whether the key exists. (PEXPIREAT, PERSIST)
func (tx *Tx) SetDeadline(k Key, deadline int64) (bool, error) {
	s, e, err := tx.edit(k, None)
	if err != nil || e == nil {
		return false, err
	}
	tx.saveDeadline(s, k, e)
	e = s.setDeadline(&k, e, deadline)
	tx.recordChange(s, k, e, effect.Deadline, []int64{deadline})
	return true, nil
}

// setDeadline sets the expiration time of e, the entry of k, and returns the entry, which may have moved.
func (s *stripe) setDeadline(k *Key, e *Entry, deadline int64) *Entry {
	if e.packed() {
		spec := specOf(e)
		spec.deadline = deadline
		return s.pack(*k, e, spec, e.Bytes())
	}
	e.asObject().deadline = deadline
	s.schedule(e.asObject())
	return e
}

// saveDeadline logs an undo record that restores the expiration time of e.
func (tx *Tx) saveDeadline(s *stripe, k Key, e *Entry) {
	switch {
	case !tx.needsUndo(k):
	case e.packed():
		tx.saveKey(s, k, e)
	default:
		tx.logInverse(undoRecord{op: undoDeadline, entry: e, n: e.Deadline()}, 0)
	}
}

// Rename moves the value and TTL of src to dst, replacing any value at dst. It reports whether src exists. The keys
// may be in different databases. (RENAME, MOVE)
func (tx *Tx) Rename(src, dst Key) (bool, error) {
	s, e, err := tx.edit(src, None)
	if err != nil || e == nil {
		return false, err
	}
	if src.DB == dst.DB && string(src.B) == string(dst.B) {
		return true, nil
	}
	dstStripe, old, err := tx.edit(dst, None)
	if err != nil {
		return false, err
	}

	// The new name may not allow a collection to be packed.
	e = tx.unpack(s, src, e)
	if s.hasCursors() {
		tx.beforeRename(s, src, e, dst)
	}
	if old != nil {
		tx.unlink(dstStripe, dst, old)
	}
	kind := e.Kind()
	tx.recordModification(e)
	if e.dueAt() != 0 {
		tx.inheritTime(dst, src)
	}
	tx.move(s, src, e, dstStripe, dst)

	tx.changes++
	tx.recordOp(s, &src, effect.Rename)
	tx.recordOp(dstStripe, &dst, effect.Rename)
	tx.logEffect(src, effect.Rename, []int64{int64(dst.DB)}, [][]byte{dst.B})
	tx.signalModified(s, src)
	tx.signalModified(dstStripe, dst)
	if tx.listeners != nil {
		tx.notifyRename(src, dst, kind)
	}
	return true, nil
}

// move moves the entry e from the key src in srcStripe to the key dst in dstStripe. dst must not exist. e must be
// an object, which moves in O(1), or a packed string, which is copied.
func (tx *Tx) move(srcStripe *stripe, src Key, e *Entry, dstStripe *stripe, dst Key) {
	if !e.packed() {
		was := e.asObject()
		obj := was.renamed(dst)
		needed := tx.needsUndo(src)
		tx.unlink(srcStripe, src, e)
		tx.clearPreimage(was)
		tx.link(dstStripe, dst, obj)
		tx.packLater(obj)
		if needed { // a rollback returns this value to src, so changes to it must be logged
			delete(tx.undoKeys, keyID{dst.DB, obj.key})
		}
		return
	}

	was := e.detach()
	tx.unlink(srcStripe, src, e)
	spec := specOf(was)
	spec.key = dst.B
	if tx.keepUndo {
		tx.saveKey(dstStripe, dst, nil)
	}
	if tx.eng.canPack(dst.B, spec.valueLen) {
		dstStripe.add(dst, spec, was.Bytes())
	} else {
		dstStripe.link(newLongString(dst, spec, was.Bytes(), false), dst.DB)
	}
}

// clearPreimage sets obj.preimage, the old version of obj's value that a snapshot is reading, to nil. It is called
// after a rename has moved the value from obj to a new object, and a rollback restores the pointer.
//
// Clearing the pointer prevents a memory leak. obj and the value can share one allocation, so the discarded obj may
// stay in memory for as long as the value, and would keep the preimage alive too.
func (tx *Tx) clearPreimage(obj *object) {
	img := obj.preimage
	if img == nil {
		return
	}
	obj.preimage = nil
	if tx.keepUndo {
		tx.onUndo(func() { obj.preimage = img })
	}
}

// renamed returns a new object with the key k and the value of b.
func (b *object) renamed(k Key) *object {
	moved := new(object)
	moved.init(k, b.Kind(), b.access)
	moved.setForm(b.form())
	moved.coll = b.coll
	moved.str = b.str
	moved.deadline = b.deadline
	moved.shared = b.shared
	moved.preimage = b.preimage
	moved.movedOut = b.coll != nil && b.Kind().collectionType().embeds()
	return moved
}

// CopyKey stores a copy of e, the entry of src, at dst, with the same TTLs and encoding. It replaces any previous
// value. (COPY)
func (tx *Tx) CopyKey(src Key, e *Entry, dst Key) (err error) {
	expires := e.dueAt() != 0 // the change may move e
	if e.Kind() == String {
		err = tx.putString(dst, e.Bytes(), e.Deadline(), e.form())
	} else {
		err = tx.Replace(dst, e.Kind(), e.CloneCollection(), e.Deadline())
	}
	if err == nil && expires {
		tx.inheritTime(dst, src)
	}
	return err
}

// Replace stores coll at key, replacing any previous value, and takes ownership of it. An empty collection deletes
// the key.
func (tx *Tx) Replace(key Key, kind Kind, coll Collection, deadline int64) error {
	s, old, err := tx.edit(key, None)
	if err != nil {
		return err
	}
	if coll.Len() == 0 {
		_, err := tx.Delete(key)
		return err
	}
	form := kind.collectionType().form(coll)
	if err := tx.RequireFeatureLevel(effect.ValueLevel(int64(kind), form)); err != nil {
		return err
	}

	ChooseEncoding(key, coll)
	access := tx.accessOf(key, old)
	if old != nil {
		tx.unlink(s, key, old)
	}
	e := tx.createWithAccess(s, key, kind, coll, access)
	e.asObject().deadline = deadline
	s.schedule(e.asObject())

	var elements [][]byte
	if tx.logging {
		e.Each(func(parts ...[]byte) { elements = append(elements, parts...) })
	}
	tx.recordChange(s, key, e, effect.Replace, []int64{int64(kind), deadline, form}, elements...)
	return nil
}

// FlushDB deletes every key of db and returns their number. It locks all stripes. (FLUSHDB)
func (tx *Tx) FlushDB(db int) (int64, error) {
	if err := tx.NeedAll(); err != nil {
		return 0, err
	}

	tx.phase |= editing
	n := tx.Len(db)
	tx.recordReplacement(db)
	tx.untrackAll()
	tx.undoKeys = nil // the names now refer to other keys
	for i := range tx.eng.stripes {
		s := &tx.eng.stripes[i]
		if sp := s.space(db); sp != nil {
			tx.signalDB(s, db)
			s.charge(-sp.mem)
			tx.setSpace(s, db, nil)
			if tx.keepUndo {
				tx.retained += int(sp.mem)
				tx.onUndo(func() {
					tx.setSpace(s, db, sp)
					s.charge(sp.mem)
				})
			}
		}
	}

	tx.changes++
	tx.logEffect(Key{DB: db}, effect.FlushDB, nil, nil)
	return n, nil
}

// SwapDB exchanges the contents of databases a and b. It locks all stripes. (SWAPDB)
func (tx *Tx) SwapDB(a, b int) error {
	if err := tx.NeedAll(); err != nil {
		return err
	}

	tx.phase |= editing
	tx.untrackAll()
	tx.undoKeys = nil // the names now refer to other keys
	tx.recordReplacement(a)
	tx.recordReplacement(b)
	tx.swapDB(a, b)
	if tx.runsUserCode() {
		tx.seenTimes().swapDB(a, b)
	}
	if tx.keepUndo {
		tx.onUndo(func() { tx.swapDB(a, b) })
	}

	for i := range tx.eng.stripes {
		s := &tx.eng.stripes[i]
		tx.signalSwapped(s, a, b)
		tx.signalSwapped(s, b, a)
	}
	tx.changes++
	tx.logEffect(Key{DB: a}, effect.SwapDB, []int64{int64(b)}, nil)
	return nil
}

func (tx *Tx) swapDB(a, b int) {
	for _, s := range tx.eng.all {
		x := s.space(a)
		y := s.space(b)
		tx.setSpace(s, a, y)
		tx.setSpace(s, b, x)
	}
}

// signalDB marks keys of db in stripe s as modified, so that clients that watch them or are blocked on them are
// notified at commit. It marks only keys that exist and have such a client.
func (tx *Tx) signalDB(s *stripe, db int) {
	s.eachInterest(db, func(k Key, id keyID) {
		if s.lookup(k) != nil {
			tx.modified = append(tx.modified, touch{stripe: s, hash: k.Hash, id: id})
		}
	})
}

// signalSwapped marks keys of db in stripe s as modified after SWAPDB has exchanged db and other. It marks each key
// that a client watches or is blocked on, provided that the key exists in either database.
func (tx *Tx) signalSwapped(s *stripe, db, other int) {
	s.eachInterest(db, func(k Key, id keyID) {
		current := s.lookup(k)
		previous := s.lookup(k.In(other))
		if current != nil || previous != nil {
			expired := previous == nil && !tx.visible(current, db)
			tx.modified = append(tx.modified, touch{stripe: s, hash: k.Hash, id: id, expired: expired})
		}
	})
}

// eachInterest calls f with each key of db in this stripe that a client watches (WATCH) or is blocked on.
func (s *stripe) eachInterest(db int, f func(Key, keyID)) {
	if s.interest == nil {
		return
	}
	each := func(id keyID) {
		if id.db == db {
			f(KeyOf([]byte(id.key)).In(db), id)
		}
	}
	for id := range s.interest.watches {
		each(id)
	}
	for id := range s.interest.waiters {
		each(id)
	}
}
