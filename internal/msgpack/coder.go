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

func (k *state) byKind(t reflect.Type) coder {
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		return boolean{t}
	case reflect.Int <= kind && kind <= reflect.Int64:
		return signedNumber{t}
	case reflect.Uint <= kind && kind <= reflect.Uintptr:
		return unsignedNumber{t}
	case kind == reflect.Float32 || kind == reflect.Float64:
		return float{t}
	case kind == reflect.String:
		return str{t}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return byteSlice{t}
	case kind == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		return byteArray{t}
	case kind == reflect.Slice:
		return k.slice(t)
	case kind == reflect.Array:
		return &array{t, k.coderFor(t.Elem())}
	case kind == reflect.Map:
		return k.table(t)
	case kind == reflect.Struct:
		return k.structCoder(t)
	}
	return &libraryCoder{t: t} // the program may have registered the type with the library
}

// address returns a pointer to v, which must be addressable and of type T.
func address[T any](v reflect.Value) *T { return (*T)(unsafe.Pointer(v.UnsafeAddr())) }
