package engine

import (
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// Entry is a key with its value, as it stands in memory: the header of a packed
// string, or the beginning of a box.
//
//	packed  | marks | key length | value length | access | due? | key | value |
//	        |   1   |     1      |      2       |   4    |  12  |             |
//
//	box     | marks | ...        | access | Go's pointers to key, value, database
//
// Packed are the strings that are short: a block of their space's heap holds all of
// one, without a pointer, and a read looks at one or two cache lines. Collections and
// long strings are boxed, so that they can move from key to key.
//
// An Entry is valid while its stripe is locked, until its key is changed or another one
// is added.
type Entry struct {
	flags    entryFlags // first, as it is never slab.Free
	keyLen   uint8
	valueLen uint16
	access   uint32 // when or how often it was used, see evict_access.go
}

// entryFlags are the kind, the form of a string, and how the entry is kept.
type entryFlags uint8

const (
	kindBits  entryFlags = 7
	formShift            = 3
	formBits  entryFlags = 3 << formShift
	packedBit entryFlags = 1 << 5
	expiryBit entryFlags = 1 << 6 // a packed string has a deadline
)

// object is an entry that Go's garbage collector looks after.
type object struct {
	Entry
	heapPos    int32 // position in the space's heap of due entries plus 1, 0 for none
	slot       uint32
	volatile   bool   // it is counted among its space's keys with a deadline
	shared     bool   // a fork has the same value: it is copied before it is changed
	fieldTTL   bool   // it is counted among its space's hashes with fields that have a deadline
	movedOut   bool   // its collection stands in the nest of another box
	snapshotID uint32 // the last cut that needs nothing of it any more
	key        string
	str        blob       // the value of kind String
	coll       Collection // the value of every other kind
	deadline   int64      // unix ms, 0 for none
	hash       uint64
	space      *space    // the database it is in, nil when it was unlinked
	mem        int64     // bytes accounted for
	preimage   *preimage // that reads the value as it was, nil for none
}

const (
	// EntryOverhead is what the table takes for an entry beside its key and value, on
	// the average: a word, the header, the rest of a block.
	EntryOverhead = wordSize + int64(unsafe.Sizeof(Entry{}))

	wordSize   = 12                                            // of a reference to an entry
	objectSize = wordSize + 8 + int64(unsafe.Sizeof(object{})) // with its slot
)

// asObject is the whole of an entry that is not packed.
func (e *Entry) asObject() *object { return (*object)(unsafe.Pointer(e)) }

func (e *Entry) packed() bool { return e.flags&packedBit != 0 }

// Kind is the type of the value.
func (e *Entry) Kind() Kind { return Kind(e.flags & kindBits) }

func (e *Entry) form() form { return form(e.flags & formBits >> formShift) }

func (e *Entry) setForm(f form) { e.flags = e.flags&^formBits | entryFlags(f)<<formShift }

// Key is the entry's name. The caller must not modify it.
func (e *Entry) Key() []byte {
	if e.packed() {
		return e.slice(e.keyOffset(), int(e.keyLen))
	}
	key := e.asObject().key
	return unsafe.Slice(unsafe.StringData(key), len(key))
}

// Bytes is the value of a string, borrowed until the transaction ends or changes it.
func (e *Entry) Bytes() []byte {
	if e.packed() {
		return e.slice(e.keyOffset()+int(e.keyLen), int(e.valueLen))
	}
	return e.asObject().str.bytes()
}

// Collection is the value of a collection, nil of a string.
func (e *Entry) Collection() Collection {
	if e.Kind() == String {
		return nil
	}
	return e.asObject().coll
}

// Deadline is when the key expires, in unix milliseconds; 0 means never.
func (e *Entry) Deadline() int64 {
	if !e.packed() {
		return e.asObject().deadline
	}
	if e.flags&expiryBit == 0 {
		return 0
	}
	d := e.expiry()
	return int64(d.low) | int64(d.high)<<32
}

// Memory is how many bytes the key is accounted for. O(1).
func (e *Entry) Memory() int64 {
	if e.packed() {
		return e.size()
	}
	return e.asObject().mem
}

// linked reports whether the entry is in a database still.
func (e *Entry) linked() bool { return e.packed() || e.asObject().space != nil }

// countVolatile counts the box among its space's keys with a deadline, or no more.
func (b *object) countVolatile(is bool) {
	if b.volatile == is {
		return
	}
	b.volatile = is
	if is {
		b.space.volatile++
	} else {
		b.space.volatile--
	}
}

// countFieldTTL counts the box among its space's hashes with fields that have a deadline,
// or no more.
func (b *object) countFieldTTL(is bool) {
	if b.fieldTTL == is {
		return
	}
	b.fieldTTL = is
	if is {
		b.space.fieldTTLs++
	} else {
		b.space.fieldTTLs--
	}
}

// asKey names the box as a Key.
func (b *object) asKey() Key { return Key{B: b.Key(), Hash: b.hash, DB: b.space.db} }

// keyOf names an entry of the space as a Key, whose bytes are the entry's.
func (sp *space) keyOf(e *Entry) Key { return KeyOf(e.Key()).In(sp.db) }

// shared reports whether a fork has the same value.
func (e *Entry) shared() bool { return !e.packed() && e.asObject().shared }

// size computes what the entry should be accounted for.
func (e *Entry) size() int64 {
	if e.packed() {
		n := wordSize + int64(slab.Size(e.length()))
		if e.flags&expiryBit != 0 {
			n += heapItemSize
		}
		return n
	}
	b := e.asObject()
	n := objectSize + int64(len(b.key))
	if b.movedOut {
		n += int64(unsafe.Sizeof(object{})) + maxEmbeddedKey
	}
	if b.coll != nil {
		if len(b.key) <= maxEmbeddedKey {
			n -= int64(len(b.key)) // the name is stored in the nest
		}
		return n + embeddedOverhead + b.coll.Bytes()
	}
	return n + int64(b.str.cap)
}

// blob is a byte slice in two words.
type blob struct {
	first    *byte
	len, cap uint32
}

func blobOf(b []byte) blob { return blob{unsafe.SliceData(b), uint32(len(b)), uint32(cap(b))} }

func (b blob) bytes() []byte { return unsafe.Slice(b.first, b.cap)[:b.len] }

// embeddedObject is a box with its collection and a short name in one piece of memory: a command
// on one of many collections finds all three side by side, where it would wait for each
// in turn. The fields of a small hash have a piece of their own: were they in the nest, too,
// they would have to move with every field that comes or grows, and everything that knows
// the box with them.
//
// A collection that gets another name leaves the nest, whose memory stays as long as it.
type embeddedObject[T any] struct {
	object     object
	collection T
	keyBuf     [maxEmbeddedKey]byte
}

// maxEmbeddedKey is the longest name that stands in a nest.
const maxEmbeddedKey = 24

// embeddedOverhead is the size of a nest beyond its box and collection: the room for a name, and
// the average rounding to one of Go's size classes.
const embeddedOverhead = maxEmbeddedKey + 8

func (n *embeddedObject[T]) init(coll Collection) *object {
	n.object.coll = coll
	n.object.key = unsafe.String(&n.keyBuf[0], maxEmbeddedKey) // room for a name
	return &n.object
}

// init gives a new box its name.
func (b *object) init(k Key, kind Kind, access uint32) {
	b.Entry, b.hash = Entry{flags: entryFlags(kind), access: access}, k.Hash
	if n := len(k.B); 0 < n && n <= len(b.key) {
		room := unsafe.Slice(unsafe.StringData(b.key), n)
		copy(room, k.B)
		b.key = b.key[:n]
		return
	}
	b.key = string(k.B)
}

// Encoding is the name that OBJECT ENCODING shows.
func (e *Entry) Encoding() string {
	if coll := e.Collection(); coll != nil {
		return coll.Encoding()
	}
	switch b := e.Bytes(); {
	case e.form() == formRaw:
		return "raw"
	case e.form() == formAuto && len(b) <= 20 && isInt(b):
		return "int"
	case len(b) <= maxEmbstr:
		return "embstr"
	}
	return "raw"
}

// maxEmbstr is the longest string that Redis keeps in one piece with its header.
const maxEmbstr = 44

func isInt(b []byte) bool {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return err == nil && strconv.FormatInt(n, 10) == string(b)
}

// CloneCollection copies the entry's collection.
func (e *Entry) CloneCollection() Collection { return e.Kind().collectionType().clone(e.Collection()) }
