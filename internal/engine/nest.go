package engine

import "unsafe"

// nest is a box with its collection and a short name in one piece of memory: a command
// on one of many collections finds all three side by side, where it would wait for each
// in turn. The fields of a small hash have a piece of their own: were they in the nest, too,
// they would have to move with every field that comes or grows, and everything that knows
// the box with them.
//
// A collection that gets another name leaves the nest, whose memory stays as long as it.
type nest[T any] struct {
	box        box
	collection T
	room       [nestName]byte
}

// nestName is the longest name that stands in a nest.
const nestName = 24

// nestOverhead is the size of a nest beyond its box and collection: the room for a name, and
// the average rounding to one of Go's size classes.
const nestOverhead = nestName + 8

func (n *nest[T]) with(obj Object) *box {
	n.box.obj = obj
	n.box.key = unsafe.String(&n.room[0], nestName) // room for a name
	return &n.box
}

// name gives a new box its name.
func (b *box) name(k Key, kind Kind, access uint32) {
	b.Entry, b.hash = Entry{marks: marks(kind), access: access}, k.Hash
	if n := len(k.B); 0 < n && n <= len(b.key) {
		room := unsafe.Slice(unsafe.StringData(b.key), n)
		copy(room, k.B)
		b.key = b.key[:n]
		return
	}
	b.key = string(k.B)
}
