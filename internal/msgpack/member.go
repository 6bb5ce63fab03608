package msgpack

import (
	"bytes"
	"reflect"
	"slices"
)

// This file decodes values that a collection finds by their encodings. Such a value can be found again only if it is
// encoded as it is stored, which fails once its struct has other fields.

var errStranded = &Error{msg: "it was stored with other fields or field types, so it could not be found or removed; " +
	`keep the stored names, types and order of the fields, and give an added field the tag msgpack:",omitempty" and, ` +
	"if it is an array or a struct, a pointer type; or call types.ConvertMembers"}

// MemberValue is like [Value], but fails unless the encoding of the result is b. An integer in an interface gets the type
// that has its stored width. A struct in an interface is still decoded as a map.
func MemberValue[T any](b []byte) (T, error) { return decodeValue[T](b, true) }

// IsRegular is a fast path that runs no user code. If it reports true, b is the encoding of the value of type t that it
// decodes to.
func IsRegular(b []byte, t reflect.Type) bool {
	flat := planFor(t).flat
	return flat != nil && flat.readFlat(b, nil, false)
}

// HasFixedFields reports whether all values of type t are encoded with the same fields, so that one stored value shows
// whether the type has changed.
func HasFixedFields(t reflect.Type) bool {
	flat := planFor(t).flat
	return flat != nil && !slices.ContainsFunc(flat.fastFields, func(f fastField) bool { return f.omit })
}

// KeepsEncoding reports whether each value of type t has the same encoding after it has been encoded and decoded. That
// does not hold for a value in an interface, which may be decoded with another type.
func KeepsEncoding(t reflect.Type) bool { return planFor(t).keepsEncoding }

// CheckMember returns an error unless b decodes to a value of type t whose encoding is b.
func CheckMember(b []byte, t reflect.Type) error {
	current, err := reencode(b, t, reader{keepsWidth: true})
	if err == nil && !bytes.Equal(current, b) {
		return errStranded
	}
	return err
}

// ConvertMember returns the encoding of the member of type t that b decodes to. It fails if b has a field that t
// neither has nor omits with the tag "-".
func ConvertMember(b []byte, t reflect.Type) ([]byte, error) {
	return reencode(b, t, reader{keepsWidth: true, rewrites: true})
}

// Normalize returns the encoding of the value of type t that b decodes to.
func Normalize(b []byte, t reflect.Type) ([]byte, error) { return reencode(b, t, reader{}) }

// reencode decodes b with the options of r, and encodes the value again.
func reencode(b []byte, t reflect.Type, r reader) (current []byte, err error) {
	k := statePool.Get().(*state)
	defer k.release(&err)
	k.reader.rewrites = r.rewrites
	k.reader.keepsWidth = r.keepsWidth
	root := k.rootFor(t)
	v := reflect.New(t).Elem()
	if err := k.reader.read(b, root.coder, v); err != nil {
		return nil, err
	}
	return k.writer.append(make([]byte, 0, len(b)), root, v, Lookup)
}

// checkEncoding returns an error unless v is encoded as stored.
func (k *state) checkEncoding(root *root, v reflect.Value, stored []byte) error {
	b, err := k.writer.append(k.scratch[:0], root, v, Lookup)
	if err == nil && !bytes.Equal(b, stored) {
		return errStranded
	}
	return err
}
