package types

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"github.com/residedb/reside/internal/marshal"
)

// This file lists the spellings of a member: the encodings of one value that a handle, an earlier release or go-redis
// may have stored. Members that are different spellings of one value are twins.

// A notation is a kind of encoding in which some values have several spellings.
type notation uint8

const (
	uniqueNotation notation = iota // each value has one spelling
	jsonNotation
	float32Notation
	float64Notation
	binaryTimeNotation
	textTimeNotation
	jsonTimeNotation
)

func (n notation) isTime() bool { return n >= binaryTimeNotation }

// notation returns the notation of a default encoding.
func (d descriptor) notation() notation {
	switch {
	case d.format() == marshal.Time:
		return binaryTimeNotation
	case d.format() != marshal.Float:
		return uniqueNotation
	case d.width() == 32:
		return float32Notation
	}
	return float64Notation
}

// others returns the spellings of the encoded value b, apart from b. It returns nil for most values.
func (n notation) others(b []byte) [][]byte {
	var all [][]byte
	switch {
	case n == jsonNotation:
		all = jsonSpellings(b)
	case n == float32Notation:
		all = floatSpellings(b, 32)
	case n == float64Notation:
		all = floatSpellings(b, 64)
	case n.isTime():
		all = n.timeSpellings(b)
	}

	var others [][]byte
	for _, spelling := range all {
		if !bytes.Equal(spelling, b) && !containsBytes(others, spelling) {
			others = append(others, spelling)
		}
	}
	return others
}

func containsBytes(list [][]byte, b []byte) bool {
	return slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, b) })
}

// jsonSpellings returns b with the escapes of json.Marshal, and with those that Go 1.26 wrote for invalid UTF-8.
func jsonSpellings(b []byte) [][]byte {
	if !bytes.ContainsAny(b, "&<>") && !bytes.Contains(b, []byte("\xe2\x80")) && !bytes.Contains(b, []byte("\ufffd")) {
		return nil // the second test is for the first bytes of U+2028 and U+2029
	}
	var escaped bytes.Buffer
	json.HTMLEscape(&escaped, b)
	asInvalid := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\ufffd"), []byte(`\ufffd`)) }
	return [][]byte{escaped.Bytes(), asInvalid(b), asInvalid(escaped.Bytes())}
}

// isOnlySpelling is a fast path. If it reports true, the encoded float b has no other spelling.
func isOnlySpelling(b []byte, width int) bool {
	if bytes.IndexByte(b, '.') >= 0 {
		return width == 64 && bytes.IndexByte(b, 'e') < 0
	}
	return len(b) < 8 && bytes.IndexByte(b, 'e') < 0 // JSON rounds the last digits of a large integer
}

// floatSpellings returns the number b as go-redis and an integer type write it.
func floatSpellings(b []byte, width int) [][]byte {
	if isOnlySpelling(b, width) {
		return nil
	}
	x, err := strconv.ParseFloat(unsafeString(b), width)
	if err != nil {
		return nil
	}
	all := [][]byte{
		strconv.AppendFloat(nil, x, 'f', -1, width),
		strconv.AppendFloat(nil, x, 'f', -1, 64), // go-redis converts a float32 to a float64
	}
	if x == math.Trunc(x) && math.Abs(x) < 1<<64 {
		all = append(all, strconv.AppendFloat(nil, x, 'f', 0, 64))
	}
	return all
}

// hasOtherZone reports whether b is a time that is neither in UTC nor in the local zone.
func (n notation) hasOtherZone(b []byte) bool {
	return n.isTime() && !containsBytes(n.timeSpellings(b), b)
}

// timeSpellings returns the time b in UTC, and then in the local zone.
func (n notation) timeSpellings(b []byte) (all [][]byte) {
	var t time.Time
	var ok bool
	marshalTime := time.Time.MarshalBinary
	switch n {
	case textTimeNotation:
		ok = t.UnmarshalText(b) == nil
		marshalTime = time.Time.MarshalText
	case jsonTimeNotation:
		ok = string(b) != "null" && t.UnmarshalJSON(b) == nil
		marshalTime = time.Time.MarshalJSON
	default:
		ok = decodePlain(timeDescriptor, b, unsafe.Pointer(&t))
	}
	if !ok {
		return nil
	}

	for _, inZone := range [...]time.Time{t.UTC(), t.Local()} {
		// Text drops the seconds of an offset, as in local mean time, and so would name another instant.
		_, offset := inZone.Zone()
		isExact := n == binaryTimeNotation || offset%60 == 0
		if spelling, err := marshalTime(inZone); err == nil && isExact {
			all = append(all, spelling)
		}
	}
	return all
}
