package msgpack

import (
	"reflect"
	"time"
	"unsafe"
)

// coder writes and reads the values of a type. They can be addressed and set, and are
// zero before they are read.
type coder interface {
	encode(w *writer, v reflect.Value) error
	decode(r *reader, v reflect.Value) error
}

// lazyCoder is the coder of a type that is being looked at, and contains itself.
type lazyCoder struct{ coder }

// coderFor finds the coder of a type.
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

// newCoder asks for methods first, as msgpack does.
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
	return &libraryCoder{t: t} // perhaps the program has registered it
}

// address is that of a value whose type is T.
func address[T any](v reflect.Value) *T { return (*T)(unsafe.Pointer(v.UnsafeAddr())) }
