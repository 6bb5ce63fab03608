package effect

import "fmt"

// Op identifies the operation of an effect. The values are written to disk and sent to replicas, so they must never
// be changed or reused.
type Op uint8

// The operations on keys of any type.
const (
	Delete   Op = 1 // deletes the key
	Deadline Op = 2 // int: expiration time in Unix milliseconds, 0 for none
	Rename   Op = 3 // blob: the new name; ints: its database
	Replace  Op = 4 // ints: kind, expiration time, 1 for a large sorted set or 0; blobs: the value's elements, see engine.Entry.Each
	FlushDB  Op = 5 // deletes every key in the database (the key is empty)
	SwapDB   Op = 6 // int: the database to swap with (the key is empty)

	// Build and Extend occur only in snapshots, where a key never replaces an existing one. Elements are encoded as
	// in Replace, except that an expiration time of 0 may be an empty blob. The elements of a string are its
	// pieces.
	Build  Op = 7 // ints: kind, expiration time, flags as in StringPut or Replace (for a hash, 1 if fields have TTLs), total elements or string bytes, or Open; blobs: the first elements
	Extend Op = 8 // blobs: more elements of the key started by Build; no blobs ends an Open key

	// Function libraries are stored outside the databases, so the key of this effect is not a database key.
	Library Op = 9 // key: the library name; blob: its source, or no blob to delete the library

	// SetReplInfo records a replication offset. It changes no data and has no key; see ReplInfo.
	SetReplInfo Op = 10 // ints: offset, database; blobs, only if changed: replication ID, IDState. Ignored if it has no ints
)

// Open is the element count in a Build effect for a list or stream whose length is not known in advance.
const Open = -1

// The value kinds used by Replace and Build.
const (
	String = 1
	List   = 2
	Set    = 3
	ZSet   = 4
	Hash   = 5
	Stream = 6
	JSON   = 7
	Bloom  = 8
)

// The operations on strings.
const (
	StringPut   Op = 16 // ints: expiration time (0 for none), flags; blob: the value
	StringWrite Op = 17 // int: offset; blob: bytes to write there; a gap is zero-filled
)

// The operations on lists.
const (
	ListPush   Op = 32 // int: 0 at the front, 1 at the back; blobs: elements in pushing order
	ListPop    Op = 33 // ints: 0 front or 1 back, count
	ListSet    Op = 34 // int: index; blob: element
	ListInsert Op = 35 // int: index of the new element; blobs: element, then as hints BEFORE or AFTER and the pivot of LINSERT
	ListRemove Op = 36 // int: count, as in LREM; blob: element
	ListTrim   Op = 37 // ints: first and last index to retain
)

// The operations on sets.
const (
	SetAdd    Op = 48 // blobs: members
	SetRemove Op = 49 // blobs: members
)

// The operations on sorted sets.
const (
	ZSetPut         Op = 64 // ints: the bits of the scores; blobs: their members
	ZSetRemove      Op = 65 // blobs: members
	ZSetRemoveRange Op = 66 // ints: first and last rank
)

// The operations on hashes.
const (
	HashPut      Op = 80 // blobs: field, value, field, value ...; clears each field's TTL
	HashDelete   Op = 81 // blobs: fields
	HashDeadline Op = 82 // int: expiration time in Unix milliseconds, 0 for none; blobs: fields
	HashUpdate   Op = 83 // blobs: field, value, field, value ...; preserves each field's TTL. Only earlier releases record it
)

// The operations on streams. An ID is two ints: milliseconds and sequence.
const (
	StreamAdd          Op = 96  // ints: the ID; blobs: name, value, name, value ...
	StreamDelete       Op = 97  // ints: IDs
	StreamTrim         Op = 98  // ints: ID of the last entry to delete, along with all earlier ones; blob (a hint): number of remaining entries, in decimal
	StreamState        Op = 99  // ints: last ID, largest deleted ID, entries added
	StreamGroup        Op = 100 // ints: last delivered ID, entries read; blobs: the group, created with its stream if missing; then an empty hint if it was created
	StreamGroupDrop    Op = 101 // blob: the group
	StreamConsumer     Op = 102 // ints: seen time, active time; blobs: group, consumer (created if missing)
	StreamConsumerDrop Op = 103 // blobs: group, consumer
	StreamDeliver      Op = 104 // ints: ID, time and count of each entry; blobs: group, consumer
	StreamAcknowledge  Op = 105 // ints: IDs; blob: group
	StreamGive         Op = 106 // ints: last delivered ID, entries read, delivery time, IDs; blobs: group, consumer
	StreamRelease      Op = 107 // ints: ID and delivery count of each entry, which becomes pending without an owner; blob: group
	StreamWindow       Op = 108 // ints: seconds and number per producer for which idempotent IDs are remembered; forgets all of them
	StreamRemember     Op = 109 // ints: the entry's ID, time before which other entries are forgotten; blobs: producer, idempotent ID
)

// The operations on JSON documents. The first blob is a jsondoc.Location, and the others are JSON texts.
const (
	JSONPut    Op = 112 // replaces the value there, or adds a member; the root creates a missing key
	JSONRemove Op = 113 // removes the member there
	JSONInsert Op = 114 // ints: index, 0; inserts into the array there
	JSONCut    Op = 115 // ints: index, count; removes one element from the array there, or its first or last elements
	JSONExtend Op = 116 // appends to the string there
)

// The operations on Bloom filters.
const (
	BloomCreate Op = 128 // blob: the header
	BloomAdd    Op = 129 // blobs: items
	BloomWrite  Op = 130 // int: byte offset in the bits of all layers; blob: bits
)

var names = map[Op]string{
	Delete: "Delete", Deadline: "Deadline", Rename: "Rename", Replace: "Replace", FlushDB: "FlushDB", SwapDB: "SwapDB", Build: "Build", Extend: "Extend", Library: "Library", SetReplInfo: "Bookmark",
	StringPut: "StringPut", StringWrite: "StringWrite",
	ListPush: "ListPush", ListPop: "ListPop", ListSet: "ListSet", ListInsert: "ListInsert", ListRemove: "ListRemove", ListTrim: "ListTrim",
	SetAdd: "SetAdd", SetRemove: "SetRemove",
	ZSetPut: "ZSetPut", ZSetRemove: "ZSetRemove", ZSetRemoveRange: "ZSetRemoveRange",
	HashPut: "HashPut", HashDelete: "HashDelete", HashDeadline: "HashDeadline", HashUpdate: "HashUpdate",
	StreamAdd: "StreamAdd", StreamDelete: "StreamDelete", StreamTrim: "StreamTrim", StreamState: "StreamState", StreamGroup: "StreamGroup",
	StreamGroupDrop: "StreamGroupDrop", StreamConsumer: "StreamConsumer", StreamConsumerDrop: "StreamConsumerDrop", StreamDeliver: "StreamDeliver",
	StreamAcknowledge: "StreamAcknowledge", StreamGive: "StreamGive", StreamRelease: "StreamRelease", StreamWindow: "StreamWindow",
	StreamRemember: "StreamRemember",
	JSONPut:        "JSONPut", JSONRemove: "JSONRemove", JSONInsert: "JSONInsert", JSONCut: "JSONCut", JSONExtend: "JSONExtend",
	BloomCreate: "BloomCreate", BloomAdd: "BloomAdd", BloomWrite: "BloomWrite",
}

// SingleKey reports whether an effect with this operation reads and changes only its own key. That holds for the
// operations of every data type, and recovery relies on it to replay different keys in parallel.
func (op Op) SingleKey() bool {
	return op >= StringPut || op == Delete || op == Deadline || op == Replace
}

// String returns the name of the operation.
func (op Op) String() string {
	if s, ok := names[op]; ok {
		return s
	}
	return fmt.Sprintf("Op(%d)", uint8(op))
}
