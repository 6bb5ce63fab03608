package tuple

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

// This file converts the fields of an encoding to text and back, for programs that know only its shape.

// The names of the encodings in a shape. That of a byte array is "[N]byte".
const (
	String = "string"
	Int    = "int"
	Float  = "float"
	Bool   = "bool"
	Time   = "time"
)

// Fields returns the names of the encodings in shape.
func Fields(shape string) []string { return strings.Split(shape, ",") }

// arrayLen returns N for the name "[N]byte", and 0 for any other.
func arrayLen(name string) int {
	digits, isArray := strings.CutSuffix(name, "]byte")
	n, err := strconv.Atoi(strings.TrimPrefix(digits, "["))
	if !isArray || err != nil {
		return 0
	}
	return max(n, 0)
}

// CutText returns the text of the field at the start of b, which has the named encoding, and the bytes after it. A time
// is in RFC 3339, and a byte array in hexadecimal. ok is false if there is no such field, or it has no text.
func CutText(name string, b []byte) (text string, rest []byte, ok bool) {
	switch name {
	case String:
		rest, ok = field{kind: kindString}.decode(b, unsafe.Pointer(&text))
		return text, rest, ok
	case Int:
		n, negative, rest, ok := cutInteger(b)
		if negative {
			return strconv.FormatInt(int64(n), 10), rest, ok && int64(n) < 0
		}
		return strconv.FormatUint(n, 10), rest, ok
	case Float:
		var x float64
		rest, ok = decodeFloat(b, unsafe.Pointer(&x), 8)
		return strconv.FormatFloat(x, 'g', -1, 64), rest, ok
	case Bool:
		var v bool
		rest, ok = field{kind: kindBool}.decode(b, unsafe.Pointer(&v))
		return strconv.FormatBool(v), rest, ok
	case Time:
		var t time.Time
		rest, ok = decodeTime(b, &t)
		return t.Format(time.RFC3339Nano), rest, ok && t.Year() >= 0 && t.Year() <= 9999
	}
	n := arrayLen(name)
	if n == 0 || n > len(b) {
		return "", nil, false
	}
	return FormatHex(b[:n]), b[n:], true
}

// FormatHex returns b in hexadecimal. If b has 16 bytes, the result has the hyphens of a UUID.
func FormatHex(b []byte) string {
	if len(b) != 16 {
		return hex.EncodeToString(b)
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// ParseHex is the inverse of FormatHex for n bytes.
func ParseHex(text string, n int) ([]byte, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != n {
		return nil, fmt.Errorf("want %d hexadecimal digits", 2*n)
	}
	return b, nil
}

// AppendText is the inverse of CutText.
func AppendText(dst []byte, name, text string) ([]byte, error) {
	if name == String {
		return appendString(dst, text), nil
	}
	text = strings.TrimSpace(text)
	switch name {
	case Int:
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return AppendInt(dst, n), nil
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return dst, errors.New("want an integer")
		}
		return appendUint(dst, n), nil
	case Float:
		x, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(x) {
			return dst, errors.New("want a number")
		}
		return appendFloat(dst, x), nil
	case Bool:
		switch text {
		case "false":
			return append(dst, 0), nil
		case "true":
			return append(dst, 1), nil
		}
		return dst, errors.New("want true or false")
	case Time:
		t, err := time.Parse(time.RFC3339, text)
		return appendTime(dst, &t), err
	}
	n := arrayLen(name)
	if n == 0 {
		return dst, fmt.Errorf("unknown encoding %.20q", name)
	}
	b, err := ParseHex(text, n)
	return append(dst, b...), err
}

// IsKey reports whether b is an encoding with the given shape.
func IsKey(shape string, b []byte) (ok bool) {
	for _, name := range Fields(shape) {
		if name == Time { // it need not have a text
			b, ok = decodeTime(b, new(time.Time))
		} else {
			_, b, ok = CutText(name, b)
		}
		if !ok {
			return false
		}
	}
	return len(b) == 0
}

// IsShape reports whether shape consists of the names of encodings.
func IsShape(shape string) bool {
	return !slices.ContainsFunc(Fields(shape), func(name string) bool {
		isArray := name == fmt.Sprintf("[%d]byte", arrayLen(name))
		return !isArray && !slices.Contains([]string{String, Int, Float, Bool, Time}, name)
	})
}
