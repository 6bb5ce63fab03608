// Package jsondoc implements the JSON data type: a tree of values that keeps the order of members, and the difference
// between integers and floating-point numbers.
//
// A [Value] is immutable, except through the [Doc] that holds it. A Doc changes its arrays and objects in place if it
// created them, and copies them first otherwise. Documents can therefore share values, and Clone takes constant time.
//
// Where JSON leaves a choice, as in the text of numbers and errors, the package follows RedisJSON.
package jsondoc

import (
	"cmp"
	"math"
	"math/big"
	"unsafe"
)

// Kind is the type of a Value.
type Kind uint8

// The kinds. Uint is used only for integers above math.MaxInt64.
const (
	Null Kind = iota
	Bool
	Int
	Uint
	Float
	String
	Array
	Object
)

// String returns the name that JSON.TYPE reports.
func (k Kind) String() string {
	return [...]string{"null", "boolean", "integer", "integer", "number", "string", "array", "object"}[k]
}

// IsNumber reports whether k is Int, Uint or Float.
func (k Kind) IsNumber() bool { return Int <= k && k <= Float }

// A Value is a JSON value. The zero Value is null.
type Value struct {
	kind    Kind
	escapes uint32         // bytes that escaping adds to the text of a string
	bits    uint64         // the bits of a number or boolean, or the length of a string
	ptr     unsafe.Pointer // the bytes of a string, or the *node of an array or object
}

// node holds the contents of an array or object.
type node struct {
	owner  uint64 // Doc.id of the document that may change the node in place, or 0
	size   int64  // total of the names and values; see Value.Size
	values []Value
	names  []string       // parallel to values in an object
	index  map[string]int // positions of names; nil in an object of up to maxScanned members
}

// maxScanned is the largest number of members that are searched linearly.
const maxScanned = 16

// Sizes in bytes. They are those of 64-bit platforms everywhere, so that MaxSize admits the same documents.
const (
	valueSize = 24
	nodeSize  = 80
	nameSize  = 16
	indexSize = 40 // per member of an object that has an index
)

// Limits of a document.
const (
	MaxSize  = 512 << 20 // of Value.Size
	MaxDepth = 128       // nested arrays and objects that a client can create

	// MaxRedisDepth is the number of nested arrays and objects that Redis accepts.
	MaxRedisDepth = 127

	// MaxStoredDepth applies to files and replication, because some versions of Redis allow a document to grow
	// beyond MaxDepth.
	MaxStoredDepth = 1024
)

// BoolValue returns b as a Value.
func BoolValue(b bool) Value {
	if b {
		return Value{kind: Bool, bits: 1}
	}
	return Value{kind: Bool}
}

// IntValue returns n as a Value.
func IntValue(n int64) Value { return Value{kind: Int, bits: uint64(n)} }

// FloatValue returns f, which must be finite, as a Value.
func FloatValue(f float64) Value { return Value{kind: Float, bits: math.Float64bits(f)} }

// StringValue returns s, which must be valid UTF-8, as a Value.
func StringValue(s string) Value { return stringValue(s, escapesIn(s)) }

func stringValue(s string, escapes int) Value {
	return Value{kind: String, escapes: uint32(escapes), bits: uint64(len(s)), ptr: unsafe.Pointer(unsafe.StringData(s))}
}

// Empty returns an empty array or object.
func Empty(k Kind) Value { return Value{kind: k, ptr: unsafe.Pointer(new(node))} }

// Kind returns the type of v.
func (v Value) Kind() Kind { return v.kind }

// Bool returns the value of a Bool.
func (v Value) Bool() bool { return v.bits != 0 }

// Int returns the value of an Int.
func (v Value) Int() int64 { return int64(v.bits) }

// Float returns the value of any number, rounded if necessary.
func (v Value) Float() float64 {
	switch v.kind {
	case Int:
		return float64(int64(v.bits))
	case Uint:
		return float64(v.bits)
	}
	return math.Float64frombits(v.bits)
}

// Str returns the value of a String.
func (v Value) Str() string { return unsafe.String((*byte)(v.ptr), int(v.bits)) }

func (v Value) node() *node { return (*node)(v.ptr) }

// Len returns the number of elements of an array or members of an object, and 0 for other values.
func (v Value) Len() int {
	if v.kind < Array {
		return 0
	}
	return len(v.node().values)
}

// At returns element i of an array, or the value of member i of an object.
func (v Value) At(i int) Value { return v.node().values[i] }

// Name returns the name of member i of an object.
func (v Value) Name(i int) string { return v.node().names[i] }

// Find returns the position of the named member, or -1 if there is none or v is not an object. O(1).
func (v Value) Find(name string) int {
	if v.kind != Object {
		return -1
	}
	return v.node().find(name)
}

func (n *node) find(name string) int {
	if n.index != nil {
		if i, ok := n.index[name]; ok {
			return i
		}
		return -1
	}
	for i, s := range n.names {
		if s == name {
			return i
		}
	}
	return -1
}

// Size returns the approximate heap memory of v in bytes. It is also an upper bound of the length of v's text,
// because it counts strings with their escapes. O(1).
func (v Value) Size() int64 {
	switch {
	case v.kind == String:
		return valueSize + int64(v.bits) + int64(v.escapes)
	case v.kind == Float:
		return valueSize + 1 // its text has up to 24 bytes and a comma
	case v.kind < String:
		return valueSize
	case v.kind == Object && v.Len() > maxScanned:
		return valueSize + nodeSize + v.node().size + indexSize*int64(v.Len())
	}
	return valueSize + nodeSize + v.node().size
}

func sizeOfName(name string) int64 { return nameSize + int64(len(name)+escapesIn(name)) }

// sizeOfIndex returns the size of the index of an object with the given number of members.
func sizeOfIndex(members int) int64 {
	if members <= maxScanned {
		return 0
	}
	return indexSize * int64(members)
}

// Depth returns the number of nested arrays and objects in v. O(n).
func (v Value) Depth() (depth int) {
	if v.kind < Array {
		return 0
	}
	for _, child := range v.node().values {
		depth = max(depth, child.Depth())
	}
	return depth + 1
}

// Equal reports whether a and b are the same value, regardless of the order of members. If exact is false, numbers of
// different kinds can be equal too. O(size of the smaller value).
func Equal(a, b Value, exact bool) bool {
	switch {
	case a.kind.IsNumber() && b.kind.IsNumber():
		return (a.kind == b.kind || !exact) && CompareNumbers(a, b) == 0
	case a.kind != b.kind, a.Len() != b.Len():
		return false
	case a.kind == String:
		return a.Str() == b.Str()
	}
	for i := range a.Len() {
		j := i
		if a.kind == Object {
			j = b.Find(a.Name(i))
		}
		if j < 0 || !Equal(a.At(i), b.At(j), exact) {
			return false
		}
	}
	return a.bits == b.bits
}

// CompareNumbers returns -1, 0 or +1 depending on whether the number a is less than, equal to or greater than the
// number b. It does not round integers.
func CompareNumbers(a, b Value) int {
	if a.kind == Int && b.kind == Int {
		return cmp.Compare(a.Int(), b.Int())
	}
	if c := cmp.Compare(a.Float(), b.Float()); c != 0 || math.Abs(a.Float()) < 1<<53 {
		return c
	}
	return a.exact().Cmp(b.exact())
}

func (v Value) exact() *big.Float {
	switch v.kind {
	case Int:
		return new(big.Float).SetInt64(v.Int())
	case Uint:
		return new(big.Float).SetUint64(v.bits)
	}
	return big.NewFloat(v.Float())
}

// reserve makes room for count more values. Size does not include spare capacity, so that it depends only on the
// contents. A container therefore grows by an eighth, where append would double it.
func (n *node) reserve(count int) {
	if needed := len(n.values) + count; needed > cap(n.values) {
		n.values = append(make([]Value, 0, needed+needed/8+1), n.values...)
	}
}

// add appends a member whose name is new.
func (n *node) add(name string, v Value) {
	n.reserve(1)
	if len(n.names) == cap(n.names) {
		n.names = append(make([]string, 0, cap(n.values)), n.names...)
	}
	n.names = append(n.names, name)
	n.values = append(n.values, v)
	n.size += sizeOfName(name) + v.Size()
	switch {
	case n.index != nil:
		n.index[name] = len(n.names) - 1
	case len(n.names) > maxScanned:
		n.reindex()
	}
}

// reindex builds or drops the index of an object, according to its number of members.
func (n *node) reindex() {
	n.index = nil
	if len(n.names) <= maxScanned {
		return
	}
	n.index = make(map[string]int, len(n.names))
	for i, name := range n.names {
		n.index[name] = i
	}
}

// set replaces value i and returns the old one.
func (n *node) set(i int, v Value) (old Value) {
	old = n.values[i]
	n.values[i] = v
	n.size += v.Size() - old.Size()
	return old
}
