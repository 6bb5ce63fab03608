package heapsize

import (
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
)

// A layout holds the facts about a type that a walker needs.
type layout struct {
	size      uintptr
	refs      int     // the references to follow in a value; an array counts as one element
	recursive bool    // the type is or leads to a type that refers to itself
	fields    []field // the fields of a struct that have references
	key, elem *layout
	slot      uintptr   // the size of a map's slot
	indirect  int64     // the bytes of a map's entry that are allocated outside its slot
	copies    sync.Pool // pointers to zero values of the type
}

type field struct {
	index  int
	layout *layout
}

var (
	layouts sync.Map // from reflect.Type to *layout
	scalar  layout   // stands for all booleans and numbers; its size is not set
)

// layoutOf returns the cached layout of t.
func layoutOf(t reflect.Type) *layout {
	if t.Kind() <= reflect.Complex128 {
		return &scalar
	}
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, newLayout(t, map[reflect.Type]*layout{}))
	}
	return l.(*layout)
}

// newLayout returns the layout of t, and adds it and the layouts that it leads to to known.
func newLayout(t reflect.Type, known map[reflect.Type]*layout) *layout {
	if l := known[t]; l != nil {
		return l
	}
	if t.Size() == 0 || isShared(t) || isSynchronized(t) {
		return &layout{size: t.Size()}
	}

	// Only a type that refers to itself is looked up before it is complete, so these values are right until then.
	l := &layout{size: t.Size(), refs: 1, recursive: true}
	known[t] = l
	refs := 0
	recursive := false
	switch t.Kind() {
	case reflect.String, reflect.Interface:
		refs = 1
	case reflect.Pointer, reflect.Slice:
		if t.Kind() == reflect.Pointer && isShared(t.Elem()) {
			break
		}
		l.elem = newLayout(t.Elem(), known)
		refs = 1
		recursive = l.elem.recursive
	case reflect.Array:
		l.elem = newLayout(t.Elem(), known)
		refs = l.elem.refs
		recursive = l.elem.recursive
	case reflect.Map:
		l.key = newLayout(t.Key(), known)
		l.elem = newLayout(t.Elem(), known)
		l.slot, l.indirect = slotBytes(t)
		refs = 1
		recursive = l.key.recursive || l.elem.recursive
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if f.Name == "atomicMessageInfo" {
				continue // protobuf sets this pointer to a message's shared descriptor lazily, even in readers
			}
			if fl := newLayout(f.Type, known); fl.refs > 0 {
				l.fields = append(l.fields, field{i, fl})
				refs += fl.refs
				recursive = recursive || fl.recursive
			}
		}
	}
	l.refs = refs
	l.recursive = recursive
	return l
}

// isShared reports whether values of type t belong to the whole program, or to C.
func isShared(t reflect.Type) bool {
	switch t.PkgPath() {
	case "context", "reflect", "unique", "weak":
		return true
	case "time":
		return t.Name() == "Location"
	}
	return strings.HasPrefix(t.Name(), "_Ctype_struct_")
}

// isSynchronized reports whether t is or contains a type of sync or sync/atomic, or has a field that points to a lock.
func isSynchronized(t reflect.Type) bool {
	switch {
	case t.Size() == 0:
		return false // [0]sync.Mutex only makes go vet report copies
	case t == reflect.TypeFor[atomic.Int64](), t == reflect.TypeFor[atomic.Uint64]():
		return false // a counter, unlike a flag or a pointer, does not publish other fields
	case t.PkgPath() == "sync", t.PkgPath() == "sync/atomic":
		return true
	case t.Kind() == reflect.Array:
		return isSynchronized(t.Elem())
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			pointsToLock := f.Type.Kind() == reflect.Pointer && f.Type.Elem().PkgPath() == "sync"
			if pointsToLock || isSynchronized(f.Type) {
				return true
			}
		}
	}
	return false
}

// slotBytes returns the size of a slot of the map type t, and the bytes that each entry uses outside its slot.
func slotBytes(t reflect.Type) (slot uintptr, indirect int64) {
	const maxInline = 128
	var size, align int64
	for _, part := range [...]reflect.Type{t.Key(), t.Elem()} {
		if part.Size() > maxInline {
			indirect += Allocated(part.Size())
			part = reflect.TypeFor[*byte]()
		}
		// The compiler pads an empty last field, as in a map[K]struct{}.
		size = roundUp(size, int64(part.Align())) + max(int64(part.Size()), 1)
		align = max(align, int64(part.Align()))
	}
	return uintptr(roundUp(size, align)), indirect
}
