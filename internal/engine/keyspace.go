package engine

import (
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// remove deletes an entry that was found. It is the core of Delete, expiry and
// eviction.
func (tx *Tx) remove(s *stripe, k Key, e *Entry, why event.Name) {
	if tx.listeners != nil {
		tx.notifyRemoval(why, e, k)
	}
	tx.unlink(s, k, e)
	tx.logEffect(k, effect.Delete, nil, nil)
	tx.signalModified(s, k)
}

// Delete removes the key and reports whether it was there. (DEL)
func (tx *Tx) Delete(k Key) (bool, error) { return tx.delete(k, func(*Entry) {}) }

// Unlink is Delete for a caller who wants memory to be freed behind his back, which the
// garbage collector does in any case: values that are worth it are counted. (UNLINK)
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

// SetDeadline makes the key expire at the given unix millisecond, or never if
// that is 0. It reports whether the key is there. (PEXPIREAT, PERSIST)
func (tx *Tx) SetDeadline(k Key, deadline int64) (bool, error) {
	s, e, err := tx.edit(k, None)
	if err != nil || e == nil {
		return false, err
	}
	tx.undoDeadline(s, k, e)
	if e.packed() {
		p := specOf(e)
		p.deadline = deadline
		e = s.pack(k, e, p, e.Bytes())
	} else {
		e.asObject().deadline = deadline
		s.schedule(e.asObject())
	}
	tx.recordChange(s, k, e, effect.Deadline, []int64{deadline})
	return true, nil
}

// undoDeadline makes rollback bring the deadline back.
func (tx *Tx) undoDeadline(s *stripe, k Key, e *Entry) {
	switch {
	case !tx.needsUndo(k):
	case e.packed():
		tx.saveKey(s, k, e)
	default:
		b := e.asObject()
		old := b.deadline
		tx.logInverse(s, e, 0, func() { b.deadline = old })
	}
}

// Rename moves the value of src, with its deadline, to dst, which loses what it
// had. It reports whether src is there. The names may be in different
// databases. (RENAME, MOVE)
func (tx *Tx) Rename(src, dst Key) (bool, error) {
	s, e, err := tx.edit(src, None)
	if err != nil || e == nil {
		return false, err
	}
	if src.DB == dst.DB && string(src.B) == string(dst.B) {
		return true, nil
	}
	d, old, err := tx.edit(dst, None)
	if err != nil {
		return false, err
	}
	if old != nil {
		tx.unlink(d, dst, old)
	}
	kind := e.Kind()
	tx.move(s, src, e, d, dst)
	tx.changes++
	tx.logEffect(src, effect.Rename, []int64{int64(dst.DB)}, [][]byte{dst.B})
	tx.signalModified(s, src)
	tx.signalModified(d, dst)
	if tx.listeners != nil {
		tx.notifyRename(src, dst, kind)
	}
	return true, nil
}

// move gives an entry another name, which is free. A short string is copied, whatever
// is boxed moves in O(1).
func (tx *Tx) move(s *stripe, src Key, e *Entry, d *stripe, dst Key) {
	if !e.packed() {
		was := e.asObject()
		b, needed := was.renamed(dst), tx.needsUndo(src)
		tx.unlink(s, src, e)
		tx.clearPreimage(was)
		tx.link(d, dst, b)
		if needed { // a rollback returns this value to src, so changes to it must be logged
			delete(tx.undoKeys, keyID{dst.DB, b.key})
		}
		return
	}
	was := e.detach()
	tx.unlink(s, src, e)
	p := specOf(was)
	p.key = dst.B
	if tx.keepUndo {
		tx.saveKey(d, dst, nil)
	}
	if canPack(dst.B, p.n) {
		d.add(dst, p, was.Bytes())
	} else {
		d.link(newLongString(dst, p, was.Bytes(), false), dst.DB)
	}
}

// clearPreimage makes a box forget the image that another with its value has now: its memory
// may stay as long as the value.
func (tx *Tx) clearPreimage(b *object) {
	img := b.preimage
	if img == nil {
		return
	}
	b.preimage = nil
	if tx.keepUndo {
		tx.onUndo(func() { b.preimage = img })
	}
}

// renamed makes a box of another name with the same value.
func (b *object) renamed(k Key) *object {
	n := new(object)
	n.init(k, b.Kind(), b.access)
	n.setForm(b.form())
	n.coll, n.str, n.deadline, n.shared, n.preimage = b.coll, b.str, b.deadline, b.shared, b.preimage
	n.movedOut = b.coll != nil && b.Kind().collectionType().embeds()
	return n
}

// Replace gives the key a whole new collection, which the engine owns from now
// on. Whatever the key held is gone; an empty collection deletes the key.
func (tx *Tx) Replace(k Key, kind Kind, coll Collection, deadline int64) error {
	s, old, err := tx.edit(k, None)
	if err != nil {
		return err
	}
	if coll.Len() == 0 {
		_, err := tx.Delete(k)
		return err
	}
	access := tx.accessOf(k, old)
	if old != nil {
		tx.unlink(s, k, old)
	}
	e := tx.createWithAccess(s, k, kind, coll, access)
	e.asObject().deadline = deadline
	s.schedule(e.asObject())
	var elements [][]byte
	if tx.logging {
		e.Each(func(parts ...[]byte) { elements = append(elements, parts...) })
	}
	tx.recordChange(s, k, e, effect.Replace, []int64{int64(kind), deadline, kind.collectionType().form(e.Collection())}, elements...)
	return nil
}

// FlushDB deletes every key of a database and returns how many there were. The
// transaction holds the whole store. (FLUSHDB)
func (tx *Tx) FlushDB(db int) (int64, error) {
	if err := tx.NeedAll(); err != nil {
		return 0, err
	}
	tx.phase |= editing
	n := tx.eng.Len(db)
	tx.untrackAll()
	tx.undoKeys = nil // the names now refer to other keys
	for i := range tx.eng.stripes {
		s := &tx.eng.stripes[i]
		if sp := s.space(db); sp != nil {
			tx.signalDB(s, db)
			s.dropSpace(sp)
			if tx.keepUndo {
				tx.retained += int(sp.mem)
				tx.onUndo(func() { s.restoreSpace(db, sp) })
			}
		}
	}
	tx.changes++
	tx.logEffect(Key{DB: db}, effect.FlushDB, nil, nil)
	return n, nil
}

func (s *stripe) dropSpace(sp *space) {
	s.eng.addMemory(-sp.mem)
	s.eng.counts[sp.db].Add(int64(-sp.keys.len()))
	s.setSpace(sp.db, nil)
}

func (s *stripe) restoreSpace(db int, sp *space) {
	s.setSpace(db, sp)
	s.eng.addMemory(sp.mem)
	s.eng.counts[db].Add(int64(sp.keys.len()))
}

// SwapDB makes two databases change places. The transaction holds the whole
// store. (SWAPDB)
func (tx *Tx) SwapDB(a, b int) error {
	if err := tx.NeedAll(); err != nil {
		return err
	}
	tx.phase |= editing
	tx.untrackAll()
	tx.undoKeys = nil // the names now refer to other keys
	tx.eng.swapDB(a, b)
	if tx.keepUndo {
		tx.onUndo(func() { tx.eng.swapDB(a, b) })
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

func (e *Engine) swapDB(a, b int) {
	for i := range e.stripes {
		s := &e.stripes[i]
		x, y := s.space(a), s.space(b)
		s.setSpace(a, y)
		s.setSpace(b, x)
	}
	n := e.counts[a].Load()
	e.counts[a].Store(e.counts[b].Load())
	e.counts[b].Store(n)
}

// signalDB touches every key of a database that somebody watches or waits for
// and that is there.
func (tx *Tx) signalDB(s *stripe, db int) {
	s.eachInterest(db, func(k Key, id keyID) {
		if s.lookup(k) != nil {
			tx.modified = append(tx.modified, touch{s: s, hash: k.Hash, id: id})
		}
	})
}

// signalSwapped touches every key of a database that somebody watches or waits for and that
// is there, or was before the database changed places with another.
func (tx *Tx) signalSwapped(s *stripe, db, other int) {
	s.eachInterest(db, func(k Key, id keyID) {
		is, was := s.lookup(k), s.lookup(k.In(other))
		if is != nil || was != nil {
			tx.modified = append(tx.modified, touch{s: s, hash: k.Hash, id: id, expired: was == nil && !tx.visible(is)})
		}
	})
}

// eachInterest calls f with the keys of a database that somebody watches or waits for.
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
