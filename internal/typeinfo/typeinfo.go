// Package typeinfo describes how an encoding stores a Go type: which marshal methods it calls, and which names it gives
// the fields of a struct. Encoders, decoders and the schemas of tables are built from these descriptions, so they agree.
//
// [Type.Losses] finds the parts of a type that a write would drop, and [Type.Compare] the stored fields that a read
// would miss.
package typeinfo

import (
	"cmp"
	"reflect"
	"sync"
	"time"
	"unsafe"
)

// A Method is a kind of marshal method. The zero value stands for none. Tables store these names.
type Method string

// The kinds of methods.
const (
	TextMethod    Method = "text"
	BinaryMethod  Method = "binary"
	MsgpackMethod Method = "msgpack" // vmihailenco/msgpack encodes the type
	JSONMethod    Method = "json"
)

// A Type describes a Go type in one encoding. A pointer has the description of the type that it points to, and
// recursive types form cycles. A Type that an Encoding has cached must not be modified.
//
// Interfaces, bytes, time.Time and types with methods are described without their parts.
type Type struct {
	Go reflect.Type

	// Write and Read are the methods that encode and decode the type. In a direction without one, [Type.ByKind] applies.
	Write, Read Method
	// Unused is a marshal method that the encoding does not call, because the value could not be restored from its
	// result. It either has no unmarshal method or, if IsInherited is true, encodes only an embedded field.
	Unused      Method
	IsInherited bool
	// NeedsAddress reports that JSON calls the marshal method only if the value is addressable.
	NeedsAddress bool

	Key, Elem *Type // of a map; a slice or an array has only Elem

	// Names has the fields of a struct by each name that is decoded. It is nil for other types.
	Names map[string]*Field
	// Fields has the fields that are written, in their order, and All also those that are only decoded.
	Fields, All []*Field

	Duplicate  string // a name that two of Fields have, or ""
	AsArray    bool   // the fields are identified by their positions
	IsInterned bool   // a field has the option "intern", which only vmihailenco/msgpack implements
	IsOpen     bool   // an embedded map or raw JSON holds all other names

	// Parts has each type within a root, which is a type that an Encoding has returned, and the root itself.
	Parts []*Type

	encoding   *Encoding
	excluded   []string // the names of the fields that a tag omits
	ownLosses  []Loss   // without those of Key, Elem and the types of Fields
	isComplete bool

	allLosses func() []Loss // of a root
}

// Method returns the method that determines the stored form of t, or "".
func (t *Type) Method() Method {
	if t.Read == MsgpackMethod || t.Read == JSONMethod {
		return t.Read
	}
	return cmp.Or(t.Write, t.Read)
}

// ByKind returns the description that t would have without its methods.
func (t *Type) ByKind() *Type { return t.encoding.ByKind(t.Go) }

// An Encoding has the rules by which a format stores Go types.
type Encoding struct {
	tag     string    // the key of its struct tags
	parts   *Encoding // the encoding of a struct's fields, or nil for the same
	methods func(*Type)
	field   func(owner reflect.Type, field reflect.StructField, f *Field) usage
	resolve func(*builder, *Type) // sets Fields, and adds the other decoded names to All
}

// The caches are not fields of an Encoding, because each package that can reach a sync.Map compiles its methods.
var cache, byKindCache Cache[cacheKey, *Type]

type cacheKey struct {
	encoding *Encoding
	typ      unsafe.Pointer // it is hashed faster than an interface
}

// TypeID returns a pointer that identifies t.
func TypeID(t reflect.Type) unsafe.Pointer {
	return (*[2]unsafe.Pointer)(unsafe.Pointer(&t))[1] // the data word of the interface
}

// Of returns the description of t.
//
//go:noinline
func (e *Encoding) Of(t reflect.Type) *Type {
	return cache.Get(cacheKey{e, TypeID(t)}, func(cacheKey) *Type { return e.New(t) })
}

// ByKind is like Of, but ignores the methods of t itself.
//
//go:noinline
func (e *Encoding) ByKind(t reflect.Type) *Type {
	return byKindCache.Get(cacheKey{e, TypeID(t)}, func(cacheKey) *Type { return e.build(t, true) })
}

// New is like Of, but the caller may modify the result.
func (e *Encoding) New(t reflect.Type) *Type { return e.build(t, false) }

// A Cache holds values that are derived from types. The zero value is ready to use.
type Cache[K comparable, V any] struct{ values sync.Map }

// Get returns the value for key. Concurrent first calls may each call build, but all return the same result.
func (c *Cache[K, V]) Get(key K, build func(K) V) V {
	v, ok := c.values.Load(key)
	if !ok {
		v, _ = c.values.LoadOrStore(key, build(key))
	}
	return v.(V)
}

// A builder describes one root. Roots share no descriptions, because the form of a recursive type depends on the type
// through which it is entered; see resolveInOrder.
type builder struct {
	encoding *Encoding
	seen     map[reflect.Type]*Type
	all      []*Type
	deferred []func() // to run when all types are complete
}

func (e *Encoding) build(t reflect.Type, byKind bool) *Type {
	b := &builder{encoding: e, seen: map[reflect.Type]*Type{}}
	root := b.describe(t, byKind)
	for _, run := range b.deferred {
		run()
	}
	for _, t := range b.all {
		t.indexFields()
	}
	root.Parts = b.all
	root.allLosses = sync.OnceValue(root.findLosses)
	return root
}

// part returns the description of a field, key or element of the Go type t.
func (b *builder) part(t reflect.Type) *Type {
	if parts := b.encoding.parts; parts != nil {
		return parts.Of(t)
	}
	return b.describe(t, false)
}

func (b *builder) describe(goType reflect.Type, byKind bool) *Type {
	goType = Indirect(goType)
	if t := b.seen[goType]; t != nil {
		return t
	}
	t := &Type{Go: goType, encoding: b.encoding}
	if !byKind {
		b.seen[goType] = t
	}
	b.all = append(b.all, t)
	defer func() { t.isComplete = true }()

	kind := goType.Kind()
	if kind == reflect.Interface || goType == reflect.TypeFor[time.Time]() {
		return t
	}
	if !byKind && b.encoding.methods != nil {
		b.encoding.methods(t)
	}
	if t.Method() != "" {
		return t
	}

	switch kind {
	case reflect.Map:
		t.Key = b.part(goType.Key())
		t.Elem = b.part(goType.Elem())
	case reflect.Slice, reflect.Array:
		if goType.Elem().Kind() != reflect.Uint8 {
			t.Elem = b.part(goType.Elem())
		}
	case reflect.Struct:
		t.Names = map[string]*Field{}
		b.encoding.resolve(b, t)
	}
	return t
}

// Indirect returns the type that t refers to through any number of pointers.
func Indirect(t reflect.Type) reflect.Type {
	const maxPointers = 32 // a pointer type can refer to itself
	for i := 0; t.Kind() == reflect.Pointer && i < maxPointers; i++ {
		t = t.Elem()
	}
	return t
}

// Has reports whether a pointer to t implements I.
func Has[I any](t reflect.Type) bool { return implements[I](reflect.PointerTo(t)) }

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

// IsUUID reports whether t is uuid.UUID. That has only a text form, while other packages' UUIDs are stored as 16 bytes.
func IsUUID(t reflect.Type) bool { return t.PkgPath() == "uuid" && t.Name() == "UUID" }
