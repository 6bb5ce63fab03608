package msgpack

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/typeinfo"
)

// coder encodes and decodes the values of one type. The values must be addressable and settable, and zero before
// they are decoded into.
type coder interface {
	encode(w *writer, v reflect.Value) error
	decode(r *reader, v reflect.Value) error
}

// lazyCoder is a placeholder for a coder that is still being built. It makes recursive types possible.
type lazyCoder struct{ coder }

// A coderKey identifies a coder. The Go type can be a pointer to the described one.
type coderKey struct {
	typ       reflect.Type
	described *typeinfo.Type
}

// coderFor returns the cached coder for t, building it on first use.
func (k *state) coderFor(t reflect.Type, described *typeinfo.Type) coder {
	key := coderKey{t, described}
	if c := k.known[key]; c != nil {
		return c
	}
	l := new(lazyCoder)
	k.known[key] = l
	l.coder = k.newCoder(t, described)
	k.known[key] = l.coder
	return l.coder
}

func (k *state) newCoder(t reflect.Type, described *typeinfo.Type) coder {
	switch {
	case t.Kind() == reflect.Interface:
		return &interfaceCoder{t}
	case t.Kind() == reflect.Pointer:
		return &pointer{t, k.coderFor(t.Elem(), described)}
	case t == reflect.TypeFor[time.Time]():
		return timeCoder{}
	case described.Method() != "":
		return k.byMethods(described)
	case described.IsInherited:
		return &inherited{k.byKind(described), k.byMethod(described, described.Unused), described}
	}
	if c := k.common(described); c != nil {
		return c
	}
	return k.byKind(described)
}

func (k *state) byKind(t *typeinfo.Type) coder {
	typ := t.Go
	switch kind := typ.Kind(); {
	case kind == reflect.Bool:
		return boolean{scalar{typ}}
	case reflect.Int <= kind && kind <= reflect.Uintptr:
		return integer{scalar{typ}}
	case kind == reflect.Float32 || kind == reflect.Float64:
		return float{scalar{typ}}
	case kind == reflect.String:
		return str{scalar{typ}}
	case kind == reflect.Slice && typ.Elem().Kind() == reflect.Uint8:
		return byteSlice{typ}
	case kind == reflect.Array && typ.Elem().Kind() == reflect.Uint8:
		return byteArray{typ}
	case kind == reflect.Slice:
		return k.slice(t)
	case kind == reflect.Array:
		return &array{typ, k.coderFor(typ.Elem(), t.Elem)}
	case kind == reflect.Map:
		return k.table(t)
	case kind == reflect.Struct:
		return k.structCoder(t)
	}
	return &libraryCoder{typ: typ} // the program may have registered the type with the library
}

// address returns a pointer to v, which must be addressable and of type T.
func address[T any](v reflect.Value) *T { return (*T)(unsafe.Pointer(v.UnsafeAddr())) }
