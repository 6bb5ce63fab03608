// Package tagged converts the keys and records of tables to JSON and back, without their Go types.
//
// A value that JSON lacks is an object with one member, whose name is a tag:
//
//	{"$time":"2026-11-29T12:00:00Z"}
//	{"$bytes":"text"}              bytes that are readable text
//	{"$uuid":"6ba7b810-9dad-..."}  16 other bytes
//	{"$base64":"AAE="}             any other bytes
//	{"$string":"/w=="}             a string that is not UTF-8, in base64
//	{"$int":"9007199254740993"}    an integer that a float64 cannot hold, and that jq would round
//	{"$float":"NaN"}               NaN, +Inf or -Inf, or a whole number that an editor would turn into an integer
//	{"$float32":"0.1"}
//	{"$map":[[1,"one"]]}           a map with a key that is not a string, or one that looks like a tag
//	{"$ext":[5,"AAE="]}            a MessagePack extension: its type, and its data in base64
//	{"$key":"gQc="}                a whole key that has no other form, in base64
//
// A record in JSON has only one tag, for the text of a value that an editor would change:
//
//	{"$json":"9007199254740993"}
//
// Exports contain this form, so later versions must read it.
package tagged

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"github.com/residedb/reside/internal/msgpack"
)

// The tags.
const (
	tagTime    = "$time"
	tagBytes   = "$bytes"
	tagUUID    = "$uuid"
	tagBase64  = "$base64"
	tagString  = "$string"
	tagInt     = "$int"
	tagFloat   = "$float"
	tagFloat32 = "$float32"
	tagMap     = "$map"
	tagExt     = "$ext"
	tagKey     = "$key"
	tagJSON    = "$json"
)

// isMsgpackTag reports whether name is one of the tags in the records of that codec.
func isMsgpackTag(name string) bool {
	switch name {
	case tagTime, tagBytes, tagUUID, tagBase64, tagString, tagInt, tagFloat, tagFloat32, tagMap, tagExt:
		return true
	}
	return false
}

// maxDepth is the number of nested arrays and maps that a record may have. Each level scans its values again.
const maxDepth = 200

// maxText is the length of the longest text of a record. It has room for the largest record in base64.
const maxText = 350 << 20

// MaxLine is the length of the longest line of an export. It has room for the other members of a line.
const MaxLine = maxText + 2<<20

// A Codec is the encoding of a stored record.
type Codec string

// The codecs. Exports contain their names.
const (
	Msgpack Codec = "msgpack"
	JSON    Codec = "json" // the record is its own JSON form
	Raw     Codec = "raw"  // any other: the JSON form is a string, or has the tag $base64
)

// CodecNamed returns the Codec for the name of an encoding in a table's schema.
func CodecNamed(name string) Codec {
	if c := Codec(name); c == Msgpack || c == JSON {
		return c
	}
	return Raw
}

// Guess returns the codec that has probably encoded record. Only a map or an array can be told from other data.
func Guess(record []byte) Codec {
	if (bytes.HasPrefix(record, []byte("{")) || bytes.HasPrefix(record, []byte("["))) && json.Valid(record) {
		return JSON
	}
	if kind, _, _ := msgpack.CutHeader(record); kind != 0 && msgpack.IsOneValue(record) {
		return Msgpack
	}
	return Raw
}

// AppendJSON appends the JSON form of record, on one line. It returns the codec that Encode needs for that form, which
// is c unless that cannot read the record. c may be empty if it is unknown.
func (c Codec) AppendJSON(dst, record []byte) ([]byte, Codec) {
	if out, ok := c.appendJSON(dst, record); ok {
		return out, c
	}
	if guess := Guess(record); guess != c {
		if out, ok := guess.appendJSON(dst, record); ok {
			return out, guess
		}
	}
	return appendRaw(dst, record), Raw
}

func (c Codec) appendJSON(dst, record []byte) (_ []byte, ok bool) {
	switch c {
	case Msgpack:
		dst, rest, ok := appendValue(dst, record, 0)
		return dst, ok && len(rest) == 0
	case JSON:
		out := bytes.NewBuffer(dst)
		err := json.Compact(out, record)
		return out.Bytes(), err == nil && utf8.Valid(record)
	case Raw:
		return appendRaw(dst, record), true
	}
	return dst, false
}

func appendRaw(dst, record []byte) []byte {
	if isText(record) {
		return AppendString(dst, record)
	}
	return appendBase64(dst, tagBase64, record)
}

// Encode is the inverse of AppendJSON. value must be valid JSON. An error names the cause and the field, but no value.
func (c Codec) Encode(value []byte) ([]byte, error) {
	value = bytes.TrimSpace(value)
	switch c {
	case Msgpack:
		return encodeValue(nil, value, 0)
	case JSON:
		var out bytes.Buffer
		err := json.Compact(&out, value)
		return out.Bytes(), err
	case Raw:
		return encodeRaw(value)
	}
	return nil, errors.New(`the codec must be "msgpack", "json" or "raw"`)
}

func encodeRaw(value []byte) ([]byte, error) {
	if value[0] == '"' {
		return Unquote(value)
	}
	if isNumber(value) { // the default encoding stores a number as its text
		return bytes.Clone(value), nil
	}
	if tag, content, ok := cutTag(value); ok && tag == tagBase64 {
		return decodeBase64(content)
	}
	return nil, errors.New(`the codec is unknown, so a record must be a string or {"$base64":"..."}`)
}
