package debug

import (
	"encoding/hex"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/residedb/reside/internal/msgpack"
)

// This file prints MessagePack. It does not decode into Go values, so it allocates nothing for the lengths that a value
// claims, runs no registered extension decoder, and can show the start of a clipped value.

// skipItems returns the rest of b after n items and their children.
func skipItems(b []byte, n uint64) (rest []byte, err error) {
	for ; n > 0 && err == nil; n-- {
		var it msgpack.Item
		it, b, err = msgpack.CutClippedItem(b)
		n += it.Children()
	}
	return b, err
}

// isMsgpack reports whether b is exactly one value or, if partial is set, the start of an array or a map.
func isMsgpack(b []byte, partial bool) bool {
	rest, err := skipItems(b, 1)
	if partial {
		first, _, _ := msgpack.CutClippedItem(b)
		return first.Children() > 0 && err == io.ErrUnexpectedEOF
	}
	return err == nil && len(rest) == 0
}

// msgpack prints b, for which isMsgpack has reported true, in the style of JSON. It returns the number of bytes that
// did not fit.
func (p *printer) msgpack(b []byte) (left int) {
	rest, _ := p.item(b, 0)
	return len(rest)
}

// item prints the first item of b and its children. ok is false if the input has ended or the printer is full.
func (p *printer) item(b []byte, depth int) (rest []byte, ok bool) {
	if p.full() {
		return b, false
	}
	it, rest, err := msgpack.CutClippedItem(b)
	if it.Kind == msgpack.Bytes {
		if data, ok := readable(it.Data, err != nil); ok {
			p.write("bytes(")
			if left := p.text(data, err != nil, depth); left > 0 {
				return b[len(b)-len(rest)-left:], false
			}
			p.write(")")
			return rest, err == nil
		}
	}
	b = rest
	if it.Kind != msgpack.Array && it.Kind != msgpack.Map {
		if err == nil || it.Kind == msgpack.String || it.Kind == msgpack.Bytes {
			p.write(formatScalar(it))
		}
		return b, err == nil
	}
	brackets := "[]"
	if it.Kind == msgpack.Map {
		brackets = "{}"
	}
	p.write(brackets[:1])
	if depth == maxDepth && it.Bits > 0 {
		b, err = skipItems(b, it.Children())
		p.write("…" + brackets[1:])
		return b, err == nil
	}
	for i := range it.Children() {
		switch {
		case it.Kind == msgpack.Map && i%2 == 1:
			p.write(": ")
		case i > 0:
			p.write(",")
			fallthrough
		default:
			p.newline(depth + 1)
		}
		if b, ok = p.item(b, depth+1); !ok {
			return b, false
		}
	}
	if it.Bits > 0 {
		p.newline(depth)
	}
	p.write(brackets[1:])
	return b, true
}

// formatScalar returns the text of an item that is not an array or a map.
func formatScalar(it msgpack.Item) string {
	switch it.Kind {
	case msgpack.Bool:
		return strconv.FormatBool(it.Bits == 1)
	case msgpack.Uint:
		return strconv.FormatUint(it.Bits, 10)
	case msgpack.Int:
		return strconv.FormatInt(int64(it.Bits), 10)
	case msgpack.Float32:
		return formatFloat(float64(math.Float32frombits(uint32(it.Bits))), 32)
	case msgpack.Float64:
		return formatFloat(math.Float64frombits(it.Bits), 64)
	case msgpack.String:
		return strconv.Quote(string(it.Data))
	case msgpack.Bytes:
		return "bytes(" + hex.EncodeToString(it.Data) + ")"
	case msgpack.Extension:
		if t, ok := it.Time(); ok {
			return t.Format(time.RFC3339Nano)
		}
		return "extension(" + strconv.Itoa(int(it.Type)) + ", " + hex.EncodeToString(it.Data) + ")"
	}
	return "null"
}
