package jsondoc

import (
	"bytes"
	"math"
	"strconv"
)

// escapeOf maps each byte that must be escaped in a string to the character after the backslash.
var escapeOf = func() (table [256]byte) {
	for c := range ' ' {
		table[c] = 'u'
	}
	for i, c := range "\"\\\b\f\n\r\t" {
		table[c] = `"\bfnrt`[i]
	}
	return table
}()

// escapesIn returns the number of bytes that escaping adds to s.
func escapesIn(s string) (n int) {
	for i := range len(s) {
		if e := escapeOf[s[i]]; e == 'u' {
			n += 5
		} else if e != 0 {
			n++
		}
	}
	return n
}

// AppendString appends s to dst as a JSON string.
func AppendString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := range len(s) {
		e := escapeOf[s[i]]
		if e == 0 {
			continue
		}
		dst = append(append(dst, s[start:i]...), '\\', e)
		start = i + 1
		if e == 'u' {
			dst = append(dst, '0', '0', hex[s[i]>>4], hex[s[i]&15])
		}
	}
	return append(append(dst, s[start:]...), '"')
}

// appendFloat appends the shortest text of f that has a decimal point or an exponent.
func appendFloat(dst []byte, f float64) []byte {
	start := len(dst)
	if abs := math.Abs(f); abs != 0 && (abs < 1e-5 || abs >= 1e16) {
		dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
		at := start + bytes.IndexByte(dst[start:], 'e') + 1
		exponent, _ := strconv.Atoi(string(dst[at:]))
		return strconv.AppendInt(dst[:at], int64(exponent), 10)
	}
	dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
	if bytes.IndexByte(dst[start:], '.') < 0 {
		dst = append(dst, ".0"...)
	}
	return dst
}

// Append appends the text of v to dst, without white space.
func (v Value) Append(dst []byte) []byte { return new(Style).append(dst, v, 0) }

// A Style holds the white space for the text of a value, as in JSON.GET. The zero Style has none.
type Style struct {
	Indent  []byte // once for each level, before a member or element
	Newline []byte
	Space   []byte // after the name of a member
}

// Append appends the text of v to dst. It reports false, and appends nothing, if the size of v and its white space
// exceed limit.
func (s *Style) Append(dst []byte, v Value, limit int64) (_ []byte, ok bool) {
	left := limit - v.Size()
	if left >= 0 && len(s.Indent)+len(s.Newline)+len(s.Space) > 0 {
		left = s.deductSpace(left, v, 0)
	}
	if left < 0 {
		return dst, false
	}
	return s.append(dst, v, 0), true
}

// deductSpace subtracts from left at least the white space of v, which is inside depth containers. It stops below 0.
func (s *Style) deductSpace(left int64, v Value, depth int64) int64 {
	left -= 2*(depth*int64(len(s.Indent))+int64(len(s.Newline))) + int64(len(s.Space))
	for i := 0; i < v.Len() && left >= 0; i++ {
		left = s.deductSpace(left, v.At(i), depth+1)
	}
	return left
}

// append appends value, which is inside depth containers.
func (s *Style) append(dst []byte, value Value, depth int) []byte {
	switch value.kind {
	case Null:
		return append(dst, "null"...)
	case Bool:
		return strconv.AppendBool(dst, value.Bool())
	case Int:
		return strconv.AppendInt(dst, value.Int(), 10)
	case Uint:
		return strconv.AppendUint(dst, value.bits, 10)
	case Float:
		return appendFloat(dst, value.Float())
	case String:
		if value.escapes == 0 {
			return append(append(append(dst, '"'), value.Str()...), '"')
		}
		return AppendString(dst, value.Str())
	}
	n := value.node()
	brackets := [...]string{Array: "[]", Object: "{}"}[value.kind]
	dst = append(dst, brackets[0])
	for i, child := range n.values {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = s.breakLine(dst, depth+1)
		if value.kind == Object {
			dst = append(append(AppendString(dst, n.names[i]), ':'), s.Space...)
		}
		dst = s.append(dst, child, depth+1)
	}
	if len(n.values) > 0 {
		dst = s.breakLine(dst, depth)
	}
	return append(dst, brackets[1])
}

func (s *Style) breakLine(dst []byte, depth int) []byte {
	dst = append(dst, s.Newline...)
	for i := 0; i < depth && len(s.Indent) > 0; i++ {
		dst = append(dst, s.Indent...)
	}
	return dst
}

// ArrayOf returns an array of the given values, which it takes ownership of.
func ArrayOf(values []Value) Value {
	v := Empty(Array)
	v.node().values = values
	for _, child := range values {
		v.node().size += child.Size()
	}
	return v
}

// ObjectOf returns an object of the given members. A repeated name gets its last value.
func ObjectOf(names []string, values []Value) Value {
	v := Empty(Object)
	*v.node() = *newNode(names, values)
	return v
}
