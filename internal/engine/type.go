package engine

import (
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine/event"
)

// Kind is the type of a value.
type Kind uint8

// The kinds. Their numbers are part of the effects and never change.
const (
	None   Kind = 0
	String Kind = effect.String
	List   Kind = effect.List
	Set    Kind = effect.Set
	ZSet   Kind = effect.ZSet
	Hash   Kind = effect.Hash
	Stream Kind = effect.Stream
)

// kinds are the data types. Each stands in the file of its name, with its mutators.
var kinds = [kindBits + 1]dataType{
	None:   anyKind{},
	String: stringKind{},
	List:   listKind{},
	Set:    setKind{},
	ZSet:   zsetKind{},
	Hash:   hashKind{},
	Stream: streamKind{},
}

// String gives the name that TYPE replies.
func (k Kind) String() string { return kinds[k].name() }

// Order is how the order of a kind's elements matters.
func (k Kind) Order() Order { return kinds[k].order() }

// collectionType is the type of a collection, nil for a string.
func (k Kind) collectionType() collectionType {
	c, _ := kinds[k].(collectionType)
	return c
}

// collectionTypeOf is nil for a number that no kind of collection has.
func collectionTypeOf(kind int64) collectionType {
	if kind < 0 || kind >= int64(len(kinds)) {
		return nil
	}
	return Kind(kind).collectionType()
}

// Order is how the order of elements matters.
type Order uint8

// The orders.
const (
	Pieces   Order = iota // of one value, wherever it was cut
	InOrder               // another order is another value
	AnyOrder              // the same elements are the same value
)

// dataType is what the engine has to know of a kind. The keyspace itself is one, None,
// whose operations are on keys of any kind.
type dataType interface {
	name() string
	order() Order
	// operations are how effects change a value, by the lower half of their numbers: the
	// upper one is the kind.
	operations() []operation
}

// operation is what an effect does.
type operation struct {
	ints, blobs int // it has so many numbers, or anyInts; and so many blobs or more
	run         func(tx *Tx, k Key, ef *effect.Effect) error
	// What has happened by it, where no command has another name for it. The second name
	// holds if the first number is not 0: the back of a list, a deadline that is one.
	events [2]event.Name
}

const anyInts = -1

// operationOf is nil for a number that no operation has.
func operationOf(op effect.Op) *operation {
	kind, i := int(op>>4), int(op&15)
	if kind >= len(kinds) || kinds[kind] == nil {
		return nil
	}
	if all := kinds[kind].operations(); i < len(all) && all[i].run != nil {
		return &all[i]
	}
	return nil
}

// Collection is a collection held by an entry.
type Collection interface {
	Len() int                // elements
	Bytes() int64            // estimated heap bytes, O(1)
	Encoding() string        // as OBJECT ENCODING shows it
	Restore(encoding string) // goes back to an encoding it had
}

// collectionType is a data type whose values are objects. An element has one part or more, and
// need not have as many as the others: where several stand one behind another, add has to
// see where each ends. Most types get the second half from container.
type collectionType interface {
	dataType
	// build makes an empty object with room for its first elements. form is what form has
	// told of the object that they are from.
	build(parts [][]byte, form int64, lim *Limits) (Collection, error)
	// add adds whole elements and returns how many there are. ok is false if one is
	// malformed, or there already where that cannot be.
	add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool)
	// each calls emit with the parts of every element, which are borrowed for the call.
	each(coll Collection, emit func(parts ...[]byte))
	// visit reads the elements as they are, while the object may change, unless it is fixed.
	visit(coll Collection, fixed bool) reader
	// form is what Build has to know of an object beside its elements, 0 for nothing.
	form(coll Collection) int64

	empty() *object                    // a new one with an empty object, the zero value
	newObject(coll Collection) *object // a new one, which takes the object over
	embeds() bool                      // the object stands in that
	clone(coll Collection) Collection  // a copy
	share(coll Collection) Collection  // another object of the same memory
	unshare(coll Collection)           // gives an object that shares memory a copy of its own
	assign(coll, from Collection)      // overwrites obj with from, which must not be used afterwards
}

// batchedType is a type that has several elements of the user's in one of its own. How they stand
// together means nothing.
type batchedType interface {
	// expand calls emit with what an element is to a user.
	expand(parts [][]byte, emit func(parts ...[]byte))
}

// batchedType is the type if it is such a one, or else nil.
func (k Kind) batchedType() batchedType {
	s, _ := kinds[k].(batchedType)
	return s
}

// container has what is the same for all types whose objects are a T: a Clone of the
// whole, a copy of the struct that shares its memory, a place in a nest.
type container[T any, P interface {
	*T
	Collection
	Clone() *T
}] struct{}

func (container[T, P]) form(Collection) int64 { return 0 }
func (container[T, P]) embeds() bool          { return true }
func (container[T, P]) empty() *object {
	n := new(embeddedObject[T])
	return n.init(P(&n.collection))
}
func (c container[T, P]) newObject(coll Collection) *object {
	b := c.empty()
	*b.coll.(P) = *coll.(P)
	return b
}
func (container[T, P]) clone(coll Collection) Collection { return P(coll.(P).Clone()) }
func (container[T, P]) unshare(coll Collection)          { *coll.(P) = *coll.(P).Clone() }
func (container[T, P]) assign(coll, from Collection)     { *coll.(P) = *from.(P) }
func (container[T, P]) share(coll Collection) Collection {
	c := *coll.(P)
	return P(&c)
}
