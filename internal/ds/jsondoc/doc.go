package jsondoc

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"
	"unsafe"
)

// A Doc is a document that can be changed. The zero Doc has no value yet.
type Doc struct {
	root Value
	made bool
	id   uint64 // identifies the nodes that the document may change in place; 0 until it has any
}

// lastID is the source of Doc.id.
var lastID atomic.Uint64

// New returns a document with the given root.
func New(root Value) *Doc { return &Doc{root: root, made: true} }

// Root returns the document's value, which is valid until the next change.
func (d *Doc) Root() Value { return d.root }

// Len returns 1, the number of elements in the serialized document, or 0 for the zero Doc.
func (d *Doc) Len() int {
	if d.made {
		return 1
	}
	return 0
}

// Bytes returns the heap memory of the document.
func (d *Doc) Bytes() int64 { return int64(unsafe.Sizeof(*d)) - valueSize + d.root.Size() }

// Encoding returns the name that OBJECT ENCODING reports.
func (d *Doc) Encoding() string { return "raw" }

// Restore does nothing, because a document has only one encoding.
func (d *Doc) Restore(string) {}

// Clone returns a copy that shares the values by copy-on-write. O(1).
func (d *Doc) Clone() *Doc {
	d.id = 0
	c := *d
	return &c
}

// Op is the kind of an Edit.
type Op uint8

// The edits.
const (
	Put    Op = iota // replaces the value at At with Values[0], or adds it as the last member of an object
	Remove           // removes the member at At; the object's last member takes its position, as in Redis
	Insert           // inserts Values into the array at At, before element Index
	Cut              // removes Count elements from the array at At, starting at Index
	Extend           // appends the string Values[0] to the string at At

	reinsert // reverts Remove: adds Values[0] as the member at At, with position Index
)

// An Edit is one change to a document.
type Edit struct {
	Op           Op
	At           Location
	Index, Count int
	Values       []Value
}

// Growth returns an upper bound of the bytes that the edit adds to the size of root, which is negative if it frees
// memory. ok is false if the edit does not fit root.
func (e *Edit) Growth(root Value) (n int64, ok bool) {
	for _, v := range e.Values {
		n += v.Size()
	}
	old, exists := root.Get(e.At)
	at, last, hasParent := e.At.Split()
	switch {
	case e.Op == Put && exists:
		return n - old.Size(), len(e.Values) == 1
	case e.Op == Put:
		parent, _ := root.Get(at)
		return n + sizeOfName(last.Name) + indexSize*(maxScanned+1),
			hasParent && last.Index < 0 && parent.kind == Object && len(e.Values) == 1 && utf8.ValidString(last.Name)
	case e.Op == Remove:
		return 0, exists && hasParent && last.Index < 0
	case e.Op == Extend:
		return n, old.kind == String && len(e.Values) == 1 && e.Values[0].kind == String
	}
	return n, old.kind == Array && 0 <= e.Index && e.Index <= old.Len() && 0 <= e.Count && e.Count <= old.Len()-e.Index
}

// Apply makes the edit, which must fit the document; see Edit.Growth. It returns the edit that reverts it, which
// aliases e.At.
//
// It takes time proportional to the depth of e.At, to the number of elements that it adds, removes or moves, and to
// the length of an extended string. The first edit after Parse or Clone also copies the containers along e.At.
func (d *Doc) Apply(e Edit) (undo Edit) {
	at := e.At
	last := Step{}
	switch {
	case e.Op == Put && len(at) == 0:
		undo = Edit{Op: Put, Values: []Value{d.root}}
		d.root = e.Values[0]
		d.made = true
		return undo
	case e.Op == Put, e.Op == Remove, e.Op == reinsert:
		at, last, _ = at.Split()
	}
	d.update(&d.root, at, func(v *Value) { undo = d.edit(v, last, &e) })
	undo.At = e.At
	return undo
}

// update calls fn to change the value at l, relative to *v, and then corrects the sizes of the containers above it.
func (d *Doc) update(v *Value, l Location, fn func(v *Value)) {
	s, rest, ok := l.Cut()
	if !ok {
		fn(v)
		return
	}
	n := d.own(v)
	child := &n.values[v.position(s)]
	before := child.Size()
	d.update(child, rest, fn)
	n.size += child.Size() - before
}

// own returns the node of the container *v, after replacing it with a copy if other documents may share it.
func (d *Doc) own(v *Value) *node {
	if d.id == 0 {
		d.id = lastID.Add(1)
	}
	if n := v.node(); n.owner != d.id {
		v.ptr = unsafe.Pointer(&node{d.id, n.size, slices.Clone(n.values), slices.Clone(n.names), maps.Clone(n.index)})
	}
	return v.node()
}

// edit makes the edit e on *v, which is the parent of e.At if the edit concerns the step last.
func (d *Doc) edit(v *Value, last Step, e *Edit) (undo Edit) {
	if e.Op == Extend {
		old := *v
		more := e.Values[0]
		s := old.Str() + more.Str()
		*v = Value{String, old.escapes + more.escapes, uint64(len(s)), unsafe.Pointer(unsafe.StringData(s))}
		return Edit{Op: Put, Values: []Value{old}}
	}
	n := d.own(v)
	switch i := v.position(last); {
	case e.Op == Insert:
		n.splice(e.Index, 0, e.Values)
		return Edit{Op: Cut, Index: e.Index, Count: len(e.Values)}
	case e.Op == Cut:
		return Edit{Op: Insert, Index: e.Index, Values: n.splice(e.Index, e.Count, nil)}
	case e.Op == Remove:
		return Edit{Op: reinsert, Index: i, Values: []Value{n.remove(i)}}
	case i >= 0:
		return Edit{Op: Put, Values: []Value{n.set(i, e.Values[0])}}
	}
	n.add(strings.Clone(last.Name), e.Values[0])
	if e.Op == reinsert {
		n.swap(e.Index, len(n.names)-1)
	}
	return Edit{Op: Remove}
}

// splice replaces count elements of an array, starting at i, with values. It returns the removed elements.
func (n *node) splice(i, count int, values []Value) (removed []Value) {
	removed = slices.Clone(n.values[i : i+count])
	for _, v := range removed {
		n.size -= v.Size()
	}
	for _, v := range values {
		n.size += v.Size()
	}
	n.reserve(len(values) - count)
	n.values = slices.Replace(n.values, i, i+count, values...)
	n.shrink()
	return removed
}

func (n *node) swap(i, j int) {
	n.names[i], n.names[j] = n.names[j], n.names[i]
	n.values[i], n.values[j] = n.values[j], n.values[i]
	if n.index != nil {
		n.index[n.names[i]] = i
		n.index[n.names[j]] = j
	}
}

// remove removes member i of an object, and returns its value.
func (n *node) remove(i int) Value {
	last := len(n.names) - 1
	n.swap(i, last)
	name := n.names[last]
	v := n.values[last]
	delete(n.index, name)
	n.names = slices.Delete(n.names, last, last+1)
	n.values = slices.Delete(n.values, last, last+1)
	n.size -= sizeOfName(name) + v.Size()
	n.shrink()
	return v
}

// shrink releases the spare capacity of a container if that exceeds a quarter of its length.
func (n *node) shrink() {
	if spare := cap(n.values) - len(n.values); spare > len(n.values)/4+2 {
		n.values = append(make([]Value, 0, len(n.values)), n.values...)
		n.names = append(make([]string, 0, len(n.names)), n.names...)
		n.reindex()
	}
}

// AppendMerge appends to edits those that merge patch into target, the value at l, as RFC 7396 specifies.
func AppendMerge(edits []Edit, l Location, target, patch Value) []Edit {
	if patch.kind != Object || target.kind != Object {
		return append(edits, Edit{Op: Put, At: slices.Clone(l), Values: []Value{patch.WithoutNulls()}})
	}
	members := target.Len()
	for i := range patch.Len() {
		name := patch.Name(i)
		v := patch.At(i)
		old := Value{}
		at := target.Find(name)
		switch {
		case v.kind != Null && at >= 0:
			old = target.At(at)
		case v.kind != Null:
			members++
		case at >= 0:
			members--
			edits = append(edits, RemoveMember(slices.Clone(l), name, members == 0))
			continue
		default:
			continue
		}
		edits = AppendMerge(edits, l.Member(name), old, v)
	}
	return edits
}

// MergeGrowth returns the number of bytes by which merging patch into target changes its size. It allocates nothing.
func MergeGrowth(target, patch Value) (n int64) {
	if patch.kind != Object {
		return patch.Size() - target.Size()
	}
	members := 0
	if target.kind == Object {
		members = target.Len()
		n = -sizeOfIndex(members)
	} else {
		n = valueSize + nodeSize - target.Size()
	}
	for i := range patch.Len() {
		name := patch.Name(i)
		v := patch.At(i)
		switch at := target.Find(name); {
		case v.kind != Null && at >= 0:
			n += MergeGrowth(target.At(at), v)
		case v.kind != Null:
			members++
			n += sizeOfName(name) + valueSize + MergeGrowth(Value{}, v)
		case at >= 0:
			members--
			n -= sizeOfName(name) + target.At(at).Size()
		}
	}
	return n + sizeOfIndex(members)
}

// RemoveMember returns the edit that removes the named member of the object at l. If it is the only member, the edit
// replaces the object instead, because removing the last member of its root would make a Redis replica delete the key.
func RemoveMember(l Location, name string, only bool) Edit {
	if only {
		return Edit{Op: Put, At: l, Values: []Value{Empty(Object)}}
	}
	return Edit{Op: Remove, At: l.Member(name)}
}

// WithoutNulls returns the result of merging v into a value that is not an object: v without the members that are
// null, in v itself and in the objects among its members.
func (v Value) WithoutNulls() Value {
	if v.kind != Object {
		return v
	}
	result := Empty(Object)
	for i, child := range v.node().values {
		if child.kind != Null {
			result.node().add(v.Name(i), child.WithoutNulls())
		}
	}
	return result
}
