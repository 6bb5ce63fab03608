// Package btreeref stores a pointer to a google/btree tree without naming the tree's type.
//
// The compiler instantiates all methods of every generic type that it can reach from an imported type, even
// through unexported fields. A field of type *btree.BTreeG in a container would therefore compile the B-tree
// again in each package that imports the engine, and in each of the user's packages that imports a handle.
// A field of type [Ref] does not. For the same reason, a container marks its exported methods that call [Get]
// as go:noinline if they are small enough to be inlined.
package btreeref

import (
	"unsafe"

	"github.com/google/btree"
)

// Ref is a pointer to a tree of items of type T. The zero value is a nil pointer.
// Ref has no methods, because they would be instantiated too.
type Ref[T any] struct{ tree unsafe.Pointer }

// To returns a Ref that points to t.
func To[T any](t *btree.BTreeG[T]) Ref[T] { return Ref[T]{unsafe.Pointer(t)} }

// Get returns the tree that r points to, or nil for the zero value.
func Get[T any](r Ref[T]) *btree.BTreeG[T] { return (*btree.BTreeG[T])(r.tree) }
