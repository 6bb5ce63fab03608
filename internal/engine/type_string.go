package engine

import (
	"slices"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// form is how Redis would keep a string, for OBJECT ENCODING.
type form uint8

const (
	formAuto form = iota // an integer where it is one
	formText             // text even where it is an integer
	formRaw              // edited in place
)

// PutString gives the key a string, whatever it held before. deadline is in unix
// milliseconds, 0 for none. The value is copied. (SET)
func (tx *Tx) PutString(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formAuto)
}

// PutText is PutString for what is kept as text even if it is an integer.
// (INCRBYFLOAT)
func (tx *Tx) PutText(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formText)
}

// PutRaw is PutString for a string that is edited in place. (PFADD)
func (tx *Tx) PutRaw(k Key, value []byte, deadline int64) error {
	return tx.putString(k, value, deadline, formRaw)
}

// CopyString is PutString of another key's string, kept in the form it has there.
// (COPY)
func (tx *Tx) CopyString(k Key, from *Entry) error {
	return tx.putString(k, from.Bytes(), from.Deadline(), from.form())
}

// BuildString gives the key a string of n bytes that is edited in place, whatever it held
// before. write makes it piece by piece; what the key held before is still there from the
// piece's place on. (BITOP)
func (tx *Tx) BuildString(k Key, n int, write func(piece []byte, at int)) error {
	s, e, err := tx.edit(k, None)
	if err != nil {
		return err
	}
	if tx.keepUndo {
		tx.saveKey(s, k, e)
	}
	var value []byte
	if e != nil && !e.packed() && e.Kind() == String {
		value = e.asObject().reusable(n, tx.keepUndo)
	}
	if value == nil {
		value = make([]byte, 0, n)
	}
	piece := make([]byte, min(n, 16<<10)) // which stays in a fast cache
	for len(value) < n {
		piece = piece[:min(len(piece), n-len(value))]
		write(piece, len(value))
		value = append(value, piece...)
	}
	p := packedSpec{k.B, n, 0, formRaw, tx.accessOf(k, e)}
	if canPack(k.B, n) {
		e = s.pack(k, e, p, value)
	} else {
		e = tx.putLong(s, k, e, p, value, true)
	}
	tx.recordChange(s, k, e, effect.StringPut, []int64{0, int64(formRaw)}, value)
	return nil
}

func (tx *Tx) putString(k Key, value []byte, deadline int64, as form) error {
	s, e, err := tx.edit(k, None)
	if err != nil {
		return err
	}
	if tx.keepUndo {
		tx.saveKey(s, k, e)
	}
	p := packedSpec{k.B, len(value), deadline, as, tx.accessOf(k, e)}
	if canPack(k.B, len(value)) {
		e = s.pack(k, e, p, value)
	} else {
		e = tx.putLong(s, k, e, p, value, false)
	}
	tx.recordChange(s, k, e, effect.StringPut, []int64{deadline, int64(as)}, value)
	return nil
}

// accessOf is the access of an entry that is there, or of a new one.
func (tx *Tx) accessOf(k Key, e *Entry) uint32 {
	if e == nil {
		return tx.initialAccess(k)
	}
	return e.access
}

// pack makes the key's entry, if there is one, a packed string. The value may be its
// own.
func (s *stripe) pack(k Key, e *Entry, p packedSpec, value []byte) *Entry {
	switch {
	case e == nil:
		return s.add(k, p, value)
	case !e.rewritable(p):
		return s.replace(k, p, value)
	}
	if sp := s.space(k.DB); sp.snapshot != nil {
		sp.prepareWrite(k, e)
	}
	s.beginWrite()
	e.valueLen = uint16(p.n)
	e.setForm(p.form)
	e.setValue(value)
	if e.Deadline() != p.deadline {
		e.setPackedDeadline(p.deadline)
		s.space(k.DB).setExpiry(e, 0, p.deadline)
		s.eng.timer.arm(p.deadline)
	}
	return e
}

// putLong makes the key's entry, if there is one, a boxed string: of a copy of the value, or
// of its memory.
func (tx *Tx) putLong(s *stripe, k Key, e *Entry, p packedSpec, value []byte, taken bool) *Entry {
	if e != nil && (e.packed() || e.Kind() != String) {
		s.unlink(k, e)
		e = nil
	}
	if e == nil {
		b := newLongString(k, p, value, taken)
		s.link(b, k.DB)
		return &b.Entry
	}
	b := e.asObject()
	b.setString(value, taken, tx.keepUndo)
	b.shared = false
	b.setForm(p.form)
	if b.deadline != p.deadline {
		b.deadline = p.deadline
		s.schedule(b)
	}
	return e
}

// newLongString makes a box of a string.
func newLongString(k Key, p packedSpec, value []byte, taken bool) *object {
	b := new(object)
	b.init(k, String, p.access)
	b.setForm(p.form)
	b.setString(value, taken, true)
	b.deadline = p.deadline
	return b
}

// setString makes the value's memory the box's own, or copies it there. With fresh, the old
// buffer is left as it is.
func (b *object) setString(value []byte, taken, fresh bool) {
	if taken {
		b.str = blobOf(value)
		return
	}
	to := b.reusable(len(value), fresh)
	if to == nil {
		to = make([]byte, 0, len(value))
	}
	b.str = blobOf(append(to, value...))
}

// reusable is the box's own buffer, empty, if nobody else needs what is in it and n bytes
// fit well.
func (b *object) reusable(n int, fresh bool) []byte {
	if room := int(b.str.cap); fresh || b.shared || b.preimage != nil || room < n || room > 2*n {
		return nil
	}
	return b.str.bytes()[:0]
}

// MaxString is how many bytes a string, a key or an element has at most.
const MaxString = effect.MaxString

// WriteString writes bytes at an offset into the key's string, which grows and is
// filled with zeros as needed; a missing key is created. It returns the new
// length. (SETRANGE, APPEND)
func (tx *Tx) WriteString(k Key, offset int, b []byte) (int, error) {
	s, e, err := tx.edit(k, String)
	if err != nil {
		return 0, err
	}
	if tx.needsUndo(k) {
		tx.undoWrite(s, k, e, offset, len(b))
	}
	p := packedSpec{k.B, offset + len(b), 0, formRaw, tx.accessOf(k, e)}
	var old []byte
	if e != nil {
		old = e.Bytes()
		p.n, p.deadline = max(p.n, len(old)), e.Deadline()
	}
	if canPack(k.B, p.n) && (e == nil || e.packed()) {
		e = s.pack(k, e, p, old)
		copy(e.Bytes()[offset:], b)
	} else {
		e = tx.writeLong(s, k, e, p, offset, b)
	}
	tx.recordChange(s, k, e, effect.StringWrite, []int64{int64(offset)}, b)
	return p.n, nil
}

// EditString makes the key's string one that is edited in place, which OBJECT ENCODING
// shows; nobody hears of that. (SETBIT of what the bit is)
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
	s.pack(k, e, packedSpec{k.B, len(old), e.Deadline(), formRaw, e.access}, old)
	return nil
}

// undoWrite logs the undo record for an in-place write of n bytes at an offset. e may be nil.
func (tx *Tx) undoWrite(s *stripe, k Key, e *Entry, offset, n int) {
	if e == nil || e.packed() {
		tx.saveKey(s, k, e)
		return
	}
	str := e.Bytes()
	over := str[min(offset, len(str)):min(offset+n, len(str))]
	was, restore := slices.Clone(over), e.asObject().saveFields()
	size := inverseSize + len(was)
	if offset+n > cap(str) { // the string moves, and the record keeps its old buffer alive
		size += cap(str)
	}
	tx.logInverse(s, e, size, func() {
		copy(over, was)
		restore()
	})
}

// writeLong is WriteString for a string that is boxed, or will be.
func (tx *Tx) writeLong(s *stripe, k Key, e *Entry, p packedSpec, offset int, b []byte) *Entry {
	if e == nil || e.packed() {
		var old []byte
		if e != nil {
			old = slices.Clone(e.Bytes())
		}
		e = tx.putLong(s, k, e, p, old, true)
	}
	x := e.asObject()
	if x.preimage != nil {
		x.preimage.value.(*stringReader).savePages(x.str, offset, len(b))
	}
	x.str = blobOf(writeAt(x.str.bytes(), offset, b))
	x.setForm(formRaw)
	return e
}

// writeAt puts b at an offset into str, which grows as needed.
func writeAt(str []byte, offset int, b []byte) []byte {
	had, end := len(str), offset+len(b)
	switch {
	case end > cap(str):
		room := max(end, cap(str)+cap(str)/4)
		if end < 1<<20 {
			room = 2 * end
		}
		longer := make([]byte, end, room) // the system's memory is zero: a long gap is not touched
		copy(longer, str)
		str = longer
	case end > had:
		str = str[:end]
		clear(str[had:max(had, offset)])
	}
	copy(str[offset:], b)
	return str
}

// stringKind is the type of strings, which stand in the entry itself.
type stringKind struct{}

func (stringKind) name() string            { return "string" }
func (stringKind) order() Order            { return Pieces }
func (stringKind) operations() []operation { return stringOperations[:] }

var stringOperations = [...]operation{
	effect.StringPut & 15:   {2, 1, applyStringPut, fixedEvent(event.Set)},
	effect.StringWrite & 15: {1, 1, applyStringWrite, fixedEvent(event.SetRange)},
}

func applyStringPut(tx *Tx, k Key, ef *effect.Effect) error {
	deadline, as := ef.Ints[0], ef.Ints[1]
	if deadline < 0 || as < int64(formAuto) || as > int64(formRaw) {
		return ErrMalformed
	}
	return tx.putString(k, ef.Blobs[0], deadline, form(as))
}

func applyStringWrite(tx *Tx, k Key, ef *effect.Effect) error {
	offset := ef.Ints[0]
	if offset < 0 || offset > MaxString-int64(len(ef.Blobs[0])) {
		return ErrMalformed
	}
	_, err := tx.WriteString(k, int(offset), ef.Blobs[0])
	return err
}
