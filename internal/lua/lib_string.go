package lua

import "strings"

func stringLibrary() library {
	return library{
		"byte": stringByte, "char": stringChar, "dump": stringDump, "find": stringFind, "format": stringFormat,
		"gmatch": stringGmatch, "gsub": stringGsub, "len": stringLen, "lower": stringLower, "match": stringMatch, "rep": stringRep,
		"reverse": stringReverse, "sub": stringSub, "upper": stringUpper,
	}
}

// relativePos converts a 1-based string position, which counts from the end if negative, to an absolute position of
// at least 0. size is the string's length.
func relativePos(pos, size int) int {
	if pos < 0 {
		pos += size + 1
	}
	return max(pos, 0)
}

func stringByte(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	from := relativePos(in.optLong(args, 2, 1), len(s))
	to := min(relativePos(in.optLong(args, 3, from), len(s)), len(s))
	from = max(from, 1)
	if from > to {
		return nil
	}
	if to-from >= maxResults-len(args) {
		in.fail("stack overflow (string slice too long)")
	}
	in.spend((to - from) / 4)
	ret := args[:0]
	for _, c := range []byte(s[from-1 : to]) {
		ret = append(ret, number(float64(c)))
	}
	return ret
}

func stringChar(in *Interp, args []value) []value {
	v, b := in.allocText(len(args))
	for i := range args {
		c := in.checkInt(args, i+1)
		if c != int(byte(c)) {
			in.argError(i+1, "invalid value")
		}
		b[i] = byte(c)
	}
	return return1(args, v)
}

func stringDump(in *Interp, args []value) []value {
	in.checkFunction(args, 1)
	in.fail("unable to dump given function")
	return nil
}

func stringLen(in *Interp, args []value) []value {
	return return1(args, number(float64(len(in.checkText(args, 1)))))
}

// mapBytes returns a copy of the Lua string args[0] in which each byte c is replaced by change(c).
func (in *Interp) mapBytes(args []value, change func(c byte) byte) []value {
	s := in.checkText(args, 1)
	v, b := in.allocText(len(s))
	at := 0
	for s != "" {
		var head string
		head, s = in.nextSlice(s)
		for _, c := range []byte(head) {
			b[at] = change(c)
			at++
		}
	}
	return return1(args, v)
}

func stringLower(in *Interp, args []value) []value {
	return in.mapBytes(args, func(c byte) byte {
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		return c
	})
}

func stringUpper(in *Interp, args []value) []value {
	return in.mapBytes(args, func(c byte) byte {
		if 'a' <= c && c <= 'z' {
			c &^= 0x20
		}
		return c
	})
}

func stringReverse(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	v, b := in.allocText(len(s))
	at := len(s)
	for s != "" {
		var head string
		head, s = in.nextSlice(s)
		for _, c := range []byte(head) {
			at--
			b[at] = c
		}
	}
	return return1(args, v)
}

func stringRep(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	n := in.checkInt(args, 2)
	if n <= 0 || s == "" {
		return return1(args, text(constant("")))
	}
	in.checkStringSize(int64(len(s)) * int64(n))
	size := len(s) * n
	v, b := in.allocText(size)
	b = in.appendString(b[:0], s)
	for len(b) < size {
		if len(b) <= sliceSize { // stop doubling while the part fits in the processor's cache
			s = stringOf(b)
		}
		b = in.appendString(b, s[:min(len(s), size-len(b))])
	}
	return return1(args, v)
}

func stringSub(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	from := max(relativePos(in.checkLong(args, 2), len(s)), 1)
	to := min(relativePos(in.optLong(args, 3, -1), len(s)), len(s))
	if from > to {
		return return1(args, text(constant("")))
	}
	if to-from+1 == len(s) && args[0].bits == kindString {
		return args[:1]
	}
	return return1(args, in.copyText(s[from-1:to]))
}

func stringFind(in *Interp, args []value) []value  { return in.find(args, true) }
func stringMatch(in *Interp, args []value) []value { return in.find(args, false) }

// isPlain reports whether a pattern has no special characters.
func (m *meter) isPlain(pattern string) bool {
	n := m.span(pattern, func(c byte) bool { return strings.IndexByte("^$*+?.([%-\x00", c) < 0 })
	return n == len(pattern) || pattern[n] == 0
}

// find implements string.find or, if the parameter find is false, string.match, which returns only the captures.
func (in *Interp) find(args []value, find bool) []value {
	s := in.checkText(args, 1)
	p := in.checkText(args, 2)
	from := min(max(relativePos(in.optLong(args, 3, 1), len(s))-1, 0), len(s))
	if find && (arg(args, 4).truth() || in.isPlain(p)) {
		i := in.indexString(s[from:], p)
		if i < 0 {
			return return1(args, value{})
		}
		return append(args[:0], number(float64(from+i+1)), number(float64(from+i+len(p))))
	}
	m := in.matcher(s, in.cString(p))
	start := 0
	if strings.HasPrefix(m.pat, "^") {
		start = 1
	}
	for ; from <= len(s); from++ {
		e := m.begin(from, start)
		switch {
		case e < 0 && start == 0:
			continue
		case e < 0:
			return return1(args, value{})
		case !find:
			return m.appendCaptures(args[:0], from, e)
		}
		ret := return2(args, number(float64(from+1)), number(float64(e)))
		if m.level == 0 {
			return ret
		}
		return m.appendCaptures(ret, from, e)
	}
	return return1(args, value{})
}

func stringGmatch(in *Interp, args []value) []value {
	s := in.checkText(args, 1)
	p := in.cString(in.checkText(args, 2))
	at := 0
	return return1(args, in.nativeClosure(func(in *Interp, args []value) []value {
		m := in.matcher(s, p)
		for ; at <= len(s); at++ {
			if e := m.begin(at, 0); e >= 0 {
				from := at
				at = e
				if e == from {
					at++
				}
				return m.appendCaptures(args[:0], from, e)
			}
		}
		return return1(args, value{})
	}, args[0], args[1]))
}

func stringGsub(in *Interp, args []value) []value {
	subject := in.checkText(args, 1)
	p := in.checkText(args, 2)
	by := arg(args, 3)
	if !by.isNumber() && by.bits != kindString && by.bits != kindTable && by.bits != kindFunction {
		in.argError(3, "string/function/table expected")
	}
	limit := len(subject) + 1
	if !arg(args, 4).isNil() {
		limit = in.checkInt(args, 4)
	}
	m := in.matcher(subject, in.cString(p))
	start := 0
	if strings.HasPrefix(m.pat, "^") {
		start = 1
	}
	b := in.newBuffer()
	at := 0
	n := 0
	for n < limit {
		e := m.begin(at, start)
		if e >= 0 {
			n++
			in.addValue(&b, m, by, at, e, args[len(args):])
		}
		if e <= at && at < len(subject) {
			b.writeByte(subject[at])
			e = at + 1
		}
		if e <= at || start == 1 {
			at = max(at, e)
			break
		}
		at = e
	}
	b.write(subject[at:])
	return append(args[:0], b.finish(), number(float64(n)))
}

// addValue writes to b the string.gsub replacement for the match m.src[s:e]. repl is gsub's replacement argument: a
// string, number, table or function.
func (in *Interp) addValue(b *buffer, m *matcher, repl value, s, e int, free []value) {
	var v value
	switch repl.bits {
	case kindFunction:
		v = first(in.callFromNative(repl, m.appendCaptures(free, s, e)))
	case kindTable:
		v = in.index(free, repl, m.capture(0, s, e), nil)
	default:
		repl, _ := toText(repl)
		in.addTemplate(b, m, repl, s, e)
		return
	}
	if !v.truth() {
		b.write(m.src[s:e])
		return
	}
	if !b.writeValue(v) {
		in.fail("invalid replacement value (a %s)", v.typeName())
	}
}

// addTemplate writes the string.gsub replacement string repl to b, expanding %0 to the match m.src[s:e] and %1 to
// %9 to its captures.
func (in *Interp) addTemplate(b *buffer, m *matcher, repl string, s, e int) {
	for i := 0; i < len(repl); i++ {
		in.spend(1)
		if repl[i] != '%' {
			b.writeByte(repl[i])
			continue
		}
		c := byte(0) // C reads the terminating NUL here
		i++
		if i < len(repl) {
			c = repl[i]
		}
		switch {
		case c == '0':
			b.write(m.src[s:e])
		case isDigit(c):
			if part, position := m.captureText(int(c-'1'), s, e); position > 0 {
				b.writeValue(number(float64(position)))
			} else {
				b.write(part)
			}
		default:
			b.writeByte(c)
		}
	}
}
