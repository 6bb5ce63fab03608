package engine

import (
	"slices"

	"github.com/residedb/reside/internal/ds/short"
	"github.com/residedb/reside/internal/effect"
)

// form records how Redis would encode a string, for OBJECT ENCODING.
type form uint8

const (
	formAuto form = iota // int if the value is an integer, otherwise text
	formText             // text even if the value is an integer
	formRaw              // raw, because it was modified in place
)

// PutString stores a copy of value at k, replacing a value of any type. deadline is the expiration time in Unix
// milliseconds, or 0 for no TTL. (SET)
func (tx *Tx) PutString(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formAuto)
}

// PutText stores a string as PutString does, but never gives it the int encoding, even if the value is an integer.
// (INCRBYFLOAT)
func (tx *Tx) PutText(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formText)
}

// PutRaw is like PutString, but the encoding is raw, as for a string that is modified in place. (PFADD)
func (tx *Tx) PutRaw(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formRaw)
}

// BuildString stores a raw-encoded string of length bytes at key, replacing a value of any type. It produces the
// string in consecutive pieces, by calling the callback write with a buffer to fill and the piece's offset.
//
// The callback may read key's old value, but only from that offset onward: the earlier bytes may already have been
// overwritten, because the new string can reuse the old one's memory. (BITOP)
func (tx *Tx) BuildString(key Key, length int, write func(piece []byte, at int)) error {
	s, entry, err := tx.edit(key, None)
	if err != nil {
		return err
	}
	if tx.keepUndo {
		tx.saveKey(s, key, entry)
	}

	var value []byte
	if entry != nil && !entry.packed() && entry.Kind() == String {
		value = entry.asObject().reusable(length, tx.keepUndo)
	}
	if value == nil {
		value = make([]byte, 0, length)
	}
	piece := make([]byte, min(length, 16<<10)) // small enough to stay in the CPU cache
	for len(value) < length {
		piece = piece[:min(len(piece), length-len(value))]
		write(piece, len(value))
		value = append(value, piece...)
	}

	spec := packedSpec{key.B, length, 0, String, formRaw, tx.accessOf(key, entry)}
	if tx.eng.canPack(key.B, length) {
		entry = s.pack(key, entry, spec, value)
	} else {
		entry = tx.putLong(s, key, entry, spec, value, true)
	}
	tx.recordChange(s, key, entry, effect.StringPut, []int64{0, int64(formRaw)}, value)
	return nil
}

func (tx *Tx) putString(k Key, value []byte, deadline int64, encoding form) error {
	s, e, err := tx.edit(k, None)
	if err != nil {
		return err
	}
	if tx.keepUndo {
		tx.saveKey(s, k, e)
	}

	spec := packedSpec{k.B, len(value), deadline, String, encoding, tx.accessOf(k, e)}
	if tx.eng.canPack(k.B, len(value)) {
		e = s.pack(k, e, spec, value)
	} else {
		e = tx.putLong(s, k, e, spec, value, false)
	}
	tx.recordChange(s, k, e, effect.StringPut, []int64{deadline, int64(encoding)}, value)
	return nil
}

// accessOf returns the access field (eviction metadata) of e or, if e is nil, the initial field for the new key k.
func (tx *Tx) accessOf(k Key, e *Entry) uint32 {
	if e == nil {
		return tx.initialAccess(k)
	}
	return e.access
}

// pack stores value at k as a packed entry with the layout spec, and returns the entry. e is the current entry or
// nil, and is overwritten in place if possible. value may alias e.
func (s *stripe) pack(k Key, e *Entry, spec packedSpec, value []byte) *Entry {
	switch {
	case e == nil:
		return s.add(k, spec, value)
	case !e.packed() || e.Kind() != spec.kind || !e.fits(spec.valueLen, spec.deadline):
		return s.replace(k, spec, value)
	}

	if sp := s.space(k.DB); sp.snapshot != nil && !sp.prepareWrite(k, e) {
		return s.replace(k, spec, value)
	}
	s.overwrite(e, value, spec.valueLen, spec.form)
	if spec.deadline != 0 {
		s.moveDeadline(k.DB, e, spec.deadline)
	}
	return e
}

// overwrite changes the packed string e in place. The new value is value, padded with zeros to n bytes, and must fit
// e's block.
func (s *stripe) overwrite(e *Entry, value []byte, n int, encoding form) {
	s.beginOverwrite()
	e.valueLen = uint16(n)
	e.setForm(encoding)
	if len(value) == n && n > 0 {
		short.Copy(e.slice(e.keyOffset()+int(e.keyLen), n), value)
	} else {
		e.setValue(value)
	}
}

// moveDeadline changes the expiration time of e, a packed string with a TTL in database db. The caller must have
// called beginOverwrite. A later time leaves the expiry heap unchanged.
func (s *stripe) moveDeadline(db int, e *Entry, deadline int64) {
	was := e.Deadline()
	e.setPackedDeadline(deadline)
	if deadline < was && deadline < s.space(db).expiryOf(e) {
		s.space(db).setExpiry(e, 0, deadline)
		s.eng.timer.arm(deadline)
	}
}

// putLong stores value at k as a string object, and returns the entry. e is the current entry, or nil. If owned is
// set, the object takes ownership of value instead of copying it.
func (tx *Tx) putLong(s *stripe, k Key, e *Entry, spec packedSpec, value []byte, owned bool) *Entry {
	if e != nil && (e.packed() || e.Kind() != String) {
		s.unlink(k, e)
		e = nil
	}
	if e == nil {
		obj := newLongString(k, spec, value, owned)
		s.link(obj, k.DB)
		return &obj.Entry
	}

	obj := e.asObject()
	obj.setString(value, owned, tx.keepUndo)
	obj.shared = false
	obj.setForm(spec.form)
	if obj.deadline != spec.deadline {
		obj.deadline = spec.deadline
		s.schedule(obj)
	}
	return e
}

// newLongString returns an unlinked string object for k. If owned is set, it takes ownership of value instead of
// copying it.
func newLongString(k Key, spec packedSpec, value []byte, owned bool) *object {
	obj := new(object)
	obj.init(k, String, spec.access)
	obj.setForm(spec.form)
	obj.setString(value, owned, true)
	obj.deadline = spec.deadline
	return obj
}

// setString sets the string value of b. If owned is set, b takes ownership of value. Otherwise value is copied,
// into b's old buffer if possible. Setting fresh prevents reuse of the old buffer.
func (b *object) setString(value []byte, owned, fresh bool) {
	if owned {
		b.str = blobOf(value)
		return
	}
	if to := b.reusable(len(value), fresh); to != nil {
		b.str = blobOf(append(to, value...))
		return
	}

	// In this form, the compiler does not clear the new buffer.
	to := make([]byte, len(value))
	copy(to, value)
	b.str = blobOf(to)
}

// reusable returns b's string buffer, truncated to length 0, if it can be reused for a new value of n bytes. It
// returns nil if the caller demands a new buffer by setting fresh, if a fork or snapshot still needs the contents,
// or if the capacity is not between n and 2*n.
func (b *object) reusable(n int, fresh bool) []byte {
	if capacity := int(b.str.cap); fresh || b.shared || b.preimage != nil || capacity < n || capacity > 2*n {
		return nil
	}
	return b.str.bytes()[:0]
}

// MaxString is the maximum length of a string, key or element, in bytes.
const MaxString = effect.MaxString

// WriteString writes data at offset into the string at k, and returns the new length. It creates a missing key, and
// pads the string with zeros as needed. (SETRANGE, APPEND)
func (tx *Tx) WriteString(k Key, offset int, data []byte) (int, error) {
	s, e, err := tx.edit(k, String)
	if err != nil {
		return 0, err
	}
	if tx.needsUndo(k) {
		tx.undoWrite(s, k, e, offset, len(data))
	}

	spec := packedSpec{k.B, offset + len(data), 0, String, formRaw, tx.accessOf(k, e)}
	var old []byte
	if e != nil {
		old = e.Bytes()
		spec.valueLen = max(spec.valueLen, len(old))
		spec.deadline = e.Deadline()
	}

	growing := spec.valueLen > max(len(old), maxAlwaysPacked) // an object has spare capacity for the next append
	if tx.eng.canPack(k.B, spec.valueLen) && !growing && (e == nil || e.packed()) {
		e = s.pack(k, e, spec, old)
		copy(e.Bytes()[offset:], data)
	} else {
		e = tx.writeLong(s, k, e, spec, offset, data)
	}
	tx.recordChange(s, k, e, effect.StringWrite, []int64{int64(offset)}, data)
	return spec.valueLen, nil
}

// EditString changes the encoding of the string at k to raw, and leaves its bytes unchanged. It logs no effect and
// sends no keyspace event. It is for a SETBIT whose bit already has the requested value, which in Redis still
// changes the encoding.
func (tx *Tx) EditString(k Key) error {
	s, e, err := tx.edit(k, String)
	if err != nil || e == nil || e.form() == formRaw {
		return err
	}
	if tx.needsUndo(k) {
		tx.undoWrite(s, k, e, 0, 0)
	}
	if !e.packed() {
		e.setForm(formRaw)
		return nil
	}
	old := e.Bytes()
	s.pack(k, e, packedSpec{k.B, len(old), e.Deadline(), String, formRaw, e.access}, old)
	return nil
}

// undoWrite logs an undo record for an in-place write of n bytes at offset into a string. e may be nil.
func (tx *Tx) undoWrite(s *stripe, k Key, e *Entry, offset, n int) {
	if e == nil || e.packed() {
		tx.saveKey(s, k, e)
		return
	}

	str := e.Bytes()
	over := str[min(offset, len(str)):min(offset+n, len(str))]
	was := slices.Clone(over)
	restore := e.asObject().saveFields()
	size := closureSize + len(was)
	if offset+n > cap(str) { // the string moves, and the record keeps its old buffer alive
		size += cap(str)
	}
	tx.logInverseFunc(e, size, func() {
		copy(over, was)
		restore()
	})
}

// writeLong implements WriteString for a string that is, or becomes, too long to be packed. It returns the key's
// entry.
func (tx *Tx) writeLong(s *stripe, k Key, e *Entry, spec packedSpec, offset int, b []byte) *Entry {
	if e == nil || e.packed() {
		var old []byte
		if e != nil {
			old = slices.Clone(e.Bytes())
		}
		e = tx.putLong(s, k, e, spec, old, true)
	}

	obj := e.asObject()
	if obj.preimage != nil {
		obj.preimage.value.(*stringReader).savePages(obj.str, offset, len(b))
	}
	obj.str = blobOf(writeAt(obj.str.bytes(), offset, b, tx.eng.MaxValue(&k)))
	obj.setForm(formRaw)
	return e
}

// writeAt copies b into str at offset, and returns str. It grows str and pads it with zeros as needed. Spare capacity
// does not take a string beyond limit bytes.
func writeAt(str []byte, offset int, b []byte, limit int64) []byte {
	had := len(str)
	end := offset + len(b)
	switch {
	case end > cap(str):
		capacity := max(end, cap(str)+cap(str)/4)
		if end < 1<<20 {
			capacity = 2 * end
		}
		if room := limit - int64(end); room >= 0 && int64(capacity) > limit {
			capacity = end + int(room/2)
		}
		longer := make([]byte, end, capacity) // fresh memory is already zero, so a long gap is not touched
		copy(longer, str)
		str = longer
	case end > had:
		str = str[:end]
		clear(str[had:max(had, offset)])
	}
	copy(str[offset:], b)
	return str
}

// stringKind implements strings, whose value is stored in the entry itself.
type stringKind struct{}

func (stringKind) name() string            { return "string" }
func (stringKind) order() Order            { return Pieces }
func (stringKind) operations() []operation { return stringOperations[:] }

var stringOperations = [...]operation{
	effect.StringPut & 15:   {2, 1, applyStringPut},
	effect.StringWrite & 15: {1, 1, applyStringWrite},
}

func applyStringPut(tx *Tx, k Key, ef *effect.Effect) error {
	deadline := ef.Ints[0]
	encoding := ef.Ints[1]
	if deadline < 0 || !isForm(encoding) {
		return ErrMalformed
	}
	return tx.putString(k, ef.Blobs[0], deadline, form(encoding))
}

func applyStringWrite(tx *Tx, k Key, ef *effect.Effect) error {
	offset := ef.Ints[0]
	if offset < 0 || offset > MaxString-int64(len(ef.Blobs[0])) {
		return ErrMalformed
	}
	_, err := tx.WriteString(k, int(offset), ef.Blobs[0])
	return err
}
