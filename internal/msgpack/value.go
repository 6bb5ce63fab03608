package msgpack

import (
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/typeinfo"
)

// slot is a reusable variable for encoding or decoding a T. It saves the allocation that reflection would otherwise force.
type slot[T any] struct {
	root  *root
	at    *T
	value reflect.Value // *at
}

// Value decodes b as a T and does not retain b. Normally it allocates only the memory that the result points to.
// The exception is a T that contains a type with both pointers and an unmarshal method. Such a method may retain
// its input or its receiver, so Value cannot reuse their memory and allocates them for each call.
//
// The short strings of the result may share allocations; see [short.Arena].
func Value[T any](b []byte) (T, error) { return decodeValue[T](b, false) }

func decodeValue[T any](b []byte, isMember bool) (T, error) {
	if flat := planFor(reflect.TypeFor[T]()).flat; flat != nil {
		var v T
		if flat.readFlat(b, unsafe.Pointer(&v), false) {
			return v, nil
		}
	}
	return decodeWithState[T](b, isMember)
}

func decodeWithState[T any](b []byte, isMember bool) (v T, err error) {
	k := statePool.Get().(*state)
	defer k.release(&err)
	k.reader.keepsWidth = isMember
	return value[T](k, b, nil)
}

// RecordValue is like Value, for a record of a table. If described is not nil, it replaces the description of T. The
// stored fields in accepted are known, as if a tag omitted them. If skipped is not nil, RecordValue sets it to true if b
// has a field that T lacks.
func RecordValue[T any](b []byte, described *typeinfo.Type, accepted map[FieldName]bool, skipped *bool) (v T, err error) {
	k := statePool.Get().(*state)
	defer k.release(&err)
	k.reader.accepted = accepted
	v, err = value[T](k, b, described)
	if skipped != nil && k.reader.skipped {
		*skipped = true
	}
	return v, err
}

func value[T any](k *state, b []byte, described *typeinfo.Type) (v T, err error) {
	s := slotOf[T](k)
	if s.at == nil {
		s.allocate()
	}
	c := s.root.coder
	if described != nil {
		c = k.coderFor(s.value.Type(), described)
	}
	err = k.reader.read(b, c, s.value)
	if err == nil && k.reader.keepsWidth {
		err = k.checkEncoding(s.root, s.value, b)
	}
	if err == nil {
		v = *s.at
	}
	s.clear(k.reader.shared || k.reader.delegated || k.writer.shared || k.writer.delegated)
	return v, err
}

// AppendValue is like Append for the value v. It allocates a copy of v only if it calls a marshal method that may
// retain its receiver.
func AppendValue[T any](dst []byte, v T, mode Mode) (b []byte, err error) {
	if flat := planFor(reflect.TypeFor[T]()).lossless; flat != nil {
		if b := flat.appendFlat(dst, unsafe.Pointer(&v)); len(b)-len(dst) <= maxLength {
			return b, nil
		}
	}

	k := statePool.Get().(*state)
	defer k.release(&err)
	s := slotOf[T](k)
	if s.at == nil {
		s.allocate()
	}
	*s.at = v
	b, err = k.writer.append(dst, s.root, s.value, mode)
	s.clear(k.writer.shared || k.writer.delegated)
	return b, err
}

func (s *slot[T]) allocate() {
	s.at = new(T)
	s.value = reflect.ValueOf(s.at).Elem()
}

// clear prepares the slot for the next call. If user code may have retained the variable, clear abandons it.
func (s *slot[T]) clear(retained bool) {
	if retained {
		s.at = nil
		s.value = reflect.Value{}
		return
	}
	var zero T
	*s.at = zero
}

func slotOf[T any](k *state) *slot[T] {
	if s, ok := k.last.(*slot[T]); ok {
		return s
	}
	t := reflect.TypeFor[T]()
	k.last = k.slots[t]
	if k.last == nil {
		k.last = &slot[T]{root: k.rootFor(t)}
		k.slots[t] = k.last
	}
	return k.last.(*slot[T])
}

// hasPointers reports whether values of type t contain pointers.
func hasPointers(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return hasPointers(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if hasPointers(field.Type) {
				return true
			}
		}
		return false
	}
	return t.Kind() > reflect.Complex128
}
