package effect

import "fmt"

// Op says what an effect does. The numbers are written to disk and sent to
// replicas: they are never reused or changed.
type Op uint8

// The operations on keys of any type.
const (
	Delete   Op = 1 // the key is gone
	Deadline Op = 2 // int: the key's deadline in unix ms, 0 for none
	Rename   Op = 3 // blob: the new name; ints: its database
	Replace  Op = 4 // ints: kind, deadline, 1 for a large sorted set or 0; blobs: the value's elements, see engine.Entry.Each
	FlushDB  Op = 5 // every key of the database is gone (the key is empty)
	SwapDB   Op = 6 // int: the database it changes places with (the key is empty)

	// These two stand in snapshots alone, where a key is what it was: nothing was there
	// before. Elements are as in Replace, but a deadline of 0 may be an empty blob; a
	// string's are pieces of it.
	Build  Op = 7 // ints: kind, deadline, flags as StringPut or Replace has (a hash: 1 if fields have deadlines), elements or bytes of a string in all, or Open; blobs: the first elements
	Extend Op = 8 // blobs: more elements of the key that was built before; none ends an Open one

	// Libraries of functions stand beside the databases, which this is no key of.
	Library Op = 9 // the key is the library's name; blob: its source; without one it is gone

	// A bookmark changes nothing, and is about no key: see ReplInfo.
	Bookmark Op = 10 // ints: offset, database; blobs, where they are new: id, lineage. Without ints it says nothing
)

// Open stands in Build for how many elements a list has, where that is not known before
// its end.
const Open = -1

// The kinds of values, as Replace and Build have them.
const (
	String = 1
	List   = 2
	Set    = 3
	ZSet   = 4
	Hash   = 5
	Stream = 6
)

// The operations on strings.
const (
	StringPut   Op = 16 // ints: deadline (0 none), flags; blob: the value
	StringWrite Op = 17 // int: offset; blob: bytes written there, zeros fill a gap
)

// The operations on lists.
const (
	ListPush   Op = 32 // int: 0 at the front, 1 at the back; blobs: elements in pushing order
	ListPop    Op = 33 // ints: 0 front or 1 back, how many
	ListSet    Op = 34 // int: index; blob: element
	ListInsert Op = 35 // int: index it gets; blobs: element, then as hints BEFORE or AFTER and the pivot of LINSERT
	ListRemove Op = 36 // int: count as LREM's; blob: element
	ListTrim   Op = 37 // ints: first and last index kept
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
	HashPut      Op = 80 // blobs: field, value, field, value ...; a field's deadline is cleared
	HashDelete   Op = 81 // blobs: fields
	HashDeadline Op = 82 // int: deadline in unix ms, 0 for none; blobs: fields
	HashUpdate   Op = 83 // blobs: field, value, field, value ...; a field's deadline is kept. Only earlier releases record it
)

// The operations on streams. An ID is two ints: milliseconds and sequence.
const (
	StreamAdd          Op = 96  // ints: the ID; blobs: name, value, name, value ...
	StreamDelete       Op = 97  // ints: IDs
	StreamTrim         Op = 98  // ints: the ID of the last entry that goes, with all before it; blob, a hint: how many entries remain, in decimal
	StreamState        Op = 99  // ints: the last ID, the largest that was deleted, entries added
	StreamGroup        Op = 100 // ints: the last ID that was delivered, entries read; blobs: the group, which is made with its stream if it is not there; then an empty hint if it was made
	StreamGroupDrop    Op = 101 // blob: the group
	StreamConsumer     Op = 102 // ints: when it was seen, when it was active; blobs: group, consumer, which is made if it is not there
	StreamConsumerDrop Op = 103 // blobs: group, consumer
	StreamDeliver      Op = 104 // ints: ID, time and count of each entry; blobs: group, consumer
	StreamAcknowledge  Op = 105 // ints: IDs; blob: group
	StreamGive         Op = 106 // ints: the last ID that was delivered, entries read, the time, IDs; blobs: group, consumer
)

var names = map[Op]string{
	Delete: "Delete", Deadline: "Deadline", Rename: "Rename", Replace: "Replace", FlushDB: "FlushDB", SwapDB: "SwapDB", Build: "Build", Extend: "Extend", Library: "Library", Bookmark: "Bookmark",
	StringPut: "StringPut", StringWrite: "StringWrite",
	ListPush: "ListPush", ListPop: "ListPop", ListSet: "ListSet", ListInsert: "ListInsert", ListRemove: "ListRemove", ListTrim: "ListTrim",
	SetAdd: "SetAdd", SetRemove: "SetRemove",
	ZSetPut: "ZSetPut", ZSetRemove: "ZSetRemove", ZSetRemoveRange: "ZSetRemoveRange",
	HashPut: "HashPut", HashDelete: "HashDelete", HashDeadline: "HashDeadline", HashUpdate: "HashUpdate",
	StreamAdd: "StreamAdd", StreamDelete: "StreamDelete", StreamTrim: "StreamTrim", StreamState: "StreamState", StreamGroup: "StreamGroup",
	StreamGroupDrop: "StreamGroupDrop", StreamConsumer: "StreamConsumer", StreamConsumerDrop: "StreamConsumerDrop", StreamDeliver: "StreamDeliver",
	StreamAcknowledge: "StreamAcknowledge", StreamGive: "StreamGive",
}

// String gives the operation's name.
func (op Op) String() string {
	if s, ok := names[op]; ok {
		return s
	}
	return fmt.Sprintf("Op(%d)", uint8(op))
}
