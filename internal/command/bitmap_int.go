package command

import (
	"encoding/binary"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// IntOpKind is what is done with an integer in a string.
type IntOpKind uint8

// What can be done.
const (
	GetInt IntOpKind = iota + 1
	SetInt
	AddInt
)

// Overflow says what becomes of an integer that does not fit its width.
type Overflow uint8

// The rules. The zero value is Wrap.
const (
	Wrap     Overflow = iota + 1 // the highest bits are lost
	Saturate                     // it is the nearest one that fits
	Fail                         // nothing is written
)

// IntOp is an operation on an integer in a string, whose highest bit comes first.
type IntOp struct {
	Kind     IntOpKind
	Signed   bool
	Overflow Overflow
	Width    uint8 // bits: up to 64, or 63 without a sign
	Offset   int64 // in bits, from the highest bit of the first byte
	Value    int64 // to set or to add
}

// MaxWidth is how many bits an integer can have.
func MaxWidth(signed bool) int64 {
	if signed {
		return 64
	}
	return 63
}

// read gives the integer in b, behind which there are zeros.
func (o *IntOp) read(b []byte) int64 {
	if o.Offset >= int64(len(b))*8 {
		return 0
	}
	var near [9]byte
	copy(near[:], b[o.Offset/8:])
	shift := o.Offset % 8
	return o.truncate(int64((binary.BigEndian.Uint64(near[:])<<shift | uint64(near[8])>>(8-shift)) >> (64 - o.Width)))
}

// truncate keeps as many of the lowest bits as the integer has.
func (o *IntOp) truncate(n int64) int64 {
	rest := 64 - o.Width
	if o.Signed {
		return n << rest >> rest
	}
	return int64(uint64(n) << rest >> rest)
}

// patch are the bytes of b that hold the integer, as they are when it is n.
func (o *IntOp) patch(b []byte, n int64, scratch *[9]byte) []byte {
	at, shift := int(o.Offset/8), o.Offset%8
	size := (int(shift) + int(o.Width) + 7) / 8
	copy(scratch[:size], b[at:])
	mask, value := ^uint64(0)<<(64-o.Width), uint64(n)<<(64-o.Width)
	high := binary.BigEndian.Uint64(scratch[:])
	binary.BigEndian.PutUint64(scratch[:], high&^(mask>>shift)|value>>shift)
	scratch[8] = scratch[8]&^byte(mask<<(8-shift)) | byte(value<<(8-shift))
	return scratch[:size]
}

// result is what the integer becomes; ok is false if it would overflow and must not.
func (o *IntOp) result(old int64) (n int64, ok bool) {
	from, by := old, o.Value
	if o.Kind == SetInt {
		from, by = o.Value, 0
	}
	lo, hi := int64(0), int64(uint64(1)<<o.Width-1)
	if o.Signed {
		lo, hi = int64(^uint64(0)<<(o.Width-1)), int64(uint64(1)<<(o.Width-1)-1)
	}
	sum := from + by
	above := by > 0 && sum < from || by >= 0 && sum > hi || !o.Signed && from < 0
	below := !above && (by < 0 && sum > from || sum < lo)
	switch {
	case !above && !below:
		return sum, true
	case o.Overflow == Fail:
		return 0, false
	case o.Overflow != Saturate:
		return o.truncate(sum), true
	case above:
		return hi, true
	}
	return lo, true
}

// BitFieldArgs are the arguments of BITFIELD and BITFIELD_RO.
type BitFieldArgs struct {
	Key engine.Key
	Ops []IntOp

	opsBuf [4]IntOp // room for Ops
}

func (a *BitFieldArgs) rw(w *arg.Walker) {
	w.Key(&a.Key, arg.RW|arg.Access|arg.Update|arg.VariableFlags)
	if w.Describing() {
		describeFields(w)
		return
	}
	a.fields(w)
}

func (a *BitFieldArgs) ro(w *arg.Walker) {
	w.Key(&a.Key, arg.RO|arg.Access)
	if w.Describing() {
		w.Maybe(new(bool))
		w.Repeats(true)
		describeField(w, "GET", "encoding_offset", "")
		return
	}
	a.fields(w)
	if w.Decoding() && a.requiredLen() > 0 {
		w.Fail(arg.Errf("BITFIELD_RO only supports the GET subcommand"))
	}
}

func (a *BitFieldArgs) fields(w *arg.Walker) {
	rule, ruled := Wrap, false
	if !w.Decoding() {
		for i := range a.Ops {
			a.Ops[i].encode(w, &rule)
		}
		return
	}
	a.Ops = a.opsBuf[:0]
	for w.Decoding() && w.Rest() > 0 {
		if w.OptionN("OVERFLOW", 1, &ruled) {
			w.WordOr("overflow", (*uint8)(&rule), errOverflowRule, "WRAP", "SAT", "FAIL")
			continue
		}
		var o IntOp
		o.walk(w)
		if o.Kind != GetInt {
			o.Overflow = rule
		}
		a.Ops = append(a.Ops, o)
	}
}

// encode writes the rule for what overflows where it is another than before.
func (o *IntOp) encode(w *arg.Walker, rule *Overflow) {
	if next := max(o.Overflow, Wrap); o.Kind != GetInt && next != *rule {
		*rule = next
		w.Token("OVERFLOW")
		w.Word("overflow", (*uint8)(rule), "WRAP", "SAT", "FAIL")
	}
	o.walk(w)
}

func (o *IntOp) walk(w *arg.Walker) {
	w.Word("operation", (*uint8)(&o.Kind), "GET", "SET", "INCRBY")
	wants := 3
	if o.Kind == GetInt {
		wants = 2
	}
	if w.Decoding() && w.Rest() < wants {
		w.Fail(arg.ErrSyntax)
	}
	o.encoding(w)
	o.offset(w)
	if o.Kind != GetInt {
		w.Int("value", &o.Value)
	}
}

// Errors of BITFIELD.
var (
	errOverflowRule = arg.Errf("Invalid OVERFLOW type specified")
	errFieldType    = arg.Errf("Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
)

// encoding is the integer's type, as in u8.
func (o *IntOp) encoding(w *arg.Walker) {
	sign := byte('u')
	if o.Signed {
		sign = 'i'
	}
	text := strconv.AppendUint([]byte{sign}, uint64(o.Width), 10)
	w.Bytes("encoding", &text)
	if !w.Decoding() {
		return
	}
	if len(text) > 0 {
		o.Signed = text[0] == 'i'
		if n, ok := arg.ParseInt(text[1:]); ok && (o.Signed || text[0] == 'u') && 0 < n && n <= MaxWidth(o.Signed) {
			o.Width = uint8(n)
			return
		}
	}
	w.Fail(errFieldType)
}

// offset is in bits, or behind # in integers of the width.
func (o *IntOp) offset(w *arg.Walker) {
	if !w.Decoding() {
		w.Int("offset", &o.Offset)
		return
	}
	var text []byte
	w.Bytes("offset", &text)
	unit := int64(1)
	if len(text) > 0 && text[0] == '#' {
		text, unit = text[1:], int64(o.Width)
	}
	n, ok := arg.ParseInt(text)
	if !ok || n < 0 || n > MaxBit/unit {
		w.Fail(errBitOffset)
	}
	o.Offset = n * unit
}

// describeFields tells COMMAND of what BITFIELD does.
func describeFields(w *arg.Walker) {
	w.Maybe(new(bool))
	w.Repeats(false)
	w.Begin("operation", "oneof")
	describeField(w, "GET", "encoding_offset", "")
	w.Begin("write", "block")
	w.Maybe(new(bool))
	w.Option("OVERFLOW", new(bool))
	w.Choice("wrap_sat_fail", new(uint8), "WRAP", "SAT", "FAIL")
	w.EndMaybe()
	w.Begin("write_operation", "oneof")
	describeField(w, "SET", "encoding_offset_value", "value")
	describeField(w, "INCRBY", "encoding_offset_increment", "increment")
	w.End()
	w.End()
	w.End()
}

func describeField(w *arg.Walker, token, name, value string) {
	w.Option(token, new(bool))
	w.Begin(name, "block")
	w.Bytes("encoding", new([]byte))
	w.Int("offset", new(int64))
	if value != "" {
		w.Int(value, new(int64))
	}
	w.End()
}
