package lua

import (
	"math"
	"strconv"
)

type jsonEncoder struct {
	buffer
	c *jsonConfig
}

func (e *jsonEncoder) fail(v value, why string) {
	e.in.fail("Cannot serialise %s: %s", v.typeName(), why)
}

func (e *jsonEncoder) value(v value, depth int) {
	e.in.spend(1)
	e.grow(0)
	switch {
	case v.isNumber():
		e.number(v)
	case v.n == kindString:
		e.text(v.str().s)
	case v.n == kindTable:
		depth++
		if depth > e.c.encodeDepth || depth > maxData {
			e.in.fail("Cannot serialise, excessive nesting (%d)", depth)
		}
		e.in.needStack(depth * dataStackBytes)
		if n := e.length(v.table()); n > 0 {
			e.array(v.table(), n, depth)
		} else {
			e.object(v.table(), depth)
		}
	case v.n == kindNil, v.n == kindLight:
		e.b = append(e.b, "null"...)
	case v.n == kindTrue:
		e.b = append(e.b, "true"...)
	case v.n == kindFalse:
		e.b = append(e.b, "false"...)
	default:
		e.fail(v, "type not supported")
	}
	e.grow(0)
}

// length returns the number of elements if t should be encoded as a JSON array, or -1 if it should be encoded as an
// object.
func (e *jsonEncoder) length(t *table) int {
	maxKey := 0.0
	items := 0
	for k, _, at := t.entryFrom(0); !k.isNil(); k, _, at = t.entryFrom(at) {
		e.in.spend(1)
		if f := k.float(); !k.isNumber() || f < 1 || f != math.Floor(f) {
			return -1
		} else if items++; f > maxKey {
			maxKey = f
		}
	}
	if e.c.sparseRatio > 0 && maxKey > float64(items)*float64(e.c.sparseRatio) && maxKey > float64(e.c.sparseSafe) {
		if !e.c.sparseConvert {
			e.fail(tableOf(t), "excessively sparse array")
		}
		return -1
	}
	return int(int32(toInt(maxKey)))
}

func (e *jsonEncoder) array(t *table, n, depth int) {
	e.b = append(e.b, '[')
	for i := range n {
		if i > 0 {
			e.b = append(e.b, ',')
		}
		e.value(t.getInt(i+1), depth)
	}
	e.b = append(e.b, ']')
}

func (e *jsonEncoder) object(t *table, depth int) {
	e.b = append(e.b, '{')
	first := true
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		if !first {
			e.b = append(e.b, ',')
		}
		first = false
		switch {
		case k.isNumber():
			e.b = append(e.b, '"')
			e.number(k)
			e.b = append(e.b, '"')
		case k.n == kindString:
			e.text(k.str().s)
		default:
			e.fail(k, "table key must be a number or string")
		}
		e.b = append(e.b, ':')
		e.value(v, depth)
	}
	e.b = append(e.b, '}')
}

func (e *jsonEncoder) number(v value) {
	f := v.float()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.c.encodeInvalid == 0:
			e.fail(v, "must not be NaN or Inf")
		case e.c.encodeInvalid == 2:
			e.b = append(e.b, "null"...)
			return
		case math.IsNaN(f):
			e.b = append(e.b, "nan"...)
			return
		}
	}
	if e.c.precision == 14 {
		e.b = appendNumber(e.b, f)
	} else {
		e.b = appendG(e.b, f, e.c.precision)
	}
}

func (e *jsonEncoder) text(s string) {
	e.b = append(e.b, '"')
	for len(s) > jsonPiece {
		e.escape(s[:jsonPiece])
		s = s[jsonPiece:]
	}
	e.escape(s)
	e.b = append(e.b, '"')
}

// jsonPiece is the number of bytes of a string that are escaped at once. Each takes up to six.
const jsonPiece = 512

func (e *jsonEncoder) escape(s string) {
	e.in.spend(len(s) / 16)
	b := e.b
	from := 0
	for i := range len(s) {
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' && c != '/' && c != 127 {
			continue
		}
		b = append(b, s[from:i]...)
		from = i + 1
		switch c {
		case '"', '\\', '/':
			b = append(b, '\\', c)
		case '\b':
			b = append(b, `\b`...)
		case '\t':
			b = append(b, `\t`...)
		case '\n':
			b = append(b, `\n`...)
		case '\f':
			b = append(b, `\f`...)
		case '\r':
			b = append(b, `\r`...)
		default:
			b = append(b, `\u00`...)
			if c < 16 {
				b = append(b, '0')
			}
			b = strconv.AppendUint(b, uint64(c), 16)
		}
	}
	b = append(b, s[from:]...)
	e.b = b
	e.grow(0)
}

func itoa(n int) string { return strconv.Itoa(n) }
