package lua

import (
	"bytes"
	"math/bits"
	"strconv"
)

// arraySize returns the size of a table's array part after n values have been appended one at a time: n rounded up
// to a power of two.
func arraySize(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << bits.Len(uint(n-1))
}

var statusOK = newStr("OK")

// readReply converts the first RESP reply in reply to a Lua value, and returns the remaining bytes.
func (in *Interp) readReply(reply []byte) (v value, rest []byte) {
	in.spend(1)
	i := bytes.IndexByte(reply, '\n')
	line, rest := reply[1:i-1], reply[i+1:]
	switch reply[0] {
	case ':':
		n, _ := strconv.ParseInt(string(line), 10, 64)
		return number(float64(n)), rest
	case '+':
		if string(line) == "OK" {
			return in.singleFieldTable(nameOK, text(statusOK)), rest
		}
		return in.singleFieldTable(constant("ok"), in.bytes(line)), rest
	case '-':
		t := in.redisError(string(reply[:i-1]))
		t.setStr(nameCounted, boolean(true))
		return tableOf(t), rest
	case ',':
		f, _ := in.parseNumber(stringOf(line))
		return in.singleFieldTable(constant("double"), number(f)), rest
	case '(':
		return in.singleFieldTable(constant("big_number"), in.bytes(line)), rest
	case '#':
		return boolean(line[0] == 't'), rest
	case '_':
		return value{}, rest
	}
	n, _ := strconv.Atoi(string(line))
	if n < 0 {
		return boolean(false), rest
	}
	switch reply[0] {
	case '$':
		return in.bytes(rest[:n]), rest[n+2:]
	case '=':
		return in.verbatim(rest[:n]), rest[n+2:]
	case '%', '~':
		return in.readHash(reply[0], n, rest)
	case '|':
		for range 2 * n {
			_, rest = in.readReply(rest)
		}
		return in.readReply(rest)
	}
	return in.readArray(n, rest)
}

func (in *Interp) verbatim(b []byte) value {
	t := in.newTable(0, 2)
	t.setStr(constant("string"), in.bytes(b[4:]))
	t.setStr(constant("format"), in.bytes(b[:3]))
	return in.singleFieldTable(constant("verbatim_string"), tableOf(t))
}

func (in *Interp) readArray(n int, rest []byte) (value, []byte) {
	t := in.newTable(arraySize(n), 0)
	in.pin(tableOf(t))
	holes := false
	for i := range n {
		var v value
		v, rest = in.readReply(rest)
		if v.isNil() && !holes { // from here on, grow as C Lua does for a table with holes
			holes = true
			t.array = t.array[:arraySize(i)]
		}
		if holes {
			t.setInt(i+1, v)
		} else {
			t.array[i] = v
		}
	}
	in.unpin(1)
	return tableOf(t), rest
}

// readHash converts a RESP3 map (mark '%') or set of n elements to a Lua table {map = ...} or {set = ...}, and
// returns the remaining bytes. Set members become keys with the value true.
func (in *Interp) readHash(mark byte, n int, rest []byte) (value, []byte) {
	t := in.newTable(0, 0)
	in.pin(tableOf(t))
	for range n {
		var k value
		k, rest = in.readReply(rest)
		v := boolean(true)
		if mark == '%' {
			v, rest = in.readReply(rest)
		}
		in.rawSet(t, k, v)
	}
	in.unpin(1)
	if mark == '%' {
		return in.singleFieldTable(constant("map"), tableOf(t)), rest
	}
	return in.singleFieldTable(constant("set"), tableOf(t)), rest
}
