package rdbfile

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"

	"github.com/residedb/reside/internal/ds/jsondoc"
)

// This file converts the CBOR (RFC 8949) that RedisJSON writes to JSON text. RedisJSON stores arrays of numbers as
// typed arrays (RFC 8746), and uses no indefinite lengths.

// The major types.
const (
	cborUint = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// The tags of typed arrays have the bits 010fsell: floating-point, signed, little-endian, and the size of an element.
const (
	tagFirstTyped = 64
	tagLastTyped  = 86
	tagFloat      = 16
	tagSigned     = 8
	tagLittle     = 4
	tagBFloat16   = 1 << 16 // RedisJSON's own; little-endian
)

var errCBOR = errors.New("invalid or unsupported CBOR")

// A cborDecoder reads from in and appends to out. The first error is sticky.
type cborDecoder struct {
	in, out []byte
	err     error
}

// cborToJSON returns the text of the document that b encodes. The caller must validate the text.
func cborToJSON(b []byte) ([]byte, error) {
	d := cborDecoder{in: b}
	d.value(0)
	if d.err == nil && len(d.in) > 0 {
		d.err = errCBOR
	}
	return d.out, d.err
}

// ok reports whether decoding can continue.
func (d *cborDecoder) ok() bool {
	if len(d.out) > jsondoc.MaxSize {
		d.err = jsondoc.ErrTooLarge
	}
	return d.err == nil
}

func (d *cborDecoder) take(n uint64) (b []byte) {
	if n > uint64(len(d.in)) {
		d.err = errCBOR
		return nil
	}
	b, d.in = d.in[:n], d.in[n:]
	return b
}

// head reads the start of an item: its major type, its argument, and the number of extra bytes of that argument.
func (d *cborDecoder) head() (major byte, n uint64, size int) {
	b := d.take(1)
	switch {
	case b == nil || b[0]&31 > 27:
		d.err = errCBOR
		return 0, 0, 0
	case b[0]&31 < 24:
		return b[0] >> 5, uint64(b[0] & 31), 0
	}
	size = 1 << (b[0] & 3)
	return b[0] >> 5, unsigned(d.take(uint64(size)), false), size
}

// unsigned returns the number in b, which has at most 8 bytes.
func unsigned(b []byte, little bool) uint64 {
	var full [8]byte
	if little {
		copy(full[:], b)
		return binary.LittleEndian.Uint64(full[:])
	}
	copy(full[8-len(b):], b)
	return binary.BigEndian.Uint64(full[:])
}

func (d *cborDecoder) value(depth int) {
	switch major, n, size := d.head(); {
	case major == cborUint:
		d.out = strconv.AppendUint(d.out, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		d.out = strconv.AppendInt(d.out, ^int64(n), 10)
	case major == cborText:
		d.out = jsondoc.AppendString(d.out, string(d.take(n)))
	case major == cborArray && depth < jsondoc.MaxStoredDepth:
		d.sequence("[]", n, func() { d.value(depth + 1) })
	case major == cborMap && depth < jsondoc.MaxStoredDepth:
		d.sequence("{}", n, func() {
			d.value(depth + 1)
			d.out = append(d.out, ':')
			d.value(depth + 1)
		})
	case major == cborTag:
		d.typedArray(n)
	case major == cborSimple && size >= 2:
		d.float(floatFromBits(n, size))
	case major == cborSimple && 20 <= n && n <= 22:
		d.out = append(d.out, [...]string{"false", "true", "null"}[n-20]...)
	default:
		d.err = errCBOR
	}
}

// sequence calls element n times, and separates the results by commas between the two brackets.
func (d *cborDecoder) sequence(brackets string, n uint64, element func()) {
	d.out = append(d.out, brackets[0])
	for i := uint64(0); i < n && d.ok(); i++ {
		if i > 0 {
			d.out = append(d.out, ',')
		}
		element()
	}
	d.out = append(d.out, brackets[1])
}

// float appends f, which must be finite.
func (d *cborDecoder) float(f float64) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		d.err = errCBOR
		return
	}
	d.out = jsondoc.FloatValue(f).Append(d.out)
}

func (d *cborDecoder) typedArray(tag uint64) {
	size := 1 << (tag & 3)
	if tag == tagBFloat16 || tag&tagFloat != 0 {
		size *= 2
	}
	major, n, _ := d.head()
	knownTag := tag == tagBFloat16 || (tagFirstTyped <= tag && tag <= tagLastTyped)
	if !knownTag || size > 8 || major != cborBytes || n%uint64(size) != 0 {
		d.err = errCBOR
	}
	d.sequence("[]", n/uint64(size), func() {
		bits := unsigned(d.take(uint64(size)), tag == tagBFloat16 || tag&tagLittle != 0)
		unused := 64 - 8*size
		switch {
		case tag == tagBFloat16:
			d.float(bfloat16.shortest(floatFromBits(bits<<16, 4)))
		case tag&tagFloat != 0:
			d.float(elementFromBits(bits, size))
		case tag&tagSigned != 0:
			d.out = strconv.AppendInt(d.out, int64(bits<<unused)>>unused, 10)
		default:
			d.out = strconv.AppendUint(d.out, bits, 10)
		}
	})
}
