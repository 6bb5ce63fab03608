package lua

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

func stringFormat(in *Interp, args []value) []value {
	format := in.checkText(args, 1)
	if format == "%d" && len(args) > 1 { // fast path: the usual way to print an integer of more than 14 digits
		var digits [20]byte
		return return1(args, in.bytes(strconv.AppendInt(digits[:0], toInt(in.checkNumber(args, 2)), 10)))
	}
	b := in.newBuffer()
	argIndex := 1
	for i := 0; i < len(format); i++ {
		in.spend(1)
		if format[i] != '%' {
			b.writeByte(format[i])
			continue
		}
		i++
		if i < len(format) && format[i] == '%' {
			b.writeByte('%')
			continue
		}
		argIndex++
		if argIndex > len(args) {
			in.argError(argIndex, "no value")
		}
		var spec formatSpec
		i = spec.parse(in, format, i)
		if i >= len(format) {
			in.fail("invalid option '%%' to 'format'")
		}
		in.spend(20)
		switch verb := format[i]; verb {
		case 'q':
			b.writeQuoted(in.checkText(args, argIndex))
		case 's':
			spec.writeString(&b, in.checkText(args, argIndex))
		default:
			b.buf = spec.write(in, b.buf, args, argIndex, verb)
		}
		b.grow(0)
	}
	return return1(args, b.finish())
}

// A formatSpec holds the flags, width and precision of a string.format directive.
type formatSpec struct {
	left, plus, space, alt, zero bool
	width                        int
	precision                    int // -1 if none is given
}

func (f *formatSpec) parse(in *Interp, format string, i int) int {
	from := i
	for i < min(len(format), from+6) && strings.IndexByte("-+ #0", format[i]) >= 0 {
		i++
	}
	flags := format[from:i]
	if len(flags) >= 6 {
		in.fail("invalid format (repeated flags)")
	}
	has := func(flag string) bool { return strings.Contains(flags, flag) }
	f.left = has("-")
	f.plus = has("+")
	f.space = has(" ")
	f.alt = has("#")
	f.zero = has("0") && !has("-")
	number := func() (n int) {
		for digits := 0; digits < 2 && i < len(format) && isDigit(format[i]); digits++ {
			n = n*10 + int(format[i]-'0')
			i++
		}
		return n
	}
	f.width = number()
	f.precision = -1
	if i < len(format) && format[i] == '.' {
		i++
		f.precision = number()
	}
	if i < len(format) && isDigit(format[i]) {
		in.fail("invalid format (width or precision too long)")
	}
	return i
}

func (f *formatSpec) write(in *Interp, b []byte, args []value, n int, verb byte) []byte {
	switch verb {
	case 'c':
		code := toInt(in.checkNumber(args, n))
		if code != int64(int32(code)) {
			code = 0
		}
		f.zero = false
		return append(b, in.cString(string(f.pad(nil, "", string([]byte{byte(code)}))))...)
	case 'd', 'i':
		i := toInt(in.checkNumber(args, n))
		u := uint64(i)
		if i < 0 {
			u = -u
		}
		return f.integer(b, f.sign(i < 0), u, 'd')
	case 'o', 'u', 'x', 'X':
		return f.integer(b, "", toUint(in.checkNumber(args, n)), verb)
	case 'e', 'E', 'f', 'g', 'G':
		return f.float(b, in.checkNumber(args, n), verb)
	}
	in.fail("invalid option '%%%c' to 'format'", verb)
	return nil
}

func (f *formatSpec) writeString(b *buffer, s string) {
	if f.precision < 0 && len(s) >= 100 {
		b.write(s)
		return
	}
	if f.precision >= 0 {
		s = s[:min(f.precision, len(s))]
	}
	f.zero = false
	b.buf = f.pad(b.buf, "", b.in.cString(s))
}

func (f *formatSpec) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case f.plus:
		return "+"
	case f.space:
		return " "
	}
	return ""
}

// pad appends sign and s to b, padded to the field width. Zero padding goes between sign and s.
func (f *formatSpec) pad(b []byte, sign, s string) []byte {
	missing := max(f.width-len(sign)-len(s), 0)
	switch {
	case f.left:
		return append(append(append(b, sign...), s...), strings.Repeat(" ", missing)...)
	case f.zero:
		return append(append(append(b, sign...), strings.Repeat("0", missing)...), s...)
	}
	return append(append(append(b, strings.Repeat(" ", missing)...), sign...), s...)
}

func (f *formatSpec) integer(b []byte, sign string, u uint64, verb byte) []byte {
	base := 10
	switch verb {
	case 'o':
		base = 8
	case 'x', 'X':
		base = 16
	}
	s := strconv.FormatUint(u, base)
	if verb == 'X' {
		s = strings.ToUpper(s)
	}
	if f.precision >= 0 {
		f.zero = false
		s = strings.Repeat("0", max(f.precision-len(s), 0)) + s
		if u == 0 && f.precision == 0 {
			s = ""
		}
	}
	if f.alt {
		switch {
		case verb == 'o' && !strings.HasPrefix(s, "0"):
			s = "0" + s
		case base == 16 && u != 0:
			sign = "0" + string([]byte{verb})
		}
	}
	return f.pad(b, sign, s)
}

func (f *formatSpec) float(b []byte, x float64, verb byte) []byte {
	sign := f.sign(math.Signbit(x))
	x = math.Abs(x)
	if math.IsNaN(x) || math.IsInf(x, 0) {
		s := string(appendG(nil, x, 1))
		if verb < 'a' {
			s = strings.ToUpper(s)
		}
		f.zero = false
		return f.pad(b, sign, s)
	}
	format := "%.*"
	if f.alt {
		format = "%#.*"
	}
	if f.precision < 0 {
		f.precision = 6
	}
	if f.alt && verb|0x20 == 'g' && roundingAddsDigit(x, f.precision) {
		f.precision = 1
	}
	return f.pad(b, sign, fmt.Sprintf(format+string([]byte{verb}), f.precision, x))
}

// roundingAddsDigit reports whether the integer part of x has exactly the given number of digits and gains one when
// x is rounded to an integer, as 999.8 does for 3 digits. string.format needs this to imitate a glibc quirk: for
// such a number, %#g omits the trailing zeros that the C standard requires. With %#.3g, 999.8 becomes 1.e+03
// instead of 1.00e+03.
func roundingAddsDigit(x float64, digits int) bool {
	return len(strconv.FormatFloat(math.Floor(x), 'f', 0, 64)) == digits && len(strconv.FormatFloat(x, 'f', 0, 64)) > digits
}

// toUint converts f to an unsigned integer as C does on amd64.
func toUint(f float64) uint64 {
	switch {
	case f < 1<<63 || f != f:
		return uint64(toInt(f))
	case f < 1<<64:
		return uint64(f)
	}
	return 0
}

// writeQuoted writes s as a Lua string literal, as string.format's %q does.
func (b *buffer) writeQuoted(s string) {
	b.writeByte('"')
	for {
		n := b.in.span(s, func(c byte) bool { return c != '"' && c != '\\' && c != 0 && !isNewline(c) })
		b.write(s[:n])
		if n == len(s) {
			break
		}
		b.in.spend(1)
		switch s[n] {
		case '\r':
			b.write(`\r`)
		case 0:
			b.write(`\000`)
		default:
			b.buf = append(b.buf, '\\', s[n])
		}
		s = s[n+1:]
	}
	b.writeByte('"')
}
