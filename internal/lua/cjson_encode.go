package lua

import (
	"math"
	"strconv"
)

type jsonEncoder struct {
	buffer
	config *jsonConfig
}

func (e *jsonEncoder) fail(v value, why string) {
	e.in.fail("Cannot serialise %s: %s", v.typeName(), why)
}

func (e *jsonEncoder) value(value value, depth int) {
	e.in.spend(1)
	e.grow(0)
	switch {
	case value.isNumber():
		e.number(value)
	case value.bits == kindString:
		e.text(value.str().text)
	case value.bits == kindTable:
		depth++
		if depth > e.config.encodeDepth || depth > maxData {
			e.in.fail("Cannot serialise, excessive nesting (%d)", depth)
		}
		e.in.needStack(depth * dataStackBytes)
		if n := e.length(value.table()); n > 0 {
			e.array(value.table(), n, depth)
		} else {
			e.object(value.table(), depth)
		}
	case value.bits == kindNil, value.bits == kindLight:
		e.buf = append(e.buf, "null"...)
	case value.bits == kindTrue:
		e.buf = append(e.buf, "true"...)
	case value.bits == kindFalse:
		e.buf = append(e.buf, "false"...)
	default:
		e.fail(value, "type not supported")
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
		f := k.float()
		if !k.isNumber() || f < 1 || f != math.Floor(f) {
			return -1
		}
		items++
		if f > maxKey {
			maxKey = f
		}
	}
	if e.config.sparseRatio > 0 && maxKey > float64(items)*float64(e.config.sparseRatio) && maxKey > float64(e.config.sparseSafe) {
		if !e.config.sparseConvert {
			e.fail(tableOf(t), "excessively sparse array")
		}
		return -1
	}
	return int(int32(toInt(maxKey)))
}

func (e *jsonEncoder) array(t *table, n, depth int) {
	e.buf = append(e.buf, '[')
	for i := range n {
		if i > 0 {
			e.buf = append(e.buf, ',')
		}
		e.value(t.getInt(i+1), depth)
	}
	e.buf = append(e.buf, ']')
}

func (e *jsonEncoder) object(t *table, depth int) {
	e.buf = append(e.buf, '{')
	first := true
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		if !first {
			e.buf = append(e.buf, ',')
		}
		first = false
		switch {
		case k.isNumber():
			e.buf = append(e.buf, '"')
			e.number(k)
			e.buf = append(e.buf, '"')
		case k.bits == kindString:
			e.text(k.str().text)
		default:
			e.fail(k, "table key must be a number or string")
		}
		e.buf = append(e.buf, ':')
		e.value(v, depth)
	}
	e.buf = append(e.buf, '}')
}

func (e *jsonEncoder) number(v value) {
	f := v.float()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.config.encodeInvalid == 0:
			e.fail(v, "must not be NaN or Inf")
		case e.config.encodeInvalid == 2:
			e.buf = append(e.buf, "null"...)
			return
		case math.IsNaN(f):
			e.buf = append(e.buf, "nan"...)
			return
		}
	}
	if e.config.precision == 14 {
		e.buf = appendNumber(e.buf, f)
	} else {
		e.buf = appendG(e.buf, f, e.config.precision)
	}
}

func (e *jsonEncoder) text(s string) {
	e.buf = append(e.buf, '"')
	for len(s) > jsonPiece {
		e.escape(s[:jsonPiece])
		s = s[jsonPiece:]
	}
	e.escape(s)
	e.buf = append(e.buf, '"')
}

// jsonPiece is the number of bytes of a string that are escaped at once. Each takes up to six.
const jsonPiece = 512

func (e *jsonEncoder) escape(s string) {
	e.in.spend(len(s) / 16)
	b := e.buf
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
	e.buf = b
	e.grow(0)
}

func itoa(n int) string { return strconv.Itoa(n) }
