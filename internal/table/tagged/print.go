package tagged

import (
	"bytes"
	"encoding/base64"
	"math"
	"slices"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/internal/table/tuple"
)

// This file converts MessagePack to JSON.

// maxExactInt is the greatest integer up to which a float64 holds all integers.
const maxExactInt = 1 << 53

// appendValue appends the JSON form of the value at the start of b, and returns the bytes after that value. ok is false
// if the value is malformed or too deep.
func appendValue(dst, b []byte, depth int) (_, rest []byte, ok bool) {
	it, rest, ok := msgpack.CutItem(b)
	if !ok {
		return dst, nil, false
	}
	if it.Kind != msgpack.Array && it.Kind != msgpack.Map {
		return appendScalar(dst, it), rest, true
	}
	if depth == maxDepth {
		return dst, nil, false
	}

	n := int(it.Bits)
	switch {
	case it.Kind == msgpack.Array:
		return appendAll(dst, rest, "[", n, appendValue, "]", depth+1)
	case hasPlainNames(rest, n):
		return appendAll(dst, rest, "{", n, appendMember, "}", depth+1)
	}
	return appendAll(dst, rest, `{"`+tagMap+`":[`, n, appendPair, "]}", depth+1)
}

// An appender is like appendValue for one element of an array, or one entry of a map.
type appender func(dst, b []byte, depth int) (_, rest []byte, ok bool)

// appendAll is like appendValue for the n parts at the start of b, which it puts between start and end.
func appendAll(dst, b []byte, start string, n int, appendPart appender, end string, depth int) (_, rest []byte, ok bool) {
	dst = append(dst, start...)
	for i := range n {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, b, ok = appendPart(dst, b, depth); !ok {
			return dst, nil, false
		}
	}
	return append(dst, end...), b, true
}

func appendMember(dst, b []byte, depth int) (_, rest []byte, ok bool) {
	name, value, _ := msgpack.CutItem(b)
	return appendValue(append(AppendString(dst, name.Data), ':'), value, depth)
}

func appendPair(dst, b []byte, depth int) (_, rest []byte, ok bool) {
	return appendAll(dst, b, "[", 2, appendValue, "]", depth)
}

// hasPlainNames reports whether the n entries at the start of b can be the members of a JSON object.
func hasPlainNames(b []byte, n int) bool {
	names := make([][]byte, 0, 16) // a small slice stays on the stack
	for range n {
		name, rest, _ := msgpack.CutItem(b)
		isLikeTag := bytes.HasPrefix(name.Data, []byte("$")) && (n == 1 || isMsgpackTag(string(name.Data)))
		if name.Kind != msgpack.String || isLikeTag || !utf8.Valid(name.Data) {
			return false
		}
		names = append(names, name.Data)
		_, b = msgpack.CutValue(rest)
	}

	// A marshal method can write a name twice.
	slices.SortFunc(names, bytes.Compare)
	return len(slices.CompactFunc(names, bytes.Equal)) == n
}

func appendScalar(dst []byte, it msgpack.Item) []byte {
	switch it.Kind {
	case msgpack.Bool:
		return strconv.AppendBool(dst, it.Bits != 0)
	case msgpack.Int:
		if n := int64(it.Bits); n >= -maxExactInt {
			return strconv.AppendInt(dst, n, 10)
		}
		return appendTagged(dst, tagInt, strconv.FormatInt(int64(it.Bits), 10))
	case msgpack.Uint:
		if it.Bits <= maxExactInt {
			return strconv.AppendUint(dst, it.Bits, 10)
		}
		return appendTagged(dst, tagInt, strconv.FormatUint(it.Bits, 10))
	case msgpack.Float32:
		return appendTagged(dst, tagFloat32, strconv.FormatFloat(float64(math.Float32frombits(uint32(it.Bits))), 'g', -1, 32))
	case msgpack.Float64:
		return appendFloat(dst, math.Float64frombits(it.Bits))
	case msgpack.String:
		return appendText(dst, it.Data)
	case msgpack.Bytes:
		return appendBytes(dst, it.Data)
	case msgpack.Extension:
		return appendExtension(dst, it)
	}
	return append(dst, "null"...)
}

// appendFloat appends x with a fraction or an exponent, which tells it from an integer.
func appendFloat(dst []byte, x float64) []byte {
	abs := math.Abs(x)
	switch {
	case math.IsNaN(x) || math.IsInf(x, 0):
		return appendTagged(dst, tagFloat, strconv.FormatFloat(x, 'g', -1, 64))
	case x != 0 && (abs < 1e-6 || abs >= maxExactInt):
		return strconv.AppendFloat(dst, x, 'e', -1, 64)
	case x == math.Trunc(x):
		return strconv.AppendFloat(dst, x, 'f', 1, 64)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, 64)
}

// appendText appends a string that may have any bytes.
func appendText(dst, s []byte) []byte {
	if utf8.Valid(s) {
		return AppendString(dst, s)
	}
	return appendBase64(dst, tagString, s)
}

func appendBytes(dst, b []byte) []byte {
	switch {
	case isText(b):
		return appendTagged(dst, tagBytes, string(b))
	case len(b) == 16:
		return appendTagged(dst, tagUUID, tuple.FormatHex(b))
	}
	return appendBase64(dst, tagBase64, b)
}

// isText reports whether b is UTF-8 without control characters other than tabs and line breaks.
func isText(b []byte) bool {
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r' }
	return utf8.Valid(b) && !bytes.ContainsFunc(b, isControl)
}

func appendExtension(dst []byte, it msgpack.Item) []byte {
	if t, ok := it.Time(); ok && t.Year() >= 0 && t.Year() <= 9999 { // the range of RFC 3339
		dst = append(dst, `{"`+tagTime+`":"`...)
		return append(t.AppendFormat(dst, time.RFC3339Nano), `"}`...)
	}
	dst = append(dst, `{"`+tagExt+`":[`...)
	dst = append(strconv.AppendInt(dst, int64(it.Type), 10), `,"`...)
	return append(base64.StdEncoding.AppendEncode(dst, it.Data), `"]}`...)
}

func appendTagged(dst []byte, tag, text string) []byte {
	dst = append(dst, `{"`+tag+`":`...)
	return append(AppendString(dst, []byte(text)), '}')
}

func appendBase64(dst []byte, tag string, b []byte) []byte {
	return appendTagged(dst, tag, base64.StdEncoding.EncodeToString(b))
}
