package lua

import (
	"encoding/binary"
	"math"
	"slices"
)

func structLibrary() library {
	return library{"pack": structPack, "unpack": structUnpack, "size": structSize}
}

// A packFormat iterates over a format string of the struct library.
type packFormat struct {
	in     *Interp
	format string
	big    bool
	align  int
}

const maxAlign = 8

func (in *Interp) packFormat(args []value) packFormat {
	return packFormat{in: in, format: in.cString(in.checkText(args, 1)), align: 1}
}

// next consumes the next option of a struct.pack format. It returns the option, its size in bytes, and the padding
// needed to align it at the given offset.
func (f *packFormat) next(offset int) (option byte, size, pad int) {
	f.in.spend(1)
	option = f.format[0]
	f.format = f.format[1:]
	switch option {
	case 'b', 'B', 'x':
		size = 1
	case 'h', 'H':
		size = 2
	case 'f':
		size = 4
	case 'd', 'l', 'L', 'T':
		size = 8
	case 'c':
		size = f.number(1)
	case 'i', 'I':
		size = f.number(4)
		if size > 32 {
			f.in.fail("integral size %d is larger than limit of %d", size, 32)
		}
	}
	if size > 0 && option != 'c' {
		unit := min(size, f.align)
		pad = (unit - offset&(unit-1)) & (unit - 1)
	}
	return option, size, pad
}

func (f *packFormat) number(def int) int {
	n := f.in.digits(f.format, false)
	if n == 0 {
		return def
	}
	size := 0
	for _, c := range []byte(f.format[:n]) {
		f.in.spend(1)
		if size > (math.MaxInt32-int(c-'0'))/10 {
			f.in.fail("integral size overflow")
		}
		size = size*10 + int(c-'0')
	}
	f.format = f.format[n:]
	return size
}

// control applies a format option that packs no value: endianness ('<', '>'), alignment ('!') or a space. Other
// options raise an error.
func (f *packFormat) control(option byte) {
	switch option {
	case '>', '<':
		f.big = option == '>'
	case '!':
		a := f.number(maxAlign)
		if a <= 0 || a&(a-1) != 0 {
			f.in.fail("alignment %d is not a power of 2", a)
		}
		f.align = a
	case ' ':
	default:
		f.in.argError(1, "invalid format option '"+string([]byte{option})+"'")
	}
}

func structPack(in *Interp, args []value) []value {
	format := in.packFormat(args)
	args = append(args, value{}) // the C implementation has a nil after the arguments
	b := in.newBuffer()
	argIndex := 2
	for format.format != "" {
		option, size, pad := format.next(len(b.buf))
		b.grow(pad)
		if pad > 0 {
			b.buf = append(b.buf, make([]byte, pad)...)
		}
		switch option {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'i', 'I', 'T':
			b.buf = format.appendInt(b.buf, in.checkNumber(args, argIndex), size)
		case 'x':
			b.writeByte(0)
			continue
		case 'f':
			b.buf = format.appendBits(b.buf, uint64(math.Float32bits(float32(in.checkNumber(args, argIndex)))), 4)
		case 'd':
			b.buf = format.appendBits(b.buf, math.Float64bits(in.checkNumber(args, argIndex)), 8)
		case 'c', 's':
			s := in.checkText(args, argIndex)
			if size == 0 {
				size = len(s)
			}
			if len(s) < size {
				in.argError(argIndex+1, "string too short")
			}
			b.write(s[:size])
			if option == 's' {
				b.writeByte(0)
			}
		default:
			format.control(option)
			continue
		}
		argIndex++
	}
	return return1(args, b.finish())
}

func (f *packFormat) appendInt(b []byte, x float64, size int) []byte {
	return f.appendBits(b, toUint(x), size)
}

func (f *packFormat) appendBits(b []byte, u uint64, size int) []byte {
	if size == 8 && !f.big {
		return binary.LittleEndian.AppendUint64(b, u)
	}
	var buf [32]byte
	binary.LittleEndian.PutUint64(buf[:], u)
	bytes := buf[:size]
	if f.big {
		slices.Reverse(bytes)
	}
	return append(b, bytes...)
}

func structUnpack(in *Interp, args []value) []value {
	format := in.packFormat(args)
	data := in.checkText(args, 2)
	at := in.optLong(args, 3, 1) - 1
	if at == -1 {
		in.argError(3, "offset must be 1 or greater")
	}
	ret := args[:0]
	need := func(size int) {
		if at < 0 || size < 0 || size > len(data) || at > len(data)-size {
			in.argError(2, "data string too short")
		}
	}
	for format.format != "" {
		option, size, pad := format.next(at)
		at += pad
		need(size)
		if len(ret) == maxResults {
			in.fail("stack overflow (too many results)")
		}
		switch option {
		case 'b', 'B', 'h', 'H', 'l', 'L', 'i', 'I', 'T':
			ret = append(ret, format.readInt(data[at:at+size], option >= 'a'))
		case 'x':
		case 'f':
			ret = append(ret, canonicalNumber(float64(math.Float32frombits(uint32(format.readBits(data[at:at+4]))))))
		case 'd':
			ret = append(ret, canonicalNumber(math.Float64frombits(format.readBits(data[at:at+8]))))
		case 'c':
			if size == 0 {
				if len(ret) == 0 || !ret[len(ret)-1].isNumber() {
					in.fail("format 'c0' needs a previous size")
				}
				size = int(min(toUint(ret[len(ret)-1].float()), math.MaxInt))
				ret = ret[:len(ret)-1]
				need(size)
			}
			ret = append(ret, in.copyText(data[at:at+size]))
		case 's':
			i := in.indexByte(data[at:], 0)
			if i < 0 {
				in.fail("unfinished string in data")
			}
			size = i + 1
			ret = append(ret, in.copyText(data[at:at+i]))
		default:
			format.control(option)
		}
		at += size
	}
	return append(ret, number(float64(at+1)))
}

func (f *packFormat) readBits(s string) (u uint64) {
	if len(s) == 8 && !f.big {
		return binary.LittleEndian.Uint64(bytesOf(s))
	}
	for i := range len(s) {
		if f.big {
			u = u<<8 | uint64(s[i])
		} else {
			u |= uint64(s[i]) << (8 * i)
		}
	}
	return u
}

func (f *packFormat) readInt(s string, signed bool) value {
	u := f.readBits(s)
	if !signed {
		return number(float64(u))
	}
	free := max(64-8*len(s), 0)
	return number(float64(int64(u<<free) >> free))
}

func structSize(in *Interp, args []value) []value {
	f := in.packFormat(args)
	total := 0
	for f.format != "" {
		option, size, pad := f.next(total)
		switch {
		case option == 's':
			in.argError(1, "option 's' has no fixed size")
		case option == 'c' && size == 0:
			in.argError(1, "option 'c0' has no fixed size")
		case !isLetter(option) && !isDigit(option):
			f.control(option)
		}
		total += size + pad
	}
	return return1(args, number(float64(total)))
}
