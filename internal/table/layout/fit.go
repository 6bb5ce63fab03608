package layout

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/residedb/reside/internal/msgpack"
)

// This file tells whether the decoder reads a value as one of a kind, without changing it.

// kindOf returns the latest kind of p that value has, without regard to the values in its entries. it is its first item.
func (w *walker) kindOf(p *Part, it msgpack.Item, value []byte) (kind string, ok bool) {
	for _, kind := range slices.Backward(p.kinds) {
		if w.fits(p, kind, it, value) {
			return kind, true
		}
	}
	return "", false
}

func (w *walker) fits(p *Part, kind string, it msgpack.Item, value []byte) bool {
	isText := it.Kind == msgpack.String || it.Kind == msgpack.Bytes
	name, size, detail := splitKind(kind)
	switch name {
	case kindStruct:
		if detail != "" {
			return it.Kind == msgpack.Array && w.length(value) == strings.Count(detail, "+")+1
		}
		return it.Kind == msgpack.Map || strings.HasSuffix(kind, ":") // an array without fields
	case kindMap:
		return it.Kind == msgpack.Map
	case kindList:
		return it.Kind == msgpack.Array
	case "array":
		return it.Kind == msgpack.Array && w.length(value) == size
	case "bool":
		return it.Kind == msgpack.Bool
	case "int":
		limit := uint64(math.MaxInt64) >> max(64-size, 0)
		return (it.Kind == msgpack.Uint && it.Bits <= limit) || (it.Kind == msgpack.Int && ^it.Bits <= limit)
	case "uint":
		return fitsUint(it, size)
	case "float":
		return w.fitsFloat(it, value, size)
	case kindString:
		return fitsString(p, it, value)
	case "text": // only the type can parse the text, but the 16 bytes of a UUID are none
		return isText && utf8.Valid(it.Data)
	case codecBinary:
		return isText
	case kindBytes:
		return w.fitsBytes(it, value, size)
	case kindTime:
		_, isTime := it.Time()
		return isTime || (it.Kind == msgpack.String && new(time.Time).UnmarshalText(it.Data) == nil)
	case kindAny: // a number in JSON can be out of range
		return it.Kind != msgpack.Float64 || w.fitsFloat(it, value, 64)
	}
	return true
}

// fitsString reports whether value fits a part that has the kind string, which its notes may refine.
func fitsString(p *Part, it msgpack.Item, value []byte) bool {
	isText := it.Kind == msgpack.String || it.Kind == msgpack.Bytes
	return slices.ContainsFunc(p.notes, func(note string) bool {
		switch note {
		case noteNumber:
			return isNumber(value) || isNumber(it.Data)
		case noteQuoted:
			return isNumber(it.Data) || string(it.Data) == "true" || string(it.Data) == "false"
		}
		return isText
	})
}

func fitsUint(it msgpack.Item, size int) bool {
	return it.Kind == msgpack.Uint && it.Bits <= uint64(math.MaxUint64)>>max(64-size, 0)
}

func (w *walker) fitsFloat(it msgpack.Item, value []byte, size int) bool {
	if w.codec == codecJSON {
		_, err := strconv.ParseFloat(string(value), size)
		return err == nil
	}
	// The decoder also takes a number of another kind, unless it would be rounded.
	if size == 32 {
		return it.Kind == msgpack.Float32 || msgpack.Decode(value, new(float32)) == nil
	}
	return it.Kind == msgpack.Float64 || msgpack.Decode(value, new(float64)) == nil
}

// fitsBytes reports whether a value is read as size bytes or, if size is 0, as any number of them.
func (w *walker) fitsBytes(it msgpack.Item, value []byte, size int) bool {
	if w.codec == codecMsgpack {
		return (it.Kind == msgpack.String || it.Kind == msgpack.Bytes) && (size == 0 || len(it.Data) == size)
	}
	if it.Kind == msgpack.String {
		_, err := base64.StdEncoding.AppendDecode(nil, it.Data)
		return size == 0 && err == nil
	}
	for e := range open(w.codec, value).entries {
		if !fitsUint(w.item(e.value), 8) {
			return false
		}
	}
	return it.Kind == msgpack.Array && (size == 0 || w.length(value) == size)
}

// fitsPlain reports whether text is a value of the given kind in the default encoding of scalars.
func fitsPlain(kind, text string) bool {
	var err error
	switch name, size, _ := splitKind(kind); name {
	case "bool":
		_, err = strconv.ParseBool(text)
	case "int":
		_, err = strconv.ParseInt(text, 10, size)
	case "uint":
		_, err = strconv.ParseUint(text, 10, size)
	case "float":
		_, err = strconv.ParseFloat(text, size)
	}
	return err == nil
}

// isNumber reports whether text is a JSON number.
func isNumber(text []byte) bool {
	return len(bytes.Trim(text, "+-.0123456789eE")) == 0 && json.Valid(text)
}
