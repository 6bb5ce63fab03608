package msgpack

import (
	"reflect"
	"time"
	"unsafe"
)

// coder encodes and decodes the values of one type. The values must be addressable and settable, and zero before
// they are decoded into.
type coder interface {
	encode(w *writer, v reflect.Value) error
	decode(r *reader, v reflect.Value) error
}

// lazyCoder is a placeholder for a coder that is still being built. It makes recursive types possible.
type lazyCoder struct{ coder }

// coderFor returns the cached coder for t, building it on first use.
func (k *state) coderFor(t reflect.Type) coder {
	if c := k.known[t]; c != nil {
		return c
	}
	l := new(lazyCoder)
	k.known[t] = l
	l.coder = k.newCoder(t)
	k.known[t] = l.coder
	return l.coder
}

// newCoder builds the coder for t. As in vmihailenco/msgpack, marshaling methods take precedence over the type's
// kind.
func (k *state) newCoder(t reflect.Type) coder {
	switch {
	case t.Kind() == reflect.Interface:
		return &interfaceCoder{t}
	case t.Kind() == reflect.Pointer:
		return &pointer{t, k.coderFor(t.Elem())}
	case t == reflect.TypeFor[time.Time]():
		return timeCoder{}
	}
	if c := k.byMethods(t); c != nil {
		return c
	}
	if c := k.common(t); c != nil {
		return c
	}
	return k.byKind(t)
}

func (k *state) byKind(typ reflect.Type) coder {
	switch kind := typ.Kind(); {
	case kind == reflect.Bool:
		return boolean{typ}
	case reflect.Int <= kind && kind <= reflect.Int64:
		return signedNumber{typ}
	case reflect.Uint <= kind && kind <= reflect.Uintptr:
		return unsignedNumber{typ}
	case kind == reflect.Float32 || kind == reflect.Float64:
		return float{typ}
	case kind == reflect.String:
		return str{typ}
	case kind == reflect.Slice && typ.Elem().Kind() == reflect.Uint8:
		return byteSlice{typ}
	case kind == reflect.Array && typ.Elem().Kind() == reflect.Uint8:
		return byteArray{typ}
	case kind == reflect.Slice:
		return k.slice(typ)
	case kind == reflect.Array:
		return &array{typ, k.coderFor(typ.Elem())}
	case kind == reflect.Map:
		return k.table(typ)
	case kind == reflect.Struct:
		return k.structCoder(typ)
	}
	return &libraryCoder{typ: typ} // the program may have registered the type with the library
}

// address returns a pointer to v, which must be addressable and of type T.
func address[T any](v reflect.Value) *T { return (*T)(unsafe.Pointer(v.UnsafeAddr())) }
