package lua

import (
	"math"
	"strconv"

	"github.com/residedb/reside/internal/wire"
)

const (
	// maxReply is the maximum nesting depth of the tables in a result.
	maxReply = 7995
	// smallResult is the size in bytes up to which a result is written without being measured first.
	smallResult = 256 << 10
)

// writeResult writes the script result v to w as a RESP reply.
//
// A few tables that refer to each other many times can expand to a huge reply. If the reply turns out not to be
// small, writeResult therefore computes its size before writing it, and charges that size against the script's
// memory limit. This takes time proportional to the size of the tables, not of the reply.
func (in *Interp) writeResult(w *wire.Writer, v value) {
	from := len(w.Buf)
	r := resultWriter{in: in, w: w, end: from + smallResult}
	if r.value(v, 0) {
		return
	}
	w.Buf = w.Buf[:from]
	in.pin(v)
	sizer := resultSizer{in: in, sizes: map[*table]int64{}}
	size := int(sizer.value(v, 0))
	in.heap.charge(size)
	if !w.Reserve(size) {
		return // the writer reports the overflow
	}
	if cap(w.Buf)-from < size {
		w.Buf = in.appendString(make([]byte, 0, from+size), stringOf(w.Buf))
	}
	r.end = math.MaxInt
	r.value(v, 0)
}

// A replyKind is the kind of reply that a table converts to.
type replyKind uint8

const (
	replyArray replyKind = iota
	replyError
	replyStatus
	replyDouble
	replyBigNumber
	replyVerbatim
	replyMap
	replySet
)

// The fields that make a table convert to a reply other than an array.
var (
	nameOK        = constant("ok")
	nameDouble    = constant("double")
	nameBigNumber = constant("big_number")
	nameVerbatim  = constant("verbatim_string")
	nameFormat    = constant("format")
	nameString    = constant("string")
	nameMap       = constant("map")
	nameSet       = constant("set")
)

// replyOf returns the kind of reply that table converts to, and the value that holds its content.
func replyOf(table *table) (replyKind, value) {
	if len(table.nodes) == 0 {
		return replyArray, tableOf(table)
	}
	if v := table.getStr(nameErr); v.bits == kindString {
		return replyError, v
	}
	if v := table.getStr(nameOK); v.bits == kindString {
		return replyStatus, v
	}
	if v := table.getStr(nameDouble); v.isNumber() {
		return replyDouble, v
	}
	if v := table.getStr(nameBigNumber); v.bits == kindString {
		return replyBigNumber, v
	}
	if v := table.getStr(nameVerbatim); v.bits == kindTable {
		if v.table().getStr(nameFormat).bits == kindString && v.table().getStr(nameString).bits == kindString {
			return replyVerbatim, v
		}
	}
	if v := table.getStr(nameMap); v.bits == kindTable {
		return replyMap, v
	}
	if v := table.getStr(nameSet); v.bits == kindTable {
		return replySet, v
	}
	return replyArray, tableOf(table)
}

// A resultWriter writes values as replies. Its methods return false if the output would extend past offset end.
type resultWriter struct {
	in  *Interp
	w   *wire.Writer
	end int
}

func (r *resultWriter) value(v value, depth int) bool {
	r.in.spend(1)
	switch {
	case v.bits == kindString && len(v.str().text) < 8*bytesPerStep:
		r.w.BulkString(v.str().text)
	case v.bits == kindString:
		return r.bulk('$', "", v.str().text)
	case v.isNumber():
		r.w.Int(toInt(v.float()))
	case v.bits == kindTable && depth >= maxReply:
		r.w.Error("ERR reached lua stack limit")
	case v.bits == kindTable:
		return len(r.w.Buf) <= r.end && r.table(v.table(), depth+1)
	case r.in.proto == 3 && (v.bits == kindFalse || v.bits == kindTrue):
		r.w.Bool(v.truth())
	case v.bits == kindTrue:
		r.w.Int(1)
	default:
		r.w.Null()
	}
	return len(r.w.Buf) <= r.end
}

func (r *resultWriter) table(t *table, depth int) bool {
	switch kind, v := replyOf(t); kind {
	case replyError:
		s := r.in.cString(clip(v.str().text))
		r.in.spend(len(s) / bytesPerStep)
		r.w.Error(s)
	case replyStatus:
		return r.line('+', r.in.cString(v.str().text))
	case replyDouble:
		r.w.Double(v.float())
	case replyBigNumber:
		return r.bigNumber(v.str().text)
	case replyVerbatim:
		format := v.table().getStr(nameFormat).str().text
		s := v.table().getStr(nameString).str().text
		if r.w.Proto < 3 {
			return r.bulk('$', "", s)
		}
		return r.bulk('=', (r.in.cString(format[:min(len(format), 3)]) + "   ")[:3]+":", s)
	case replyMap, replySet:
		return r.hash(v.table(), kind == replyMap, depth)
	default:
		return r.array(t, depth)
	}
	return len(r.w.Buf) <= r.end
}

// bulk writes prefix+s as a length-prefixed RESP string with the type byte mark. It returns false if that would
// exceed the size limit.
func (r *resultWriter) bulk(mark byte, prefix, s string) bool {
	if len(s) > r.end-len(r.w.Buf) {
		return false
	}
	b := strconv.AppendInt(append(r.w.Buf, mark), int64(len(prefix)+len(s)), 10)
	b = append(append(b, "\r\n"...), prefix...)
	r.w.Buf = append(r.in.appendString(b, s), "\r\n"...)
	return true
}

// line writes s as a single-line RESP reply with the type byte mark, replacing line breaks with spaces. It returns
// false if that would exceed the size limit.
func (r *resultWriter) line(mark byte, s string) bool {
	if len(s) > r.end-len(r.w.Buf) {
		return false
	}
	r.w.Buf = append(r.in.appendString(append(r.w.Buf, mark), s), "\r\n"...)
	r.blankNewlines(len(s))
	return true
}

func (r *resultWriter) bigNumber(s string) bool {
	if r.w.Proto >= 3 {
		return r.line('(', s)
	}
	if !r.bulk('$', "", s) {
		return false
	}
	r.blankNewlines(len(s))
	return true
}

// blankNewlines replaces line breaks with spaces in the most recently written string, which is n bytes long.
func (r *resultWriter) blankNewlines(n int) {
	end := len(r.w.Buf) - len("\r\n")
	for i := end - n; i < end; i++ {
		if c := r.w.Buf[i]; c == '\r' || c == '\n' {
			r.w.Buf[i] = ' '
		}
		if i%bytesPerStep == 0 {
			r.in.spend(1)
		}
	}
}

func (r *resultWriter) array(t *table, depth int) bool {
	n := 0
	for !t.getInt(n + 1).isNil() {
		r.in.spend(1)
		n++
	}
	r.w.Array(n)
	for i := range n {
		if !r.value(t.getInt(i+1), depth) {
			return false
		}
	}
	return true
}

func (r *resultWriter) hash(t *table, values bool, depth int) bool {
	n := 0
	for k, _, at := t.entryFrom(0); !k.isNil(); k, _, at = t.entryFrom(at) {
		r.in.spend(1)
		n++
	}
	if values {
		r.w.Map(n)
	} else {
		r.w.Set(n)
	}
	for k, v, at := t.entryFrom(0); !k.isNil(); k, v, at = t.entryFrom(at) {
		if !r.value(k, depth) {
			return false
		}
		if values && !r.value(v, depth) {
			return false
		}
	}
	return true
}

// A resultSizer computes an upper bound of the size of a reply. It visits each table once, and
// raises an error if the reply is infinite or larger than the memory limit.
type resultSizer struct {
	in    *Interp
	sizes map[*table]int64 // zero while the table is being measured
}

func (s *resultSizer) value(v value, depth int) int64 {
	s.in.spend(1)
	switch {
	case v.bits == kindString:
		n := int64(len(v.str().text))
		return headerSize(n) + n + 2
	case v.isNumber():
		return headerSize(toInt(v.float()))
	case v.bits != kindTable:
		return int64(len("$-1\r\n"))
	}
	size, seen := s.sizes[v.table()]
	switch {
	case seen && size == 0:
		s.in.fail("script result contains itself")
	case seen:
		return size
	case depth >= maxReply:
		s.in.fail("reached lua stack limit")
	}
	s.sizes[v.table()] = 0
	size = s.table(v.table(), depth+1)
	s.sizes[v.table()] = size
	return size
}

func (s *resultSizer) table(t *table, depth int) (size int64) {
	count := int64(0)
	add := func(v value) {
		count++
		size += s.value(v, depth)
		if size > int64(s.in.heap.limit) {
			s.in.fail("not enough memory for the script result")
		}
	}
	switch kind, content := replyOf(t); kind {
	case replyArray:
		for v := t.getInt(1); !v.isNil(); v = t.getInt(int(count) + 1) {
			add(v)
		}
	case replyMap, replySet:
		for k, v, at := content.table().entryFrom(0); !k.isNil(); k, v, at = content.table().entryFrom(at) {
			add(k)
			if kind == replyMap {
				add(v)
			}
		}
	case replyDouble:
		return 40
	case replyVerbatim:
		add(content.table().getStr(nameString))
		size += int64(len("txt:"))
	default:
		add(content)
	}
	return size + headerSize(count)
}

// headerSize returns the length of a RESP line that consists of a type byte, n in decimal, and CRLF.
func headerSize(n int64) int64 {
	size := int64(len(":0\r\n"))
	if n < 0 {
		size++
	}
	for rest := n / 10; rest != 0; rest /= 10 {
		size++
	}
	return size
}
