package types

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"time"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/typeinfo"
)

// A memberType describes members or list elements that may be stored in an encoding which their Go type decodes, but
// does not write. It is zero for a format that needs no check, and for a user-defined codec.
type memberType struct {
	typ  reflect.Type
	text *textFormat // nil for MessagePack
}

// A textFormat describes the codec JSON or Text for one type.
type textFormat struct {
	notation notation
	reencode func([]byte) ([]byte, error)
}

// A textCodec is JSON or Text, or a user-defined codec that embeds one of them.
type textCodec interface {
	// memberType returns the type of the members that self encodes. That is zero unless self is the receiver.
	memberType(self anyCodec) memberType
}

func (c JSON[T]) memberType(self anyCodec) memberType { return describeText(c, self, true) }
func (c Text[T]) memberType(self anyCodec) memberType { return describeText(c, self, false) }

func describeText[T any](c Codec[T], self anyCodec, isJSON bool) memberType {
	n, needsCheck := textNotation(reflect.TypeFor[T](), isJSON)
	isSelf := reflect.TypeOf(self) == reflect.TypeOf(c) || reflect.TypeOf(self) == reflect.PointerTo(reflect.TypeOf(c))
	if !isSelf || !needsCheck {
		return memberType{}
	}
	reencode := func(b []byte) ([]byte, error) { return recode[T](codecFor(c), b) }
	return memberType{reflect.TypeFor[T](), &textFormat{n, reencode}}
}

// textNotation returns the notation of t with the codec JSON or Text. needsCheck is false if a member is returned as
// it is stored.
func textNotation(t reflect.Type, isJSON bool) (_ notation, needsCheck bool) {
	t = typeinfo.Indirect(t)
	hasText := typeinfo.Has[encoding.TextMarshaler](t)
	hasJSON := isJSON && typeinfo.Has[json.Marshaler](t)
	isFloat := t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64
	isBytes := t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	switch {
	case t == reflect.TypeFor[time.Time]() && isJSON:
		return jsonTimeNotation, true
	case t == reflect.TypeFor[time.Time]():
		return textTimeNotation, true
	case isFloat && !hasText && !hasJSON:
		return plainDescriptor(marshal.Float, t.Size()).notation(), true
	case isJSON:
		return jsonNotation, true
	case hasText && typeinfo.Has[encoding.TextUnmarshaler](t):
		return uniqueNotation, true
	}
	return jsonNotation, !isBytes && t.Kind() != reflect.String && t.Kind() != reflect.Interface
}

var textTypes typeinfo.Cache[reflect.Type, memberType] // by the type of a textCodec

// textTypeOf returns the type of the members that custom encodes. That is zero unless custom is JSON or Text.
func textTypeOf(custom anyCodec) memberType {
	c, ok := custom.(textCodec)
	if !ok {
		return memberType{}
	}
	return textTypes.Get(reflect.TypeOf(c), func(reflect.Type) memberType { return c.memberType(c) })
}

// id returns the identity of t in the engine.
func (t memberType) id() engine.ElemType {
	if t.text != nil {
		return engine.ElemType(t.text)
	}
	return engine.ElemType(typeinfo.TypeID(t.typ))
}

// notation returns the notation of members that have the type t and the descriptor d.
func (t memberType) notation(d descriptor) notation {
	if t.text != nil {
		return t.text.notation
	}
	return d.notation()
}

// isRegular runs no user code. If it reports true, b is the encoding of the value that it decodes to.
func (t memberType) isRegular(b []byte) bool { return t.text == nil && msgpack.IsRegular(b, t.typ) }

// normalize returns the encoding of the value that b decodes to. With JSON and Text, it returns b if that is another
// spelling of the value, or if no call would return it because it cannot be decoded. No lock may be held.
func (t memberType) normalize(b []byte) ([]byte, error) {
	if t.text == nil {
		return msgpack.Normalize(b, t.typ)
	}
	if own, err := t.text.reencode(bytes.Clone(b)); err == nil && !containsBytes(t.text.notation.others(own), b) {
		return own, nil
	}
	return b, nil
}

var errForeignText = msgpack.Explain("another program or an earlier version of the type has encoded it differently, "+
	"so it could not be found or removed; call types.ConvertMembersCodec or, if an interface in it holds structs or "+
	"large integers, use json.RawMessage for that field", nil)

// check returns an error unless a look-up of the value that member decodes to finds it. No lock may be held.
func (t memberType) check(key *engine.Key, member []byte) (err error) {
	switch {
	case t.text != nil:
		if normal, _ := t.normalize(member); !bytes.Equal(normal, member) {
			err = errForeignText
		}
	case !t.isRegular(member):
		err = msgpack.CheckMember(member, t.typ)
	}
	if err != nil {
		return &valueError{kind: ErrDecode, key: string(key.B), typ: t.typ, cause: err, member: true}
	}
	return nil
}
