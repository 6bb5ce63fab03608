package engine

import (
	"fmt"
	"math"

	"github.com/residedb/reside/internal/effect"
)

// Load creates the keys in effects, one chunk of the output of [Snapshot.Export]. A snapshot is exported in
// independent parts. Load may be called concurrently for different parts, but the chunks of one part must be loaded
// in order. It is fastest if the engine has as many stripes as the exporting engine. It returns ErrMalformed for a
// duplicate key or element, or anything else that a snapshot cannot contain.
func (r *Recovery) Load(effects []byte) error {
	// Replay holds all stripes until End, so the loader would block on the first one.
	if r.tx != nil {
		return fmt.Errorf("cannot load a snapshot chunk after log replay has begun: %w", ErrMalformed)
	}

	l := loader{recovery: r, eng: r.eng, limits: &r.eng.Config().Limits}
	defer l.unlockStripe()
	in := r.readers.Get().(*effect.Reader)
	defer r.readers.Put(in)
	in.Reset(effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		if err := l.load(ef); err != nil {
			return fmt.Errorf("key %q of database %d: %w", ef.Key, ef.DB, err)
		}
	}
	return in.Err()
}

// loader creates the keys of one chunk. It keeps the stripe of the last key locked.
type loader struct {
	recovery *Recovery
	eng      *Engine
	limits   *Limits
	tx       *Tx // transaction on the locked stripe
	stripe   *stripe

	// The size of the packed entries added since the last change of stripe. All processors share the engine's counter,
	// so it is updated in batches.
	mem int64
}

func (l *loader) load(ef *effect.Effect) error {
	if err := l.eng.checkDB(int64(ef.DB)); err != nil {
		return err
	}
	if err := l.eng.RaiseFeatureLevel(ef.Level()); err != nil {
		return err
	}
	switch ef.Op {
	case effect.Library:
		return l.loadLibrary(ef)
	case effect.SetReplInfo:
		return l.loadReplInfo(ef)
	}

	k := KeyOf(ef.Key).In(ef.DB)
	l.lockStripe(k)
	old := l.stripe.lookup(k)
	switch {
	case ef.Op == effect.Extend:
		return l.extend(k, old, ef.Blobs)
	case old != nil:
		// The index does not check for duplicates, and would hold two entries for the key.
		return fmt.Errorf("duplicate key in snapshot: %w", ErrMalformed)
	case ef.Op == effect.StringPut && len(ef.Ints) == 2 && len(ef.Blobs) == 1:
		return l.putString(k, ef.Ints[0], ef.Ints[1], ef.Blobs[0])
	case ef.Op == effect.Build && len(ef.Ints) == 4 && len(ef.Blobs) > 0:
		return l.build(k, ef)
	}
	return ErrMalformed
}

// lockStripe locks the stripe of k, after releasing the previous stripe if it is a different one.
func (l *loader) lockStripe(k Key) {
	if s := l.eng.stripe(k.Hash); s != l.stripe {
		// Concurrent loaders meet stripes in any order, so holding two at once could deadlock.
		l.unlockStripe()
		s.lock()
		l.stripe = s
		l.tx = s.beginAs(options{replaying: true})
	}
}

// unlockStripe adds the batched memory to the total and releases the loader's stripe, if it holds one.
func (l *loader) unlockStripe() {
	if l.stripe != nil {
		l.eng.addMemory(l.mem)
		l.tx.Commit()
		l.stripe = nil
		l.tx = nil
		l.mem = 0
	}
}

// putString creates the string key k from a snapshot, given its complete value. encoding is the string's form,
// which determines its OBJECT ENCODING.
func (l *loader) putString(k Key, deadline, encoding int64, value []byte) error {
	if deadline < 0 || !isForm(encoding) {
		return ErrMalformed
	}
	spec := packedSpec{k.B, len(value), deadline, String, form(encoding), l.tx.initialAccess(k)}
	if !l.stripe.eng.canPack(k.B, len(value)) {
		l.stripe.link(newLongString(k, spec, value, false), k.DB)
		return nil
	}
	l.add(k, spec, value)
	return nil
}

// add is like stripe.add, except that the memory is added in batches and End arms the timer.
func (l *loader) add(k Key, spec packedSpec, value []byte) *Entry {
	sp := l.stripe.spaceForInsert(k)
	l.stripe.beginWrite()
	r, e := sp.keys.add(k.Hash, spec)
	e.setValue(value)
	n := e.size()
	sp.mem += n
	l.mem += n
	if spec.deadline != 0 {
		sp.volatile++
		sp.setExpiry(e, r, spec.deadline)
	}
	sp.noteEntry(e)
	return e
}

func isForm(encoding int64) bool { return encoding >= int64(formAuto) && encoding <= int64(formRaw) }

// build creates key from an effect.Build, which carries the first elements of the value. Later effects may extend it.
func (l *loader) build(key Key, ef *effect.Effect) error {
	kind := ef.Ints[0]
	deadline := ef.Ints[1]
	encoding := ef.Ints[2]
	length := ef.Ints[3]
	typ := collectionTypeOf(kind)

	validKind := typ != nil || kind == int64(String)
	validEncoding := isForm(encoding) || kind == int64(Stream)
	mayBeOpen := kind == int64(List) || kind == int64(Stream)
	isOpen := mayBeOpen && length == effect.Open
	validLength := length >= 1 || isOpen
	if !validKind || !validEncoding || !validLength || deadline < 0 {
		return ErrMalformed
	}
	if length == effect.Open {
		length = unknownLen
	}

	var obj *object
	var left int64
	var err error
	if typ == nil {
		obj = new(object)
		left, err = obj.appendPieces(ef.Blobs, length)
	} else {
		var coll Collection
		coll, left, err = assemble(key, typ, ef.Blobs, length, encoding, l.limits)
		if err != nil {
			return err
		}
		if left == 0 && l.addPacked(key, Kind(kind), coll, deadline) {
			return nil
		}
		obj = typ.newObject(coll)
	}
	if err != nil {
		return err
	}

	// init resets the flags, so it precedes setForm. link schedules the expiration, so it follows the deadline.
	obj.init(key, Kind(kind), l.tx.initialAccess(key))
	if Kind(kind) == String {
		obj.setForm(form(encoding))
	}
	obj.deadline = deadline
	l.stripe.link(obj, key.DB)

	// An incomplete value is already linked, so that extend finds it by key. The count lets checkComplete reject a
	// snapshot in which the rest never arrives.
	l.setRemaining(obj, left)
	return nil
}

// addPacked stores the complete collection coll at the new key k if it can be packed, and reports whether it has.
func (l *loader) addPacked(k Key, kind Kind, coll Collection, deadline int64) bool {
	small, n := packedForm(coll)
	if small == nil || !mayPack(k.B, kind) {
		return false
	}
	small.Pack(l.add(k, packedSpec{k.B, n, deadline, kind, 0, l.tx.initialAccess(k)}, nil).Bytes())
	return true
}

// unknownLen is the number of remaining elements of a value whose length is not known in advance.
const unknownLen = math.MaxInt64

// setRemaining records how much of the partly loaded value obj is still to come: a number of elements or, for a
// string, of bytes.
func (l *loader) setRemaining(obj *object, left int64) {
	if left > 0 {
		l.recovery.mu.Lock()
		l.recovery.unfinished[obj] = left
		l.recovery.mu.Unlock()
	}
}

// takeRemaining returns and clears the number of elements that obj still expects. It returns 0 if obj is complete.
func (l *loader) takeRemaining(obj *object) int64 {
	l.recovery.mu.Lock()
	defer l.recovery.mu.Unlock()
	left := l.recovery.unfinished[obj]
	delete(l.recovery.unfinished, obj)
	return left
}

// extend appends the elements in parts to the partially loaded entry e of key.
func (l *loader) extend(key Key, e *Entry, parts [][]byte) (err error) {
	if e == nil || e.packed() {
		return ErrMalformed
	}
	obj := e.asObject()
	left := l.takeRemaining(obj)

	// An unknown length is counted down from unknownLen like any other, so it cannot be tested for equality.
	switch isOpen := left > unknownLen/2; {
	case left == 0, len(parts) == 0 && !isOpen:
		return ErrMalformed
	case len(parts) == 0:
		l.tx.packLater(obj)
		return nil // end marker of a value of unknown length
	}

	if obj.coll == nil {
		left, err = obj.appendPieces(parts, left)
	} else {
		typ := obj.Kind().collectionType()
		form := typ.form(obj.coll)
		left, err = addElements(typ, obj.coll, parts, left, l.limits)
		if typ.form(obj.coll) != form { // an RDB file does not say in advance that a sorted set is large
			ChooseEncoding(key, obj.coll)
		}
	}
	if err != nil {
		return err
	}
	l.stripe.account(obj, obj.size())

	// The new elements may be hash fields with a TTL.
	l.stripe.schedule(obj)
	l.setRemaining(obj, left)
	if left == 0 {
		l.tx.packLater(obj)
	}
	return nil
}

// assemble starts building a collection of n elements while a snapshot is loaded. parts holds its first elements,
// as byte strings. assemble returns the collection and the number of elements still expected, or ErrMalformed for a
// duplicate element. key only helps to choose the encoding, and may be zero.
func assemble(
	key Key, typ collectionType, parts [][]byte, n, form int64, lim *Limits,
) (coll Collection, left int64, err error) {
	if coll, err = typ.build(parts, form, lim); err != nil {
		return nil, 0, err
	}
	ChooseEncoding(key, coll)
	left, err = addElements(typ, coll, parts, n, lim)
	return coll, left, err
}

// Assemble builds a collection to pass to Tx.Replace. parts holds all its elements in the format of [Entry.Each],
// and form is the type-specific encoding hint described at [Item]. It returns ErrMalformed for a duplicate element.
// (RESTORE)
func (tx *Tx) Assemble(kind Kind, parts [][]byte, form int64) (Collection, error) {
	typ := collectionTypeOf(int64(kind))
	if len(parts) == 0 || typ == nil {
		return nil, ErrMalformed
	}
	coll, _, err := assemble(Key{}, typ, parts, int64(len(parts)), form, tx.Limits())
	return coll, err
}

// addElements adds the elements in parts to the partly loaded collection coll. left is the number of elements
// expected before the call, and the result is the number expected after it. It returns ErrMalformed for invalid,
// duplicate or surplus elements.
func addElements(typ collectionType, coll Collection, parts [][]byte, left int64, lim *Limits) (int64, error) {
	had := coll.Len()
	n, ok := typ.add(coll, parts, lim)
	_, isStream := typ.(streamKind) // it detects duplicates itself, and drops empty blocks
	if !ok || int64(n) > left {
		return 0, ErrMalformed
	}
	if !isStream && coll.Len() != had+n {
		return 0, ErrMalformed
	}
	return left - int64(n), nil
}

// maxLen returns the greatest length among parts[0], parts[stride], parts[2*stride], and so on.
func maxLen(parts [][]byte, stride int) (n int) {
	for i := 0; i < len(parts); i += stride {
		n = max(n, len(parts[i]))
	}
	return n
}

// appendPieces appends pieces to the partly loaded string in b. left is the number of bytes expected before the
// call, and the result is the number expected after it. The declared length is untrusted, so the buffer is not
// allocated up front; it doubles as data arrives.
func (b *object) appendPieces(pieces [][]byte, left int64) (int64, error) {
	str := b.str.bytes()
	for _, p := range pieces {
		total := int64(len(str)) + left
		left -= int64(len(p))
		if left < 0 || total > effect.MaxLegacyString || len(p) == 0 {
			return 0, ErrMalformed
		}
		if need := len(str) + len(p); need > cap(str) {
			capacity := min(int(total), max(need, 2*cap(str)))
			str = append(make([]byte, 0, capacity), str...)
		}
		str = append(str, p...)
	}
	b.str = blobOf(str)
	return left, nil
}
