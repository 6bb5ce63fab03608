package msgpack

import (
	"reflect"
	"time"
	"unsafe"
)

// coder writes and reads the values of a type. They can be addressed and set, and are
// zero before they are read.
type coder interface {
	put(w *writer, v reflect.Value) error
	take(r *reader, v reflect.Value) error
}

// later is the coder of a type that is being looked at, and contains itself.
type later struct{ coder }

// of finds the coder of a type.
func (k *kit) of(t reflect.Type) coder {
	if c := k.known[t]; c != nil {
		return c
	}
	l := new(later)
	k.known[t] = l
	l.coder = k.find(t)
	k.known[t] = l.coder
	return l.coder
}

// find asks for methods first, as msgpack does.
func (k *kit) find(t reflect.Type) coder {
	switch {
	case t.Kind() == reflect.Interface:
		return &either{t}
	case t.Kind() == reflect.Pointer:
		return &pointer{t, k.of(t.Elem())}
	case t == reflect.TypeFor[time.Time]():
		return instant{}
	}
	if c := k.byMethods(t); c != nil {
		return c
	}
	if c := k.common(t); c != nil {
		return c
	}
	return k.byKind(t)
}

func (k *kit) byKind(t reflect.Type) coder {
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
		return &array{t, k.of(t.Elem())}
	case kind == reflect.Map:
		return k.table(t)
	case kind == reflect.Struct:
		return k.structure(t)
	}
	return &foreign{t: t} // perhaps the program has registered it
}

// address is that of a value whose type is T.
func address[T any](v reflect.Value) *T { return (*T)(unsafe.Pointer(v.UnsafeAddr())) }
