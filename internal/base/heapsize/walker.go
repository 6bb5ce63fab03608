package heapsize

import (
	"reflect"
	"slices"
	"sync"
)

const (
	maxSteps   = 1 << 18      // the limit on the references that one call examines
	thinSteps  = maxSteps / 4 // the interval at which the queue is replaced with a sample
	thinLength = 1024         // the size of that sample
	minSamples = 16           // collections up to this length are never sampled
	maxSamples = 256          // the largest sample of elements whose type is not recursive
	maxLinear  = 16           // up to this many objects, a linear search is faster than a map
	maxPooled  = 8192         // a walker that has seen more objects is not reused
	maxWeight  = 1 << 40      // keeps the products of nested weights finite
)

// A walker visits the objects that are reachable from a value, breadth first.
//
// Each sampled element of a collection opens a scope, whose weight is the number of elements that it stands for. The
// objects in a scope count that many times. Scopes nest as collections do, and an object belongs to the innermost scope
// that encloses all references to it, so an object that the elements share is not extrapolated. The breadth-first order
// finds those references before the object's own children are assigned a scope.
type walker struct {
	objects    []object
	index      map[identity]int // the positions in objects, except for the first maxLinear
	scopes     []scope          // a parent precedes its children, and the root is first
	queue      []task
	next       int     // the first task that has not started
	boxed      float64 // the weighted bytes of values in interfaces, whose addresses reflect does not reveal
	steps      int
	crossLinks int // the nodes of a recursive type that were reached again while they were queued
	random     uint64
}

// An identity names an object. The length distinguishes a struct from its first field, and a string from its prefix.
type identity struct {
	address uintptr
	length  int
}

type object struct {
	id          identity
	bytes       int64
	scope       int
	crossLinked bool
}

type scope struct {
	parent int
	weight float64
}

// A task is a value whose contents remain to be scanned, in the scope of an object.
type task struct {
	value  reflect.Value
	layout *layout
	object int
}

var walkers = sync.Pool{New: func() any { return new(walker) }}

// measure returns the bytes that are reachable from v.
func (w *walker) measure(v reflect.Value, l *layout) int64 {
	w.scopes = append(w.scopes, scope{weight: 1})
	w.scan(v, l, 0)
	nextThin := thinSteps
	for w.next < len(w.queue) && w.steps < maxSteps {
		if w.steps > nextThin {
			w.thin()
			nextThin += thinSteps
		}
		t := w.queue[w.next]
		w.next++
		in := w.objects[t.object].scope
		switch t.value.Kind() {
		case reflect.Pointer:
			w.scan(t.value.Elem(), t.layout.elem, in)
		case reflect.Slice:
			w.scanElements(t.value, t.layout.elem, in)
		case reflect.Map:
			w.scanEntries(t.value, t.layout, in)
		default:
			w.scan(t.value, t.layout, in)
		}
	}

	total := w.boxed
	for _, o := range w.objects {
		total += float64(float64(o.bytes) * w.scopes[o.scope].weight)
	}
	return int64(min(total, 1<<53))
}

// release resets w and returns it to the pool.
func (w *walker) release() {
	if len(w.objects)+len(w.scopes) > maxPooled {
		return
	}
	clear(w.queue)
	clear(w.index)
	*w = walker{objects: w.objects[:0], index: w.index, scopes: w.scopes[:0], queue: w.queue[:0]}
	walkers.Put(w)
}

// scan records the objects that v refers to directly, in the given scope, and queues those that have references. Its
// recursion is only as deep as the nesting of v's type.
func (w *walker) scan(v reflect.Value, l *layout, in int) {
	if l.refs == 0 || w.steps >= maxSteps {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, f := range l.fields {
			w.scan(v.Field(f.index), f.layout, in)
		}
		return
	case reflect.Array:
		w.scanElements(v, l.elem, in)
		return
	}

	w.steps++
	if v.Kind() == reflect.String {
		if n := v.Len(); n > 0 {
			w.record(identity{v.Pointer(), n}, Allocated(uintptr(n)), in)
		}
		return
	}
	if v.IsNil() {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		w.visit(identity{v.Pointer(), int(l.elem.size)}, Allocated(l.elem.size), v, l, in)
	case reflect.Map:
		w.visit(identity{v.Pointer(), 0}, mapBytes(l, int64(v.Len())), v, l, in)
	case reflect.Slice:
		// Slices of one array have its last byte in common, but each has its own elements to scan.
		if size := uintptr(v.Cap()) * l.elem.size; size > 0 {
			w.record(identity{v.Pointer() + size - 1, 0}, Allocated(size), in)
		}
		if v.Len() > 0 && l.elem.refs > 0 {
			w.visit(identity{v.Pointer(), -v.Len()}, 0, v, l, in)
		}
	case reflect.Interface:
		w.scanBoxed(v.Elem(), in)
	}
}

// scanBoxed counts and scans the value of an interface.
func (w *walker) scanBoxed(v reflect.Value, in int) {
	t := v.Type()
	l := layoutOf(t)
	switch v.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Chan, reflect.Func, reflect.UnsafePointer,
		reflect.Bool, reflect.Int8, reflect.Uint8:
		// An interface holds a pointer directly, and the runtime has a table of all bytes.
	default:
		w.boxed += float64(float64(Allocated(t.Size())) * w.scopes[in].weight)
	}

	// A struct or an array can hold another interface, so recursion could overflow the stack.
	canNest := v.Kind() == reflect.Struct || v.Kind() == reflect.Array
	if canNest && l.refs > 0 {
		w.queue = append(w.queue, task{v, l, w.add(object{scope: in})})
		return
	}
	w.scan(v, l, in)
}

// scanElements scans the elements of a slice or an array, or a sample of them.
func (w *walker) scanElements(v reflect.Value, elem *layout, in int) {
	n := v.Len()
	samples := w.sampleSize(n, elem.cost(), elem.recursive)
	for i := 0; i < samples && w.steps < maxSteps; i++ {
		index, weight := w.pick(i, samples, n)
		w.scan(v.Index(index), elem, w.open(in, weight))
	}
}

// scanEntries scans the entries of a map, or a sample of them. The order of iteration is already random.
func (w *walker) scanEntries(v reflect.Value, l *layout, in int) {
	n := v.Len()
	samples := w.sampleSize(n, l.key.cost()+l.elem.cost(), l.recursive)
	entries := v.MapRange()
	for i := 0; i < samples && w.steps < maxSteps && entries.Next(); i++ {
		inner := w.open(in, float64(n)/float64(samples))

		// Key and Value allocate a copy.
		if l.key.refs > 0 {
			w.scan(entries.Key(), l.key, inner)
		}
		if l.elem.refs > 0 {
			w.scan(entries.Value(), l.elem, inner)
		}
	}
}

// cost estimates the steps for a value of the type and for the first object that it refers to.
func (l *layout) cost() int {
	if l.elem == nil {
		return l.refs
	}
	return l.refs + l.elem.refs
}

// sampleSize returns how many of n elements to scan, if each takes cost steps. The queued tasks share an allowance.
func (w *walker) sampleSize(n, cost int, recursive bool) int {
	if n <= minSamples {
		return n
	}
	tasks := len(w.queue) - w.next + 1
	samples := thinSteps / tasks / cost

	// Elements of a recursive type may point to each other, and a small sample would count them many times.
	if !recursive {
		samples = min(samples/8, maxSamples)
	}
	return min(n, max(samples, minSamples))
}

// pick divides n elements into ranges, and returns a pseudorandom index in range i and the length of that range. A
// fixed stride could match a period of the data.
func (w *walker) pick(i, ranges, n int) (index int, weight float64) {
	if ranges == n {
		return i, 1
	}
	start := uint64(i) * uint64(n) / uint64(ranges)
	length := uint64(i+1)*uint64(n)/uint64(ranges) - start
	w.random = w.random*6364136223846793005 + 1442695040888963407
	return int(start + w.random>>32%length), float64(length)
}

// thin replaces the queued tasks with a sample, so that the remaining steps reach the leaves of a large tree. In a
// graph, the sample would lead to the other tasks' nodes too, and count them repeatedly.
func (w *walker) thin() {
	const maxCrossLinks = 32 // allows for a few shared nodes, such as a sentinel
	pending := w.queue[w.next:]
	if len(pending) <= thinLength || w.crossLinks > maxCrossLinks {
		return
	}
	for i := range thinLength {
		index, weight := w.pick(i, thinLength, len(pending))
		t := pending[index]
		t.object = w.add(object{scope: w.open(w.objects[t.object].scope, weight)})
		pending[i] = t
	}
	w.queue = slices.Delete(w.queue, w.next+thinLength, len(w.queue))
}

// open returns a scope that counts weight times as much as parent.
func (w *walker) open(parent int, weight float64) int {
	if weight == 1 {
		return parent
	}
	w.scopes = append(w.scopes, scope{parent, min(weight*w.scopes[parent].weight, maxWeight)})
	return len(w.scopes) - 1
}

// visit records the object that the pointer, slice or map v refers to, and queues it if it is new and has references.
func (w *walker) visit(id identity, bytes int64, v reflect.Value, l *layout, in int) {
	i, isNew := w.record(id, bytes, in)
	keysHaveRefs := l.key != nil && l.key.refs > 0
	if l.elem.refs == 0 && !keysHaveRefs {
		return
	}
	if isNew {
		w.queue = append(w.queue, task{v, l, i})
		return
	}

	// A parent pointer is no cross link, because its target has been scanned. A sentinel counts as one link.
	queued := w.next < len(w.queue) && i >= w.queue[w.next].object
	if o := &w.objects[i]; !o.crossLinked && l.recursive && queued {
		o.crossLinked = true
		w.crossLinks++
	}
}

// record notes a reference to an object from the given scope, and returns the object's position.
func (w *walker) record(id identity, bytes int64, in int) (i int, isNew bool) {
	i, found := w.find(id)
	if !found {
		i = w.add(object{id: id, bytes: bytes, scope: in})
		if i >= maxLinear {
			if w.index == nil {
				w.index = map[identity]int{}
			}
			w.index[id] = i
		}
		return i, true
	}

	o := &w.objects[i]
	o.bytes = max(o.bytes, bytes)
	for o.scope != in {
		o.scope, in = min(o.scope, in), w.scopes[max(o.scope, in)].parent
		w.steps++
	}
	return i, false
}

func (w *walker) find(id identity) (i int, found bool) {
	for i := range min(len(w.objects), maxLinear) {
		if w.objects[i].id == id {
			return i, true
		}
	}
	if len(w.index) > 0 {
		i, found = w.index[id]
	}
	return i, found
}

func (w *walker) add(o object) int {
	w.objects = append(w.objects, o)
	return len(w.objects) - 1
}
