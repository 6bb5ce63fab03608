package engine

import (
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

// editHash prepares the hash at k for a change, as Tx.edit does, but first deletes its expired fields.
func (tx *Tx) editHash(k Key) (*stripe, *Entry, error) {
	eventName := tx.nextEvent
	s, e, err := tx.edit(k, Hash)
	if e == nil || tx.replaying {
		return s, e, err
	}
	if !tx.hasExpiredFields(e) {
		return s, e, nil
	}

	tx.expireAllFields(s, e)
	tx.nextEvent = eventName
	if tx.mode == writing {
		tx.mode = writingFound // edit has already recorded the access
	}
	return tx.edit(k, Hash)
}

func (tx *Tx) hashPut(key Key, op effect.Op, pairs [][]byte) (int, error) {
	s, entry, err := tx.editHash(key)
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

	// A new index makes every record of a table longer, so no block that it frees would be used again.
	if fields.Fragmented() && isTable(key) {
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

func isTable(k Key) bool {
	_, ok := protected.Table.Parse(k.B)
	return ok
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
	s, e, err := tx.editHash(k)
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

// expireFields deletes up to expiryBatch expired fields of the hash e, and returns their number.
func (tx *Tx) expireFields(s *stripe, e *Entry) int {
	tx.phase |= editing
	s.savePreimage(e.asObject())
	if e.shared() {
		s.unshare(e.asObject())
	}

	k := e.asObject().asKey()
	var gone [][]byte
	e.Hash().Expired(tx.keyCutoff(k.Hash, k.DB), func(f string) bool {
		gone = append(gone, []byte(f))
		return len(gone) < expiryBatch
	})
	if tx.deleteFields(s, e, gone) == 0 {
		return 0
	}

	// Both fields are normally set by edit.
	tx.event = event.HExpired
	tx.isNew = false
	tx.recordChange(s, k, e, effect.HashDelete, nil, gone...)
	tx.changes--
	tx.removals++
	return len(gone)
}

// hasExpiredFields reports whether the hash e has a field that has expired.
func (tx *Tx) hasExpiredFields(e *Entry) bool {
	obj := e.asObject()
	if !obj.fieldTTL {
		return false
	}
	return e.Hash().NextDeadline() < tx.keyCutoff(obj.hash, obj.space.db)
}

// hasFieldTTLs reports whether e is a hash that has a field with a TTL.
func (e *Entry) hasFieldTTLs() bool { return !e.packed() && e.asObject().fieldTTL }

// hidesHash reports whether e, a hash with field TTLs, counts as missing: all of its fields have expired, and the
// transaction must not delete them. edited is as for mayExpire.
func (tx *Tx) hidesHash(e *Entry, edited bool) bool {
	obj := e.asObject()
	live := e.Hash().Live(tx.keyCutoff(obj.hash, obj.space.db))
	return !live.Exists() && !tx.mayExpire(tx.eng.stripe(obj.hash), obj.hash, edited)
}

// expireAllFields deletes the expired fields of the hash e, and its key if no field remains.
func (tx *Tx) expireAllFields(s *stripe, e *Entry) {
	for e.linked() && tx.hasExpiredFields(e) {
		tx.expireFields(s, e)
	}
}

// LiveHash returns the unexpired fields of the hash e. It deletes the others, or hides them, in the cases in which a
// lookup deletes or hides an expired key. It may return ErrRestart.
func (tx *Tx) LiveHash(e *Entry) (hash.Live, error) {
	if tx.replaying || !tx.hasExpiredFields(e) {
		return e.Hash().Live(0), nil
	}

	k := e.asObject().asKey()
	s := tx.eng.stripe(k.Hash)
	if !tx.mayExpire(s, k.Hash, false) {
		return e.Hash().Live(tx.keyCutoff(k.Hash, k.DB)), nil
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
	effect.HashPut & 15:      {0, 2, applyHashPut, fixedEvent(event.HSet)},
	effect.HashUpdate & 15:   {0, 2, applyHashPut, fixedEvent(event.HSet)},
	effect.HashDelete & 15:   {0, 1, applyHashDelete, fixedEvent(event.HDel)},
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
