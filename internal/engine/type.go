package engine

import (
	"unsafe"

	"github.com/residedb/reside/internal/effect"
)

// Kind is the data type of a value.
type Kind uint8

// The kinds. Their numbers are stored in effects and must never change.
const (
	None   Kind = 0
	String Kind = effect.String
	List   Kind = effect.List
	Set    Kind = effect.Set
	ZSet   Kind = effect.ZSet
	Hash   Kind = effect.Hash
	Stream Kind = effect.Stream
	JSON   Kind = effect.JSON
	Bloom  Kind = effect.Bloom
)

// kinds is the table of data types. Each is defined, with its mutators, in its own type_ file.
var kinds = [kindBits + 1]dataType{
	None:   anyKind{},
	String: stringKind{},
	List:   listKind{},
	Set:    setKind{},
	ZSet:   zsetKind{},
	Hash:   hashKind{},
	Stream: streamKind{},
	JSON:   jsonKind{},
	Bloom:  bloomKind{},
}

// KindNames returns the names of all kinds but None, in the order of their numbers.
func KindNames() []string {
	var names []string
	for _, kind := range kinds[None+1:] {
		if kind != nil {
			names = append(names, kind.name())
		}
	}
	return names
}

// String returns the name that the TYPE command reports.
func (k Kind) String() string { return kinds[k].name() }

// IsModule reports whether Redis implements the kind in a module, which a replica may lack.
func (k Kind) IsModule() bool { return k == JSON || k == Bloom }

// Order returns how the order of elements matters in values of this kind.
func (k Kind) Order() Order { return kinds[k].order() }

// collectionType returns the implementation of the kind, or nil if the kind is not a collection.
func (k Kind) collectionType() collectionType {
	c, _ := kinds[k].(collectionType)
	return c
}

// collectionTypeOf returns the implementation of the collection kind with the given number, or nil if there is
// none.
func collectionTypeOf(kind int64) collectionType {
	if kind < 0 || kind >= int64(len(kinds)) {
		return nil
	}
	return Kind(kind).collectionType()
}

// Order says whether the order of a value's elements is significant.
type Order uint8

// The orders.
const (
	Pieces   Order = iota // the elements are consecutive pieces of one value, split anywhere
	InOrder               // a different order is a different value
	AnyOrder              // the order is irrelevant
)

// dataType is the engine's interface to a kind. The keyspace itself is the data type None, whose operations apply
// to keys of any kind.
type dataType interface {
	name() string
	order() Order
	// operations returns the type's effects, indexed by the low four bits of effect.Op. The high four bits are the
	// kind.
	operations() []operation
}

// operation describes how to validate and apply one kind of effect.
type operation struct {
	ints, blobs int // exact number of integers (or anyInts), and minimum number of blobs
	run         func(tx *Tx, k Key, ef *effect.Effect) error
}

const anyInts = -1

// operationOf returns the description of op, or nil if op is unknown.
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

// Collection is the value of any entry that is not a string.
type Collection interface {
	Len() int                // number of elements
	Bytes() int64            // estimated heap bytes, O(1)
	Encoding() string        // as reported by OBJECT ENCODING
	Restore(encoding string) // reverts to an earlier encoding
}

// collectionType is a data type whose values are collections. An element consists of one or more parts, and the
// number may vary between elements, so add must be able to find their boundaries in a flat list. Most types get the
// second group of methods from container.
type collectionType interface {
	dataType
	// build returns an empty collection with capacity for the elements in parts. form is the result of the form
	// method for the original collection.
	build(parts [][]byte, form int64, lim *Limits) (Collection, error)
	// add adds the complete elements in parts and returns their number. ok is false if an element is malformed or
	// an invalid duplicate.
	add(coll Collection, parts [][]byte, lim *Limits) (n int, ok bool)
	// each calls emit with the parts of every element. They are valid only during the call.
	each(coll Collection, emit func(parts ...[]byte))
	// visit returns a reader of the current elements. The collection may change meanwhile, unless fixed is set.
	visit(coll Collection, fixed bool) reader
	// form returns the information that build needs in addition to the elements, or 0 if there is none.
	form(coll Collection) int64

	empty() *object                    // returns a new object with an empty collection, the zero value
	recycle(obj *object)               // resets obj, a result of empty, but not its collection
	newObject(coll Collection) *object // returns a new object that takes ownership of coll
	embeds() bool                      // reports whether newObject embeds the collection
	clone(coll Collection) Collection  // returns a deep copy
	share(coll Collection) Collection  // returns a shallow copy that shares memory
	fork(coll Collection) *object      // like newObject(share(coll)), but may allocate less
	unshare(coll Collection)           // replaces the shared memory of coll with a private copy
	assign(coll, from Collection)      // overwrites coll with from, which must not be used afterwards
}

// batchedType is a data type that groups several user-visible elements into one internal element. The grouping has
// no meaning.
type batchedType interface {
	// expand calls emit with each user-visible element in one internal element.
	expand(parts [][]byte, emit func(parts ...[]byte))
}

// batchedType returns the implementation of the kind if it groups its elements into batches, and otherwise nil.
func (k Kind) batchedType() batchedType {
	s, _ := kinds[k].(batchedType)
	return s
}

// container implements the methods of collectionType that are the same for every collection T: deep copy, shallow
// copy, and embedding in an embeddedObject.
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
func (container[T, P]) recycle(obj *object) {
	n := (*embeddedObject[T])(unsafe.Pointer(obj))
	n.object = object{}
	n.init(P(&n.collection))
}
func (c container[T, P]) newObject(coll Collection) *object {
	obj := c.empty()
	*obj.coll.(P) = *coll.(P)
	return obj
}
func (c container[T, P]) fork(coll Collection) *object   { return c.newObject(coll) }
func (container[T, P]) clone(coll Collection) Collection { return P(coll.(P).Clone()) }
func (container[T, P]) unshare(coll Collection)          { *coll.(P) = *coll.(P).Clone() }
func (container[T, P]) assign(coll, from Collection)     { *coll.(P) = *from.(P) }
func (container[T, P]) share(coll Collection) Collection {
	c := *coll.(P)
	return P(&c)
}

// cloning is a container for a collection whose Clone is cheap, because it shares memory by copy-on-write.
type cloning[T any, P interface {
	*T
	Collection
	Clone() *T
}] struct{ container[T, P] }

func (c cloning[T, P]) share(coll Collection) Collection { return c.clone(coll) }
func (c cloning[T, P]) fork(coll Collection) *object     { return c.newObject(c.clone(coll)) }
func (cloning[T, P]) unshare(Collection)                 {}

// pieceReader reads a clone of a collection for a snapshot, one element of one part at a time.
type pieceReader struct {
	count int // number of elements
	read  int
	piece func(i int) []byte
}

func (r *pieceReader) Read(int) (more bool) {
	r.read++
	return r.read < r.count
}

func (r *pieceReader) each(emit func(parts [][]byte)) { emit([][]byte{r.piece(r.read - 1)}) }
func (r *pieceReader) Len() int                       { return r.count }
func (r *pieceReader) Whole() bool                    { return true }
func (r *pieceReader) Copied() int                    { return 0 }
func (r *pieceReader) Close()                         {}
