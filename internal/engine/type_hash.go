package engine

import (
	"encoding/binary"
	"slices"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// Hash is the value of an entry of kind Hash.
func (e *Entry) Hash() *hash.Hash { return e.Object().(*hash.Hash) }

// hashKind is the type of hashes: a field, its value, and its deadline in 8 bytes, or in
// none if there is none.
type hashKind struct {
	container[hash.Hash, *hash.Hash]
}

func (hashKind) name() string            { return "hash" }
func (hashKind) order() Order            { return AnyOrder }
func (hashKind) operations() []operation { return hashOperations[:] }

// form is 1 if fields have deadlines: a dump file says so before them.
func (hashKind) form(obj Object) int64 {
	if obj.(*hash.Hash).NextDeadline() != 0 {
		return 1
	}
	return 0
}

func (hashKind) build(parts [][]byte, _ int64, lim *Limits) (Object, error) {
	h := new(hash.Hash)
	h.Expect(len(parts)/3, total(parts), longest(parts, 1), lim.Hash)
	return h, nil
}

func (hashKind) add(obj Object, parts [][]byte, lim *Limits) (n int, ok bool) {
	if len(parts)%3 != 0 {
		return 0, false
	}
	h := obj.(*hash.Hash)
	for i := 0; i < len(parts); i += 3 {
		at, ok := dueOf(parts[i+2])
		if !ok || !h.Put(parts[i], parts[i+1], lim.Hash) {
			return 0, false
		}
		h.SetDeadline(parts[i], at)
	}
	return len(parts) / 3, true
}

// dueOf is the deadline of a field: 8 bytes, or nothing for 0.
func dueOf(b []byte) (at int64, ok bool) {
	if len(b) == 0 {
		return 0, true
	}
	if len(b) != 8 {
		return 0, false
	}
	at = int64(binary.BigEndian.Uint64(b))
	return at, at >= 0
}

func (hashKind) each(obj Object, emit func(parts ...[]byte)) {
	h := obj.(*hash.Hash)
	h.Each(func(f, v []byte) bool {
		emit(f, v, binary.BigEndian.AppendUint64(nil, uint64(h.Deadline(f))))
		return true
	})
}

func (hashKind) visit(obj Object, fixed bool) reader {
	return hashReader{obj.(*hash.Hash).Visit(fixed)}
}

type hashReader struct{ *hash.Visit }

func (r hashReader) each(emit func(parts [][]byte)) {
	parts, due := make([][]byte, 3), make([]byte, 8)
	r.Each(func(f, v []byte, deadline int64) {
		binary.BigEndian.PutUint64(due, uint64(deadline))
		parts[0], parts[1], parts[2] = f, v, due
		emit(parts)
	})
}

// HashPut gives fields values, given as field, value, field, value, and returns
// how many fields are new. Deadlines of the fields are cleared. (HSET)
func (tx *Tx) HashPut(k Key, pairs ...[]byte) (int, error) {
	return tx.hashPut(k, effect.HashPut, pairs)
}

// HashUpdate is HashPut that keeps the fields' deadlines. (HINCRBY)
func (tx *Tx) HashUpdate(k Key, pairs ...[]byte) (int, error) {
	return tx.hashPut(k, effect.HashUpdate, pairs)
}

// editHash is edit that first drops the fields whose time has come, as Live does.
func (tx *Tx) editHash(k Key) (*stripe, *Entry, error) {
	as := tx.as
	s, e, err := tx.edit(k, Hash)
	if e == nil || tx.raw {
		return s, e, err
	}
	if at := e.Hash().NextDeadline(); at == 0 || at >= tx.horizon() {
		return s, e, err
	}
	if _, err := tx.Live(e); err != nil {
		return nil, nil, err
	}
	if tx.as = as; tx.purpose == writing {
		tx.purpose = writingFound // edit has marked it as used
	}
	return tx.edit(k, Hash)
}

func (tx *Tx) hashPut(k Key, op effect.Op, pairs [][]byte) (int, error) {
	s, e, err := tx.editHash(k)
	if err != nil {
		return 0, err
	}
	if e == nil {
		e = tx.create(s, k, Hash, new(hash.Hash))
	}
	h, lim, added := e.Hash(), tx.Limits().Hash, 0
	if op == effect.HashUpdate && h.NextDeadline() == 0 {
		op = effect.HashPut // there is no deadline to keep
	}
	h.Fit(lim, pairs...)
	for i := 0; i < len(pairs); i += 2 {
		if tx.keepUndo {
			tx.keepField(s, e, pairs[i])
		}
		if op == effect.HashPut {
			h.SetDeadline(pairs[i], 0)
		}
		if h.Put(pairs[i], pairs[i+1], lim) {
			added++
		}
	}
	if e.box().heapPos != 0 {
		s.schedule(e.box())
	}
	tx.note(s, k, e, effect.HashPut, nil, pairs...)
	if op == effect.HashUpdate && tx.logging {
		tx.recordDeadlines(k, h, pairs)
	}
	return added, nil
}

// recordDeadlines records the deadlines that fields have kept. Redis 7.4 has no command that sets a field and keeps
// its deadline, so its replicas need the time.
func (tx *Tx) recordDeadlines(k Key, h *hash.Hash, pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		if at := h.Deadline(pairs[i]); at != 0 {
			tx.record(k, effect.HashDeadline, []int64{at}, pairs[i:i+1])
		}
	}
}

// keepField logs the inverse of a change to a field.
func (tx *Tx) keepField(s *stripe, e *Entry, field []byte) {
	if !tx.needsUndo(e.box().ref()) {
		return
	}
	h, lim := e.Hash(), tx.Limits().Hash
	f := append([]byte(nil), field...)
	v, had := h.Get(f)
	old, deadline := append([]byte(nil), v...), h.Deadline(f)
	tx.undoing(s, e, 2*sliceSize+len(f)+len(old), func() {
		if !had {
			h.Delete(f)
			return
		}
		h.Put(f, old, lim)
		h.SetDeadline(f, deadline)
	})
}

// HashDelete removes fields and returns how many were there. (HDEL)
func (tx *Tx) HashDelete(k Key, fields ...[]byte) (int, error) {
	s, e, err := tx.editHash(k)
	if err != nil || e == nil {
		return 0, err
	}
	expired := tx.raw && !slices.ContainsFunc(fields, func(f []byte) bool { return !tx.obeysExpiration(e.Hash().Deadline(f)) })
	removed := tx.deleteFields(s, e, fields)
	if removed > 0 {
		if tx.note(s, k, e, effect.HashDelete, nil, fields...); expired {
			tx.changes, tx.removals = tx.changes-1, tx.removals+1
		}
	}
	return removed, nil
}

func (tx *Tx) deleteFields(s *stripe, e *Entry, fields [][]byte) (removed int) {
	h := e.Hash()
	for _, f := range fields {
		if _, ok := h.Get(f); !ok {
			continue
		}
		if tx.keepUndo {
			tx.keepField(s, e, f)
		}
		h.Delete(f)
		removed++
	}
	if e.box().heapPos != 0 {
		s.schedule(e.box())
	}
	return removed
}

// HashDeadline makes fields that are there expire at the given unix millisecond,
// or never if that is 0. (HPEXPIREAT, HPERSIST)
func (tx *Tx) HashDeadline(k Key, at int64, fields ...[]byte) error {
	s, e, err := tx.edit(k, Hash)
	if err != nil || e == nil {
		return err
	}
	h := e.Hash()
	for _, f := range fields {
		if tx.keepUndo {
			tx.keepField(s, e, f)
		}
		h.SetDeadline(f, at)
	}
	s.schedule(e.box())
	tx.note(s, k, e, effect.HashDeadline, []int64{at}, fields...)
	return nil
}

// expireFields removes the fields of a hash whose time has come, up to a batch, and
// returns how many.
func (tx *Tx) expireFields(s *stripe, e *Entry) int {
	tx.midway |= editing
	if s.keep(e.box()); e.shared() {
		s.own(e.box())
	}
	k := e.box().ref()
	var gone [][]byte
	e.Hash().Expired(tx.horizon(), func(f string) bool {
		gone = append(gone, []byte(f))
		return len(gone) < expiryBatch
	})
	if tx.deleteFields(s, e, gone) == 0 {
		return 0
	}
	tx.name, tx.isNew = event.HExpired, false // no edit has said so
	tx.note(s, k, e, effect.HashDelete, nil, gone...)
	tx.changes--
	tx.removals++
	return len(gone)
}

// Live is the hash of an entry with the fields dropped whose time has come; a
// primary removes them, a replica's caller must look at their deadlines. It
// is nil if none is left.
func (tx *Tx) Live(e *Entry) (*hash.Hash, error) {
	h := e.Hash()
	if tx.eng.replica.Load() {
		return h, nil
	}
	s := tx.eng.stripe(e.box().hash)
	for at := h.NextDeadline(); at != 0 && at < tx.horizon(); at = h.NextDeadline() {
		if tx.sharer != nil {
			return nil, ErrRestart
		}
		tx.expireFields(s, e)
		if !e.linked() {
			return nil, nil
		}
	}
	return h, nil
}

var hashOperations = [...]operation{
	effect.HashPut & 15:      {0, 2, applyHashPut, always(event.HSet)},
	effect.HashUpdate & 15:   {0, 2, applyHashPut, always(event.HSet)},
	effect.HashDelete & 15:   {0, 1, applyHashDelete, always(event.HDel)},
	effect.HashDeadline & 15: {1, 1, applyHashDeadline, [2]event.Name{event.HPersist, event.HExpire}},
}

func applyHashPut(tx *Tx, k Key, ef *effect.Effect) error {
	if len(ef.Blobs)%2 != 0 {
		return ErrMalformed
	}
	_, err := tx.hashPut(k, ef.Op, ef.Blobs)
	return err
}

func applyHashDelete(tx *Tx, k Key, ef *effect.Effect) error {
	_, err := tx.HashDelete(k, ef.Blobs...)
	return err
}

func applyHashDeadline(tx *Tx, k Key, ef *effect.Effect) error {
	e, err := tx.Peek(k)
	if err != nil {
		return err
	}
	if e == nil || e.Kind() != Hash || ef.Ints[0] < 0 {
		return ErrMalformed
	}
	for _, f := range ef.Blobs {
		if _, ok := e.Hash().Get(f); !ok {
			return ErrMalformed
		}
	}
	return tx.HashDeadline(k, ef.Ints[0], ef.Blobs...)
}
