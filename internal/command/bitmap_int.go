package command

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// IntOpKind is the kind of a BITFIELD operation.
type IntOpKind uint8

// The BITFIELD operations GET, SET and INCRBY.
const (
	GetInt IntOpKind = iota + 1
	SetInt
	AddInt
)

// Overflow is the behavior of BITFIELD when a result does not fit in its field.
type Overflow uint8

// The overflow behaviors. The zero value acts like Wrap.
const (
	Wrap     Overflow = iota + 1 // discard the high bits
	Saturate                     // clamp to the minimum or maximum
	Fail                         // skip the write
)

// An IntOp is a BITFIELD operation on a big-endian integer field in a string.
type IntOp struct {
	Kind     IntOpKind
	Signed   bool
	Overflow Overflow
	Width    uint8 // in bits: at most 64, or 63 if unsigned
	Offset   int64 // in bits, from the most significant bit of the first byte
	Value    int64 // the new value or the increment
}

// MaxWidth returns the maximum width of a BITFIELD integer in bits.
func MaxWidth(signed bool) int64 {
	if signed {
		return 64
	}
	return 63
}

// read returns the integer stored in the bit field of b that o addresses. Bits past the end of b are zero.
func (o *IntOp) read(b []byte) int64 {
	if o.Offset >= int64(len(b))*8 {
		return 0
	}
	var near [9]byte
	copy(near[:], b[o.Offset/8:])
	shift := o.Offset % 8
	return o.truncate(int64((binary.BigEndian.Uint64(near[:])<<shift | uint64(near[8])>>(8-shift)) >> (64 - o.Width)))
}

// truncate returns the low o.Width bits of n, sign-extended if the field is signed.
func (o *IntOp) truncate(n int64) int64 {
	rest := 64 - o.Width
	if o.Signed {
		return n << rest >> rest
	}
	return int64(uint64(n) << rest >> rest)
}

// patch returns the bytes of b that contain o's bit field, with the field set to n. It builds them in scratch and
// does not modify b.
func (o *IntOp) patch(b []byte, n int64, scratch *[9]byte) []byte {
	at := int(o.Offset / 8)
	shift := o.Offset % 8
	size := (int(shift) + int(o.Width) + 7) / 8
	copy(scratch[:size], b[at:])
	mask := ^uint64(0) << (64 - o.Width)
	value := uint64(n) << (64 - o.Width)
	high := binary.BigEndian.Uint64(scratch[:])
	binary.BigEndian.PutUint64(scratch[:], high&^(mask>>shift)|value>>shift)
	scratch[8] = scratch[8]&^byte(mask<<(8-shift)) | byte(value<<(8-shift))
	return scratch[:size]
}

// result returns the field's value after applying the operation to old. ok is false if it overflows under OVERFLOW
// FAIL.
func (o *IntOp) result(old int64) (n int64, ok bool) {
	from := old
	by := o.Value
	if o.Kind == SetInt {
		from = o.Value
		by = 0
	}
	lo, hi := int64(0), int64(uint64(1)<<o.Width-1)
	if o.Signed {
		lo = int64(^uint64(0) << (o.Width - 1))
		hi = int64(uint64(1)<<(o.Width-1) - 1)
	}
	sum := from + by
	wrappedUp := by > 0 && sum < from
	wrappedDown := by < 0 && sum > from
	exceedsMax := by >= 0 && sum > hi
	exceedsInt64 := !o.Signed && from < 0
	above := wrappedUp || exceedsMax || exceedsInt64
	below := !above && (wrappedDown || sum < lo)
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

	opsBuf [4]IntOp // inline storage for Ops
}

func (a *BitFieldArgs) rw(w *arg.Walker) {
	w.Key(&a.Key, arg.RW|arg.Access|arg.Update|arg.VariableFlags)
	if w.Describing() {
		describeFields(w)
		return
	}
	a.fields(w)
	if w.FindingKeys() {
		w.ResolveFlags(a.keyFlags(w.Err()))
	}
}

// keyFlags returns the flags of BITFIELD's key after a walk with the result err. As in Redis, a call with a syntax
// error counts as a write.
func (a *BitFieldArgs) keyFlags(err error) arg.KeyFlags {
	if err == arg.ErrSyntax || slices.ContainsFunc(a.Ops, func(o IntOp) bool { return o.Kind != GetInt }) {
		return arg.RW | arg.Access | arg.Update
	}
	return arg.RO | arg.Access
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
	rule := Wrap
	ruled := false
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

// encode encodes the BITFIELD operation o. *rule is the OVERFLOW mode in effect so far. If o is a write that needs
// a different mode, encode first writes an OVERFLOW option and updates *rule.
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

// encoding decodes or encodes the field's type, such as u8 or i16.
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
		validPrefix := o.Signed || text[0] == 'u'
		if n, ok := arg.ParseInt(text[1:]); ok && validPrefix && 0 < n && n <= MaxWidth(o.Signed) {
			o.Width = uint8(n)
			return
		}
	}
	w.Fail(errFieldType)
}

// offset decodes or encodes the field's offset, which is in bits or, with a "#" prefix, in multiples of the field's
// width.
func (o *IntOp) offset(w *arg.Walker) {
	if !w.Decoding() {
		w.Int("offset", &o.Offset)
		return
	}
	var text []byte
	w.Bytes("offset", &text)
	unit := int64(1)
	if len(text) > 0 && text[0] == '#' {
		text = text[1:]
		unit = int64(o.Width)
	}
	n, ok := arg.ParseInt(text)
	if !ok || n < 0 || n > MaxBit/unit {
		w.Fail(errBitOffset)
	}
	o.Offset = n * unit
}

// describeFields describes the operations of BITFIELD for COMMAND DOCS.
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
