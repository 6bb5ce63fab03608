package engine

import (
	"fmt"
	"math"

	"github.com/residedb/reside/internal/effect"
)

// Load makes the keys of a chunk, which Cut.Export has written. Several goroutines call
// it at once, for different parts: chunks of one part come in their order. It is fastest
// if the engine has as many stripes as that which the chunks are from. A key that is
// there already, an element that stands twice in a collection, and whatever else no cut
// has, is ErrMalformed.
func (r *Recovery) Load(effects []byte) error {
	if r.tx != nil {
		return fmt.Errorf("a chunk behind a record: %w", ErrMalformed)
	}
	l := loader{r: r, eng: r.eng, limits: &r.eng.Config().Limits}
	defer l.unlockStripe()
	in := effect.NewReader(effects)
	for ef, ok := in.Next(); ok; ef, ok = in.Next() {
		if err := l.load(ef); err != nil {
			return fmt.Errorf("key %q of database %d: %w", ef.Key, ef.DB, err)
		}
	}
	return in.Err()
}

// loader makes the keys of one chunk. It holds the stripe of the last one.
type loader struct {
	r      *Recovery
	eng    *Engine
	limits *Limits
	tx     *Tx // of the stripe that is held
	s      *stripe

	// Of the short strings that are new since the last change of stripe or database. All
	// processors share the counters of the engine, so they are changed once for many.
	db   int
	keys int64
	mem  int64
}

func (l *loader) load(ef *effect.Effect) error {
	if err := l.eng.checkDB(int64(ef.DB)); err != nil {
		return err
	}
	switch ef.Op {
	case effect.Library:
		return l.loadLibrary(ef)
	case effect.Bookmark:
		return l.loadBookmark(ef)
	}
	k := KeyOf(ef.Key).In(ef.DB)
	l.lockStripe(k)
	old := l.s.lookup(k)
	switch {
	case ef.Op == effect.Extend:
		return l.extend(old, ef.Blobs)
	case old != nil:
		return fmt.Errorf("it is there twice: %w", ErrMalformed)
	case ef.Op == effect.StringPut && len(ef.Ints) == 2 && len(ef.Blobs) == 1:
		return l.putString(k, ef.Ints[0], ef.Ints[1], ef.Blobs[0])
	case ef.Op == effect.Build && len(ef.Ints) == 4 && len(ef.Blobs) > 0:
		return l.build(k, ef)
	}
	return ErrMalformed
}

// lockStripe makes the loader hold the stripe of a key.
func (l *loader) lockStripe(k Key) {
	s := l.eng.stripe(k.Hash)
	if s == l.s && k.DB == l.db {
		return
	}
	if s != l.s {
		l.unlockStripe()
		s.lock()
		l.s, l.tx = s, s.beginAs(flags{replaying: true})
	}
	l.flushCounts()
	l.db = k.DB
}

// unlockStripe gives the stripe back.
func (l *loader) unlockStripe() {
	if l.s != nil {
		l.flushCounts()
		l.tx.Commit()
		l.s, l.tx = nil, nil
	}
}

// flushCounts counts the new keys in.
func (l *loader) flushCounts() {
	if l.keys > 0 {
		l.eng.counts[l.db].Add(l.keys)
		l.eng.addMemory(l.mem)
		l.keys, l.mem = 0, 0
	}
}

// putString makes a whole string.
func (l *loader) putString(k Key, deadline, as int64, value []byte) error {
	if deadline < 0 || !isForm(as) {
		return ErrMalformed
	}
	p := packedSpec{k.B, len(value), deadline, form(as), l.tx.initialAccess(k)}
	if !canPack(k.B, len(value)) {
		l.s.link(newLongString(k, p, value, false), k.DB)
		return nil
	}
	sp := l.s.spaceForInsert(k)
	l.s.beginWrite()
	r, e := sp.keys.add(k.Hash, p)
	e.setValue(value)
	n := e.size()
	sp.mem += n
	l.mem += n
	l.keys++
	if deadline != 0 {
		sp.volatile++
		sp.setExpiry(e, r, deadline)
	}
	return nil
}

func isForm(as int64) bool { return as >= int64(formAuto) && as <= int64(formRaw) }

// build makes a key with the elements that its first effect has.
func (l *loader) build(k Key, ef *effect.Effect) error {
	kind, deadline, as, n := ef.Ints[0], ef.Ints[1], ef.Ints[2], ef.Ints[3]
	of := collectionTypeOf(kind)
	if of == nil && kind != int64(String) || deadline < 0 || !isForm(as) && kind != int64(Stream) || n < 1 && (n != effect.Open || kind != int64(List) && kind != int64(Stream)) {
		return ErrMalformed
	}
	if n == effect.Open {
		n = unknownLen
	}
	var b *object
	var left int64
	var err error
	if of == nil {
		b = new(object)
		left, err = b.appendPieces(ef.Blobs, n)
	} else {
		var coll Collection
		if coll, left, err = assemble(of, ef.Blobs, n, as, l.limits); err == nil {
			b = of.newObject(coll)
		}
	}
	if err != nil {
		return err
	}
	b.init(k, Kind(kind), l.tx.initialAccess(k))
	if Kind(kind) == String {
		b.setForm(form(as))
	}
	b.deadline = deadline
	l.s.link(b, k.DB)
	l.setRemaining(b, left)
	return nil
}

// unknownLen is how many elements may come where nobody knows.
const unknownLen = math.MaxInt64

// setRemaining remembers how many elements of a key are to come, or bytes of a string.
func (l *loader) setRemaining(b *object, left int64) {
	if left > 0 {
		l.r.mu.Lock()
		l.r.unfinished[b] = left
		l.r.mu.Unlock()
	}
}

// takeRemaining is what await has remembered last, 0 if there is nothing.
func (l *loader) takeRemaining(b *object) int64 {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	left := l.r.unfinished[b]
	delete(l.r.unfinished, b)
	return left
}

// extend gives a key more elements.
func (l *loader) extend(e *Entry, parts [][]byte) (err error) {
	if e == nil || e.packed() {
		return ErrMalformed
	}
	b := e.asObject()
	left := l.takeRemaining(b)
	switch isOpen := left > unknownLen/2; {
	case left == 0, len(parts) == 0 && !isOpen:
		return ErrMalformed
	case len(parts) == 0:
		return nil // its end
	}
	if b.coll == nil {
		left, err = b.appendPieces(parts, left)
	} else {
		left, err = addElements(b.Kind().collectionType(), b.coll, parts, left, l.limits)
	}
	if err != nil {
		return err
	}
	l.s.account(b, b.size())
	l.s.schedule(b)
	l.setRemaining(b, left)
	return nil
}

// assemble makes a collection that will have n elements of the first of them, and
// returns how many are to come. An element that stands there twice is ErrMalformed.
func assemble(of collectionType, parts [][]byte, n, form int64, lim *Limits) (coll Collection, left int64, err error) {
	if coll, err = of.build(parts, form, lim); err != nil {
		return nil, 0, err
	}
	left, err = addElements(of, coll, parts, n, lim)
	return coll, left, err
}

// Assemble makes a collection of all its elements, in the parts that Entry.Each has, for
// Replace. form is that of Item. An element that stands there twice is ErrMalformed.
// (RESTORE)
func (tx *Tx) Assemble(kind Kind, parts [][]byte, form int64) (Collection, error) {
	of := collectionTypeOf(int64(kind))
	if len(parts) == 0 || of == nil {
		return nil, ErrMalformed
	}
	coll, _, err := assemble(of, parts, int64(len(parts)), form, tx.Limits())
	return coll, err
}

// addElements adds elements to a collection that is to get so many more, and returns how many
// are still to come.
func addElements(of collectionType, coll Collection, parts [][]byte, left int64, lim *Limits) (int64, error) {
	had := coll.Len()
	n, ok := of.add(coll, parts, lim)
	if !ok || coll.Len() != had+n || int64(n) > left {
		return 0, ErrMalformed
	}
	return left - int64(n), nil
}

// maxLen is the length of the longest of the parts, or of every second one, every third.
func maxLen(parts [][]byte, each int) (n int) {
	for i := 0; i < len(parts); i += each {
		n = max(n, len(parts[i]))
	}
	return n
}

// appendPieces appends to a string that is to get so many more bytes, and returns how
// many are still to come. What it says of its length is believed only as far as it has
// bytes: the memory grows twofold until that is reached.
func (b *object) appendPieces(pieces [][]byte, left int64) (int64, error) {
	str := b.str.bytes()
	for _, p := range pieces {
		total := int64(len(str)) + left
		if left -= int64(len(p)); left < 0 || total > effect.MaxLegacyString || len(p) == 0 {
			return 0, ErrMalformed
		}
		if need := len(str) + len(p); need > cap(str) {
			str = append(make([]byte, 0, min(int(total), max(need, 2*cap(str)))), str...)
		}
		str = append(str, p...)
	}
	b.str = blobOf(str)
	return left, nil
}
