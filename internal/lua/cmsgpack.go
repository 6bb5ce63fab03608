package lua

import (
	"encoding/binary"
	"math"
)

// Nesting limits for MessagePack and JSON.
const (
	packNesting = 16   // as in lua-cmsgpack, deeper tables are encoded as nil
	maxData     = 4000 // maximum nesting depth when encoding or decoding
)

func msgpackTable(in *Interp) *table {
	t := in.addLibrary(in.newTable(0, 8), library{
		"pack": msgPack, "unpack": func(in *Interp, args []value) []value { return in.msgUnpack(args, 0, 0) },
		"unpack_one": func(in *Interp, args []value) []value {
			return in.msgUnpack(args, 1, in.optInt(args, 2, 0))
		},
		"unpack_limit": func(in *Interp, args []value) []value {
			return in.msgUnpack(args, in.checkInt(args, 2), in.optInt(args, 3, 0))
		},
	})
	for k, v := range map[string]string{"_NAME": "cmsgpack", "_VERSION": "lua-cmsgpack 0.4.0",
		"_COPYRIGHT": "Copyright (C) 2012, Salvatore Sanfilippo", "_DESCRIPTION": "MessagePack C implementation for Lua"} {
		t.setStr(newStr(k), text(newStr(v)))
	}
	return t
}

func msgPack(in *Interp, args []value) []value {
	if len(args) == 0 {
		in.argError(0, "MessagePack pack needs input.")
	}
	b := in.newBuffer()
	for _, v := range args {
		b.packValue(v, 0)
	}
	return return1(args, b.finish())
}

// packValue writes v as MessagePack. level is the current depth of nested tables; a table that is nested too deeply
// is written as nil.
func (b *buffer) packValue(v value, level int) {
	b.in.spend(1)
	b.grow(0)
	switch {
	case v.isNumber():
		b.buf = msgNumber(b.buf, v.float())
	case v.bits == kindString:
		s := v.str().text
		if len(s) >= 32 && len(s) <= math.MaxUint8 {
			b.buf = append(b.buf, 0xd9, byte(len(s)))
		} else {
			b.buf = msgSize(b.buf, len(s), 0xa0, 32, 0xda)
		}
		b.write(s)
	case v.bits == kindFalse:
		b.writeByte(0xc2)
	case v.bits == kindTrue:
		b.writeByte(0xc3)
	case v.bits == kindTable && level < packNesting:
		b.packTable(v.table(), level+1)
	default:
		b.writeByte(0xc0)
	}
}

// msgSize appends the MessagePack header of a string, array or map of length n. If n < fixLimit, it uses the
// one-byte form fixCode|n. Otherwise it uses code with a 16-bit length, or code+1 with a 32-bit length.
func msgSize(b []byte, n int, fixCode byte, fixLimit int, code byte) []byte {
	switch {
	case n < fixLimit:
		return append(b, fixCode|byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, code), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, code+1), uint32(n))
}

func msgNumber(b []byte, f float64) []byte {
	if n := toInt(f); float64(n) == f {
		return msgInt(b, n)
	}
	if s := float32(f); float64(s) == f {
		return binary.BigEndian.AppendUint32(append(b, 0xca), math.Float32bits(s))
	}
	return binary.BigEndian.AppendUint64(append(b, 0xcb), math.Float64bits(f))
}

func msgInt(b []byte, n int64) []byte {
	code := byte(0xcc)
	size := uint64(n)
	if n < 0 {
		code = 0xd0
		size = 2 * uint64(^n) // one more bit for the sign
	}
	switch {
	case n >= -32 && n <= 127:
		return append(b, byte(n))
	case size <= math.MaxUint8:
		return append(b, code, byte(n))
	case size <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, code+1), uint16(n))
	case size <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, code+2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, code+3), uint64(n))
}

func (b *buffer) packTable(t *table, level int) {
	count := 0
	maxKey := 0.0
	array := true
	for k, _, at := t.entryFrom(0); !k.isNil(); k, _, at = t.entryFrom(at) {
		b.in.spend(1)
		count++
		f := k.float()
		array = array && k.isNumber() && f > 0 && f == float64(int32(toInt(f)))
		maxKey = max(maxKey, f)
	}
	if array && maxKey == float64(count) {
		b.buf = msgSize(b.buf, count, 0x90, 16, 0xdc)
		for i := range count {
			b.packValue(t.getInt(i+1), level)
		}
		return
	}
	b.buf = msgSize(b.buf, count, 0x80, 16, 0xde)
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		b.packValue(k, level)
		b.packValue(v, level)
	}
}

// msgUnpack decodes up to limit MessagePack values from the string args[0], starting at the given byte offset. Its
// first result is the offset of the next value, or -1 if the string is exhausted; the decoded values follow. As a
// special case, if limit and offset are both 0, it decodes all values and returns only those.
func (in *Interp) msgUnpack(args []value, limit, offset int) []value {
	data := in.checkText(args, 1)
	switch {
	case offset < 0 || limit < 0:
		in.fail("Invalid request to unpack with offset of %d and limit of %d.", offset, len(data))
	case offset > len(data):
		in.fail("Start offset %d greater than input length %d.", offset, len(data))
	}
	all := limit == 0 && offset == 0
	ret := args[:0]
	if all {
		limit = math.MaxInt
	} else {
		ret = append(ret, value{})
	}
	r := &msgReader{in: in, rest: data[offset:]}
	held := in.holdings()
	for n := 0; r.rest != "" && n < limit; n++ {
		if n == maxResults {
			in.fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		ret = append(ret, r.value())
		in.pin(ret[len(ret)-1])
	}
	in.restore(held)
	if !all {
		ret[0] = number(-1)
		if r.rest != "" {
			ret[0] = number(float64(len(data) - len(r.rest)))
		}
	}
	return ret
}

type msgReader struct {
	in    *Interp
	rest  string
	depth int
}

func (r *msgReader) take(n int) string {
	if n > len(r.rest) {
		r.in.fail("Missing bytes in input.")
	}
	s := r.rest[:n]
	r.rest = r.rest[n:]
	return s
}

// uint reads a big-endian unsigned integer of size bytes.
func (r *msgReader) uint(size int) (n uint64) {
	for _, c := range []byte(r.take(size)) {
		n = n<<8 | uint64(c)
	}
	return n
}

// length reads a big-endian length of size bytes. It caps the result at math.MaxInt32, which exceeds any input.
func (r *msgReader) length(size int) int { return int(min(r.uint(size), math.MaxInt32)) }

func (r *msgReader) value() value {
	r.in.spend(1)
	code := r.take(1)[0]
	switch {
	case code < 0x80:
		return number(float64(code))
	case code < 0x90:
		return r.mapping(int(code & 15))
	case code < 0xa0:
		return r.array(int(code & 15))
	case code < 0xc0:
		return r.in.copyText(r.take(int(code & 31)))
	case code >= 0xe0:
		return number(float64(int8(code)))
	}
	switch code {
	case 0xc0:
		return value{}
	case 0xc2, 0xc3:
		return boolean(code == 0xc3)
	case 0xca:
		return canonicalNumber(float64(math.Float32frombits(uint32(r.uint(4)))))
	case 0xcb:
		return canonicalNumber(math.Float64frombits(r.uint(8)))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return number(float64(int64(r.uint(1 << (code - 0xcc)))))
	case 0xd0, 0xd1, 0xd2, 0xd3:
		size := 1 << (code - 0xd0)
		free := 64 - 8*size
		return number(float64(int64(r.uint(size)<<free) >> free))
	case 0xd9, 0xda, 0xdb:
		return r.in.copyText(r.take(r.length(1 << (code - 0xd9))))
	case 0xdc, 0xdd:
		return r.array(r.length(2 << (code - 0xdc)))
	case 0xde, 0xdf:
		return r.mapping(r.length(2 << (code - 0xde)))
	}
	r.in.fail("Bad data format in input.")
	return value{}
}

func (r *msgReader) descend() *table {
	r.depth++
	if r.depth > maxData {
		r.in.fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
	}
	r.in.needStack(r.depth * dataStackBytes)
	t := r.in.newTable(0, 0)
	r.in.pin(tableOf(t))
	return t
}

// ascend finishes decoding the MessagePack array or map t. It decrements the nesting depth, releases the pin that
// kept t counted as script memory, and returns t as a Lua value.
func (r *msgReader) ascend(t *table) value {
	r.depth--
	r.in.unpin(1)
	return tableOf(t)
}

func (r *msgReader) array(n int) value {
	t := r.descend()
	for i := range n {
		t.setInt(i+1, r.value())
	}
	return r.ascend(t)
}

func (r *msgReader) mapping(n int) value {
	t := r.descend()
	for range n {
		k := r.value()
		r.in.pin(k)
		r.in.rawSet(t, k, r.value())
		r.in.unpin(1)
	}
	return r.ascend(t)
}
