package engine

import (
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// Entry is a key and its value as stored in memory. It is the header of either a packed entry or an object:
//
//	packed  | flags | key length | value length | access | expiry? | key | value |
//	        |   1   |     1      |      2       |   4    |   12    |             |
//
//	object  | flags | ...        | access | Go pointers to key, value, database
//
// Short strings and small collections are packed: the whole entry is one pointer-free block in the slab heap of its
// space, and a read touches few cache lines. Other values are objects, so that they can change and move from key to
// key without copying.
//
// An Entry is valid while its stripe is locked, until its key is changed or another key is added.
type Entry struct {
	flags    entryFlags // must be first, because it never equals slab.Free
	keyLen   uint8
	valueLen uint16
	access   uint32 // access time or frequency; see evict_access.go
}

// entryFlags holds an entry's kind, its string form, and its storage layout.
type entryFlags uint8

const (
	kindBits  entryFlags = 15
	formShift            = 4
	formBits  entryFlags = 3 << formShift
	packedBit entryFlags = 1 << 6
	expiryBit entryFlags = 1 << 7 // the packed entry has an expiration time
)

// object is an entry on the Go heap: a collection that is not packed, or a long string.
type object struct {
	Entry
	heapPos    int32 // index in the space's expiry heap plus 1, or 0 if absent
	slot       uint32
	volatile   bool   // counted in space.volatile
	shared     bool   // the value is shared with a fork, and is copied before a write
	fieldTTL   bool   // counted in space.fieldTTLs
	movedOut   bool   // the collection is embedded in the allocation of another object
	snapshotID uint32 // the last snapshot that no longer needs this object
	key        string
	str        blob       // the value, if the kind is String; otherwise see checkState
	coll       Collection // the value of any other kind
	deadline   int64      // Unix ms, or 0 for no TTL
	hash       uint64
	space      *space    // the containing space; nil once unlinked
	mem        int64     // accounted bytes
	preimage   *preimage // the snapshot reader of the old value, or nil
}

const (
	// EntryOverhead is the average number of bytes that an entry takes in addition to its key and value: its word
	// in the hash table and its header.
	EntryOverhead = wordSize + int64(unsafe.Sizeof(Entry{}))

	wordSize   = 12                                            // average cost of an entry's word in the hash table
	objectSize = wordSize + 8 + int64(unsafe.Sizeof(object{})) // includes the slot in index.objects
)

// asObject returns the object that embeds e. It panics if e is packed, because the bytes of its block would otherwise
// be used as pointers.
func (e *Entry) asObject() *object {
	if e.packed() {
		panic("engine: a packed entry is used as an object")
	}
	return (*object)(unsafe.Pointer(e))
}

func (e *Entry) packed() bool { return e.flags&packedBit != 0 }

// Kind returns the data type of the value.
func (e *Entry) Kind() Kind { return Kind(e.flags & kindBits) }

func (e *Entry) form() form { return form(e.flags & formBits >> formShift) }

func (e *Entry) setForm(f form) { e.flags = e.flags&^formBits | entryFlags(f)<<formShift }

// Key returns the entry's key. The caller must not modify it.
func (e *Entry) Key() []byte {
	if e.packed() {
		return e.slice(e.keyOffset(), int(e.keyLen))
	}
	key := e.asObject().key
	return unsafe.Slice(unsafe.StringData(key), len(key))
}

// Bytes returns the value of a string entry, or the packed form of a packed collection. The slice is valid until the
// transaction ends or changes the value.
func (e *Entry) Bytes() []byte {
	if e.packed() {
		return e.slice(e.keyOffset()+int(e.keyLen), int(e.valueLen))
	}
	return e.asObject().str.bytes()
}

// Collection returns the entry's collection, or nil if the entry is a string. For a packed collection, each call
// allocates a copy, which does not reflect later changes. [Tx.LookupAs] avoids both.
func (e *Entry) Collection() Collection {
	switch {
	case e.Kind() == String:
		return nil
	case e.packed():
		return e.unpacked().coll
	}
	return e.asObject().coll
}

// MayBeLarge reports whether e is a collection that is not packed. Unlike Collection, it never allocates.
func (e *Entry) MayBeLarge() bool { return !e.packed() && e.Kind() != String }

// Deadline returns the key's expiration time in Unix milliseconds, or 0 if it has no TTL.
func (e *Entry) Deadline() int64 {
	if !e.packed() {
		return e.asObject().deadline
	}
	if e.flags&expiryBit == 0 {
		return 0
	}
	expiry := e.expiry()
	return int64(expiry.low) | int64(expiry.high)<<32
}

// Memory returns the number of bytes accounted to the entry. O(1).
func (e *Entry) Memory() int64 {
	if e.packed() {
		return e.size()
	}
	return e.asObject().mem
}

// linked reports whether the entry is still in a database. It is always true for a packed entry.
func (e *Entry) linked() bool { return e.packed() || e.asObject().space != nil }

// countVolatile records whether b has a TTL, and updates its database's count of keys with a TTL if that has
// changed.
func (b *object) countVolatile(hasTTL bool) {
	if b.volatile == hasTTL {
		return
	}
	b.volatile = hasTTL
	if hasTTL {
		b.space.volatile++
	} else {
		b.space.volatile--
	}
}

// countFieldTTL records whether b is a hash that has fields with a TTL, and updates its database's count of such
// hashes if that has changed.
func (b *object) countFieldTTL(hasTTL bool) {
	if b.fieldTTL == hasTTL {
		return
	}
	b.fieldTTL = hasTTL
	if hasTTL {
		b.space.fieldTTLs++
	} else {
		b.space.fieldTTLs--
	}
}

// asKey returns the Key of b, which must be linked into a database.
func (b *object) asKey() Key { return Key{B: b.Key(), Hash: b.hash, DB: b.space.db} }

// keyOf returns the Key of e, an entry of sp. The Key aliases the entry's bytes.
func (sp *space) keyOf(e *Entry) Key { return KeyOf(e.Key()).In(sp.db) }

// shared reports whether the entry shares its value copy-on-write with another engine; see Engine.Fork.
func (e *Entry) shared() bool { return !e.packed() && e.asObject().shared }

// size computes the number of bytes to account to the entry.
func (e *Entry) size() int64 {
	if e.packed() {
		// The size depends on the size class and not on the exact length. A value that is overwritten within its
		// block therefore needs no accounting; see fits.
		n := wordSize + int64(slab.Size(e.length()))
		if e.flags&expiryBit != 0 {
			n += heapItemSize
		}
		return n
	}

	obj := e.asObject()
	if obj.coll != nil {
		return obj.collectionOverhead() + obj.coll.Bytes()
	}
	return objectSize + int64(len(obj.key)) + int64(obj.str.cap)
}

// collectionOverhead returns the number of bytes to account to b in addition to those of its collection.
func (b *object) collectionOverhead() int64 {
	n := objectSize + embeddedOverhead
	if len(b.key) > maxEmbeddedKey { // otherwise the key is stored in embeddedObject.keyBuf
		n += int64(len(b.key))
	}
	if b.movedOut {
		// The collection keeps the embeddedObject of its former key alive.
		n += int64(unsafe.Sizeof(object{})) + maxEmbeddedKey
	}
	return n
}

// blob is a byte slice stored in two words instead of three.
type blob struct {
	first    *byte
	len, cap uint32
}

func blobOf(b []byte) blob { return blob{unsafe.SliceData(b), uint32(len(b)), uint32(cap(b))} }

func (b blob) bytes() []byte { return unsafe.Slice(b.first, b.cap)[:b.len] }

// embeddedObject holds an object, its collection header and a short key in one allocation, so that a command finds
// all three together instead of taking a cache miss for each. The fields of a small hash are allocated separately.
// If they were embedded, the object would have to move, and every pointer to it be updated, whenever a field is
// added or grows.
//
// A renamed collection gets a new object, but keeps this allocation alive.
type embeddedObject[T any] struct {
	object     object
	collection T
	keyBuf     [maxEmbeddedKey]byte
}

// maxEmbeddedKey is the length of the longest key that fits in an embeddedObject.
const maxEmbeddedKey = 24

// embeddedOverhead is the size of an embeddedObject beyond its object and collection: the key buffer, and the
// average rounding to one of Go's size classes.
const embeddedOverhead = maxEmbeddedKey + 8

func (n *embeddedObject[T]) init(coll Collection) *object {
	n.object.coll = coll
	n.object.key = unsafe.String(&n.keyBuf[0], maxEmbeddedKey) // buffer for object.init
	return &n.object
}

// init sets the key, kind and access field (eviction metadata) of a new object. It copies the key, into the
// object's embedded buffer if it fits.
func (b *object) init(k Key, kind Kind, access uint32) {
	b.Entry = Entry{flags: entryFlags(kind), access: access}
	b.hash = k.Hash

	// Until now b.key is empty, or spans the buffer of an embeddedObject. Writing to a string is safe only because b
	// is new: snapshots and undo records later refer to these bytes without copying them.
	if n := len(k.B); 0 < n && n <= len(b.key) {
		buf := unsafe.Slice(unsafe.StringData(b.key), n)
		copy(buf, k.B)
		b.key = b.key[:n]
		return
	}
	b.key = string(k.B)
}

// Encoding returns the name that OBJECT ENCODING reports.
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

// maxEmbstr is the length of the longest string that Redis encodes as embstr.
const maxEmbstr = 44

func isInt(b []byte) bool {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return err == nil && strconv.FormatInt(n, 10) == string(b)
}

// CloneCollection returns a deep copy of the entry's collection.
func (e *Entry) CloneCollection() Collection { return e.Kind().collectionType().clone(e.Collection()) }
