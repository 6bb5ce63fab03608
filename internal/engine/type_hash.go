package engine

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/residedb/reside/internal/ds/hash"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
	"github.com/residedb/reside/internal/engine/protected"
)

// Hash returns the value of an entry of kind Hash.
func (e *Entry) Hash() *hash.Hash { return e.Collection().(*hash.Hash) }

// hashKind implements hashes. An element has three parts: the field, its value, and its expiration time as 8 bytes,
// which may be empty if there is none.
type hashKind struct {
	container[hash.Hash, *hash.Hash]
}

func (hashKind) name() string            { return "hash" }
func (hashKind) order() Order            { return AnyOrder }
func (hashKind) operations() []operation { return hashOperations[:] }

// form returns the encoding hint that a snapshot stores with a hash: 1 if any field has a TTL, and otherwise 0. An
// RDB writer needs to know that before it writes the fields.
func (hashKind) form(coll Collection) int64 {
	if coll.(*hash.Hash).NextDeadline() != 0 {
		return 1
	}
	return 0
}

func (hashKind) build(parts [][]byte, _ int64, lim *Limits) (Collection, error) {
	h := new(hash.Hash)
	h.Expect(len(parts)/3, totalLen(parts), maxLen(parts, 1), lim.Hash)
	return h, nil
}

func (hashKind) add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool) {
	if len(parts)%3 != 0 {
		return 0, false
	}
	h := coll.(*hash.Hash)
	for i := 0; i < len(parts); i += 3 {
		at, ok := parseFieldDeadline(parts[i+2])
		if !ok || !h.Put(parts[i], parts[i+1], lim.Hash) {
			return 0, false
		}
		h.SetDeadline(parts[i], at)
	}
	return len(parts) / 3, true
}

// parseFieldDeadline decodes the expiration time of a hash field from 8 big-endian bytes. An empty b means 0, no
// TTL.
func parseFieldDeadline(b []byte) (at int64, ok bool) {
	if len(b) == 0 {
		return 0, true
	}
	if len(b) != 8 {
		return 0, false
	}
	at = int64(binary.BigEndian.Uint64(b))
	return at, at >= 0
}

func (hashKind) each(coll Collection, emit func(parts ...[]byte)) {
	h := coll.(*hash.Hash)
	h.Each(func(f, v []byte) bool {
		emit(f, v, binary.BigEndian.AppendUint64(nil, uint64(h.Deadline(f))))
		return true
	})
}

func (hashKind) visit(coll Collection, fixed bool) reader {
	return hashReader{coll.(*hash.Hash).Visit(fixed)}
}

type hashReader struct{ *hash.Visit }

func (r hashReader) each(emit func(parts [][]byte)) {
	parts := make([][]byte, 3)
	due := make([]byte, 8)
	r.Each(func(f, v []byte, deadline int64) {
		binary.BigEndian.PutUint64(due, uint64(deadline))
		parts[0] = f
		parts[1] = v
		parts[2] = due
		emit(parts)
	})
}

// HashPut sets the fields in pairs, which alternates fields and values, and removes their TTLs. It returns the
// number of new fields. (HSET)
func (tx *Tx) HashPut(k Key, pairs ...[]byte) (int, error) {
	return tx.hashPut(k, effect.HashPut, pairs)
}

// HashUpdate is like HashPut, but preserves the fields' TTLs. (HINCRBY)
func (tx *Tx) HashUpdate(k Key, pairs ...[]byte) (int, error) {
	return tx.hashPut(k, effect.HashUpdate, pairs)
}

// editHash prepares the hash at k for a change, as Tx.edit does. The fields to change are names[0], names[stride] and so
// on. editHash first deletes those of them that have expired, and the others in the cases in which LiveHash does.
func (tx *Tx) editHash(k Key, names [][]byte, stride int) (*stripe, *Entry, error) {
	eventName := tx.nextEvent
	s, e, err := tx.edit(k, Hash)
	if e == nil || tx.replaying {
		return s, e, err
	}
	if !tx.hasExpiredFields(e) {
		return s, e, nil
	}

	if tx.canExpireAll(e) {
		tx.expireAllFields(s, e)
	} else {
		tx.expireNamedFields(s, e, names, stride)
	}
	tx.nextEvent = eventName
	if tx.mode == writing {
		tx.mode = writingFound // edit has already recorded the access
	}
	return tx.edit(k, Hash)
}

func (tx *Tx) hashPut(key Key, op effect.Op, pairs [][]byte) (int, error) {
	s, entry, err := tx.editHash(key, pairs, 2)
	if err != nil {
		return 0, err
	}
	if entry == nil {
		entry = tx.create(s, key, Hash, new(hash.Hash))
	}

	fields := entry.Hash()
	lim := tx.Limits().Hash
	added := 0
	if op == effect.HashUpdate && fields.NextDeadline() == 0 {
		op = effect.HashPut // there is no TTL to preserve
	}
	fields.Fit(lim, pairs...)

	if fields.Fragmented() && protected.CompactedOnWrite(key.B) {
		fields.StartCompaction()
	}
	history := tx.recorder(s, &key)
	for i := 0; i < len(pairs); i += 2 {
		if history != nil {
			history.record(pairs[i], fieldValue(fields, pairs[i]), orPresent(pairs[i+1]))
		}
		if tx.keepUndo {
			tx.undoField(entry, pairs[i])
		}
		if op == effect.HashPut {
			fields.SetDeadline(pairs[i], 0)
		}
		if fields.Put(pairs[i], pairs[i+1], lim) {
			added++
		}
	}

	if entry.asObject().heapPos != 0 {
		s.schedule(entry.asObject())
	}
	tx.recordChange(s, key, entry, effect.HashPut, nil, pairs...)
	if op == effect.HashUpdate && tx.logging {
		tx.recordDeadlines(key, fields, pairs)
	}
	return added, nil
}

// fieldValue returns the value of a field, which is nil only if the field is missing.
func fieldValue(h *hash.Hash, field []byte) []byte {
	value, exists := h.Get(field)
	if !exists {
		return nil
	}
	return orPresent(value)
}

// recordDeadlines logs a HashDeadline effect for each field in pairs that still has a TTL after its value was set.
// pairs alternates fields and values. Redis 7.4 has no command that sets a field and preserves its TTL, so a Redis
// replica loses the TTL when it applies the new value, and this effect restores it.
func (tx *Tx) recordDeadlines(k Key, h *hash.Hash, pairs [][]byte) {
	for i := 0; i < len(pairs); i += 2 {
		if at := h.Deadline(pairs[i]); at != 0 {
			tx.logEffect(k, effect.HashDeadline, []int64{at}, pairs[i:i+1])
		}
	}
}

// undoField logs an undo record that restores the current value and TTL of a hash field.
func (tx *Tx) undoField(e *Entry, field []byte) {
	if !tx.needsUndo(e.asObject().asKey()) {
		return
	}
	value, exists := e.Hash().Get(field)
	if !exists {
		tx.logInverseOf(e, undoDeleteField, field, 0)
		return
	}
	r := undoRecord{
		op:    undoPutField,
		entry: e,
		data:  tx.copyForUndo(field, value),
		split: int32(len(field)),
		n:     e.Hash().Deadline(field),
	}
	tx.logInverse(r, len(r.data))
}

// HashDelete removes fields and returns the number that existed. (HDEL)
func (tx *Tx) HashDelete(k Key, fields ...[]byte) (int, error) {
	s, e, err := tx.editHash(k, fields, 1)
	if err != nil || e == nil {
		return 0, err
	}

	expired := tx.replaying && !slices.ContainsFunc(fields, func(f []byte) bool {
		return !tx.appliesExpiration(e.Hash().Deadline(f))
	})
	if tx.listeners != nil && tx.notifiesFields() {
		fields = existingFields(e.Hash(), fields)
	}

	removed := tx.deleteFields(s, e, fields)
	if removed > 0 {
		tx.recordChange(s, k, e, effect.HashDelete, nil, fields...)
		if expired {
			tx.changes--
			tx.removals++
		}
	}

	// The key must not outlive its last unexpired field.
	if e.linked() && !tx.replaying && tx.hasExpiredFields(e) && !tx.liveFields(e).Exists() {
		tx.expireAllFields(s, e)
	}
	return removed, nil
}

func (tx *Tx) deleteFields(s *stripe, e *Entry, fields [][]byte) (removed int) {
	h := e.Hash()
	k := e.asObject().asKey()
	for _, f := range fields {
		old, ok := h.Get(f)
		if !ok {
			continue
		}
		if history := tx.recorder(s, &k); history != nil {
			history.record(f, orPresent(old), nil)
		}
		if tx.keepUndo {
			tx.undoField(e, f)
		}
		h.Delete(f)
		removed++
	}
	if e.asObject().heapPos != 0 {
		s.schedule(e.asObject())
	}
	return removed
}

// HashDeadline sets the expiration time of the given hash fields, which must exist, in Unix milliseconds. A time of
// 0 removes their TTLs. (HPEXPIREAT, HPERSIST)
func (tx *Tx) HashDeadline(k Key, at int64, fields ...[]byte) error {
	s, e, err := tx.edit(k, Hash)
	if err != nil || e == nil {
		return err
	}
	h := e.Hash()
	for _, f := range fields {
		if tx.keepUndo {
			tx.undoField(e, f)
		}
		h.SetDeadline(f, at)
	}
	s.schedule(e.asObject())
	tx.recordChange(s, k, e, effect.HashDeadline, []int64{at}, fields...)
	return nil
}

// eachInExpiryBatch calls fn with the expired fields of the hash e that one lock acquisition may delete.
func (tx *Tx) eachInExpiryBatch(e *Entry, fn func(field []byte)) {
	obj := e.asObject()
	n := 0
	size := 0
	e.Hash().Expired(tx.keyCutoff(obj.hash, obj.space.db), func(field []byte) bool {
		fn(field)
		value, _ := e.Hash().Get(field)
		n++
		size += len(field) + len(value)
		return n < expiryBatch && size < expiryBatch*ElementBytes
	})
}

// expireFields deletes a batch of the expired fields of the hash e, and returns their number.
func (tx *Tx) expireFields(s *stripe, e *Entry) int {
	var expired [][]byte
	tx.eachInExpiryBatch(e, func(field []byte) { expired = append(expired, bytes.Clone(field)) })
	return tx.deleteExpiredFields(s, e, expired)
}

// expireNamedFields deletes those of names[0], names[stride] and so on that are expired fields of the hash e.
func (tx *Tx) expireNamedFields(s *stripe, e *Entry, names [][]byte, stride int) {
	var expired [][]byte
	live := tx.liveFields(e)
	for i := 0; i < len(names); i += stride {
		if _, ok := live.Get(names[i]); !ok {
			expired = append(expired, names[i])
		}
	}
	tx.deleteExpiredFields(s, e, existingFields(e.Hash(), expired))
}

// deleteExpiredFields deletes fields of the hash e that exist and have expired, and returns their number.
func (tx *Tx) deleteExpiredFields(s *stripe, e *Entry, fields [][]byte) int {
	if len(fields) == 0 {
		return 0
	}
	tx.phase |= editing
	s.savePreimage(e.asObject())
	if e.shared() {
		s.unshare(e.asObject())
	}
	k := e.asObject().asKey()
	tx.deleteFields(s, e, fields)
	tx.countExpiredFields(len(fields))

	// Both fields are normally set by edit.
	tx.event = event.HExpired
	tx.isNew = false
	tx.recordChange(s, k, e, effect.HashDelete, nil, fields...)
	tx.changes--
	tx.removals++
	return len(fields)
}

func (tx *Tx) countExpiredFields(n int) {
	count := &tx.eng.expiredFields
	count.Add(int64(n))
	if tx.keepUndo {
		tx.onUndo(func() { count.Add(-int64(n)) })
	}
}

// hasExpiredFields reports whether the hash e has a field that has expired.
func (tx *Tx) hasExpiredFields(e *Entry) bool {
	if !e.hasFieldTTLs() {
		return false
	}
	obj := e.asObject()
	return e.Hash().NextDeadline() < tx.keyCutoff(obj.hash, obj.space.db)
}

// hasFieldTTLs reports whether e is a hash that has a field with a TTL.
func (e *Entry) hasFieldTTLs() bool { return !e.packed() && e.asObject().fieldTTL }

// liveFields returns a view of the unexpired fields of the hash e.
func (tx *Tx) liveFields(e *Entry) hash.Live {
	obj := e.asObject()
	return e.Hash().Live(tx.keyCutoff(obj.hash, obj.space.db))
}

// hidesHash reports whether e, a hash with field TTLs, counts as missing: all of its fields have expired, and the
// transaction must not delete them. edited is as for mayExpire.
func (tx *Tx) hidesHash(e *Entry, edited bool) bool {
	obj := e.asObject()
	return !tx.liveFields(e).Exists() && !tx.mayExpire(tx.eng.stripe(obj.hash), obj.hash, edited)
}

// canExpireAll reports whether deleting all expired fields of the hash e takes bounded time: either they fit in one
// batch, or no other field remains, so that the key can be deleted instead.
func (tx *Tx) canExpireAll(e *Entry) bool { return !tx.liveFields(e).Exists() || tx.fitsExpiryBatch(e) }

// fitsExpiryBatch reports whether the expired fields of the hash e fit in one batch.
func (tx *Tx) fitsExpiryBatch(e *Entry) bool {
	left := e.Hash().Len() - tx.liveFields(e).Len()
	if left > expiryBatch {
		return false
	}
	tx.eachInExpiryBatch(e, func([]byte) { left-- })
	return left == 0
}

// expireAllFields deletes the expired fields of the hash e, and its key if no field remains. canExpireAll must be true.
func (tx *Tx) expireAllFields(s *stripe, e *Entry) {
	if tx.fitsExpiryBatch(e) {
		tx.expireFields(s, e)
		return
	}

	// Listeners get the same events as for the deletion of the fields.
	tx.phase |= editing
	k := e.asObject().asKey()
	if ev := tx.notify(event.HExpired, Hash, k); ev != nil && tx.notifiesFields() {
		e.Hash().Each(func(field, _ []byte) bool {
			tx.addFields(ev, effect.HashDelete, [][]byte{field})
			return true
		})
	}
	tx.countExpiredFields(e.Hash().Len())
	tx.removals++
	tx.remove(s, k, e, event.Del)
}

// LiveHash returns the unexpired fields of the hash e. It deletes the others if a lookup would delete an expired key, and
// if that takes bounded time. Otherwise it hides them, and leaves them to active expiration. It deletes either all or
// none, so a second call does not invalidate the result of the first. It may return ErrRestart.
func (tx *Tx) LiveHash(e *Entry) (hash.Live, error) {
	if tx.replaying || !tx.hasExpiredFields(e) {
		return e.Hash().Live(0), nil
	}

	obj := e.asObject()
	s := tx.eng.stripe(obj.hash)
	if !tx.mayExpire(s, obj.hash, false) || !tx.canExpireAll(e) {
		return tx.liveFields(e), nil
	}
	if err := tx.needExclusive(); err != nil {
		return hash.Live{}, err
	}
	tx.expireAllFields(s, e)
	if !e.linked() {
		return hash.Live{}, nil
	}
	return e.Hash().Live(0), nil
}

var hashOperations = [...]operation{
	effect.HashPut & 15:      {0, 2, applyHashPut},
	effect.HashUpdate & 15:   {0, 2, applyHashPut},
	effect.HashDelete & 15:   {0, 1, applyHashDelete},
	effect.HashDeadline & 15: {1, 1, applyHashDeadline},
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
	e, err := tx.LookupNoEffects(k)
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
