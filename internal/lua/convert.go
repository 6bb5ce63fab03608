package lua

import (
	"math/bits"
	"strconv"

	"github.com/residedb/reside/internal/wire"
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
	tok, rest := wire.CutToken(reply)
	if tok.Len < 0 {
		return boolean(false), rest
	}
	switch tok.Kind {
	case wire.KindBulk:
		return in.bytes(tok.Text), rest
	case wire.KindInteger:
		n, _ := strconv.ParseInt(string(tok.Text), 10, 64)
		return number(float64(n)), rest
	case wire.KindStatus:
		if string(tok.Text) == "OK" {
			return in.singleFieldTable(nameOK, text(statusOK)), rest
		}
		return in.singleFieldTable(constant("ok"), in.bytes(tok.Text)), rest
	case wire.KindError:
		t := in.redisError("-" + string(tok.Text))
		t.setStr(nameCounted, boolean(true))
		return tableOf(t), rest
	case wire.KindDouble:
		f, _ := in.parseNumber(stringOf(tok.Text))
		return in.singleFieldTable(constant("double"), number(f)), rest
	case wire.KindBigNumber:
		return in.singleFieldTable(constant("big_number"), in.bytes(tok.Text)), rest
	case wire.KindBoolean:
		return boolean(tok.Text[0] == 't'), rest
	case wire.KindNull:
		return value{}, rest
	case wire.KindVerbatim:
		return in.verbatim(tok.Text), rest
	case wire.KindMap, wire.KindSet:
		return in.readHash(tok.Kind, tok.Len, rest)
	case wire.KindAttribute:
		for range 2 * tok.Len {
			_, rest = in.readReply(rest)
		}
		return in.readReply(rest)
	}
	return in.readArray(tok.Len, rest)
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

// readHash converts a RESP3 map or set of n elements to a Lua table {map = ...} or {set = ...}, and
// returns the remaining bytes. Set members become keys with the value true.
func (in *Interp) readHash(kind wire.Kind, n int, rest []byte) (value, []byte) {
	t := in.newTable(0, 0)
	in.pin(tableOf(t))
	for range n {
		var k value
		k, rest = in.readReply(rest)
		v := boolean(true)
		if kind == wire.KindMap {
			v, rest = in.readReply(rest)
		}
		in.rawSet(t, k, v)
	}
	in.unpin(1)
	if kind == wire.KindMap {
		return in.singleFieldTable(constant("map"), tableOf(t)), rest
	}
	return in.singleFieldTable(constant("set"), tableOf(t)), rest
}
