package arg

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"unsafe"

	"github.com/residedb/reside/internal/engine"
)

type mode uint8

const (
	decoding mode = iota
	encoding
	describing
)

// A Walker decodes, encodes or describes a command's arguments by way of the argument struct's walk method. Call
// Decode or Encode before each walk. A Walker can be reused without allocating.
type Walker struct {
	Keys      []engine.Key // the decoded keys, in argument order
	Prehashed Hashed       // optional precomputed hash, usually of the first key
	InScript  bool         // the commands are called by a Lua script

	mode  mode
	db    int32 // shares a word with mode, which keeps a client within its size class
	argv  [][]byte
	pos   int // index of the next argument
	round int // pos at the start of this iteration of Options; -1 before the first
	err   error
	late  error
	pairs []Pair // storage for KeyValues

	out  [][]byte // encoded arguments
	text []byte   // storage for the numbers in out

	search         *keySearch // nil unless in FindKeys
	*describeState            // nil unless describing or in Tokens, which keeps each client's Walker small
}

// Hashed is the precomputed key hash of the argument whose first byte is at address At.
type Hashed struct {
	At   *byte
	Hash uint64
}

// Decode prepares w to decode argv, the arguments after the command name, for a client that has selected database
// db.
func (w *Walker) Decode(argv [][]byte, db int) {
	w.mode = decoding
	w.argv = argv
	w.db = int32(db)
	w.pos = 0
	w.round = -1
	w.err = nil
	w.late = nil
	w.Keys = w.Keys[:0]
}

// Encode prepares w to encode arguments.
func (w *Walker) Encode() {
	w.mode = encoding
	w.round = -1
	w.err = nil
	w.late = nil
	w.out = w.out[:0]
	w.text = w.text[:0]
}

// Encoded returns the arguments written since Encode. They alias the memory of the walker and of the argument
// struct.
func (w *Walker) Encoded() [][]byte { return w.out }

// Err returns the error of the completed walk, or nil. Unconsumed arguments are a syntax error.
func (w *Walker) Err() error {
	if w.err == nil && w.mode == decoding && w.pos < len(w.argv) {
		w.err = ErrSyntax
	}
	if w.err == nil {
		w.err = w.late
	}
	return w.err
}

// Decoding reports whether w is in decode mode, rather than encoding or describing the arguments, and has had no
// error. A command's walk method runs in every mode, and validates its arguments only if Decoding is true.
func (w *Walker) Decoding() bool { return w.mode == decoding && w.err == nil }

// Describing reports whether w is collecting a description of the arguments for COMMAND, rather than decoding or
// encoding them.
func (w *Walker) Describing() bool { return w.mode == describing }

// Fail makes err the result of processing the arguments, unless an earlier error has occurred. The remaining
// arguments are not processed.
func (w *Walker) Fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Late records a low-priority decoding error, which Err returns only if no other error occurs. If Late is called
// several times, the first error wins.
func (w *Walker) Late(err error) {
	if w.late == nil {
		w.late = err
	}
}

// DB returns the database that was passed to Decode.
func (w *Walker) DB() int { return int(w.db) }

// Rest returns the number of arguments that remain to be decoded.
func (w *Walker) Rest() int { return len(w.argv) - w.pos }

// next consumes and returns one argument. The walk fails if the argument is missing or exceeds the maximum string
// length.
func (w *Walker) next() ([]byte, bool) { return w.take(engine.MaxString) }

// take consumes and returns one argument. Decoding fails if the argument is missing or longer than maxLen bytes.
func (w *Walker) take(maxLen int) ([]byte, bool) {
	switch {
	case w.err != nil:
		return nil, false
	case w.pos >= len(w.argv):
		w.err = ErrSyntax
		return nil, false
	}
	b := w.argv[w.pos]
	if len(b) > maxLen {
		w.err = engine.ErrTooLong
		return nil, false
	}
	w.pos++
	return b, true
}

func (w *Walker) put(b []byte) { w.out = append(w.out, b) }

func (w *Walker) putInt(n int64) {
	at := len(w.text)
	w.text = strconv.AppendInt(w.text, n, 10)
	w.put(w.text[at:len(w.text):len(w.text)])
}

// Key declares one key argument.
func (w *Walker) Key(k *engine.Key, f KeyFlags) {
	switch w.mode {
	case decoding:
		if b, ok := w.next(); ok {
			w.addKey(k, b, f)
		}
	case encoding:
		w.put(k.B)
	default:
		w.spec.keyRange(0, 1, f)
		w.add(Argument{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1})
	}
}

// KeyOption declares an option whose value is a key, and reports whether it is present. When encoding, set
// specifies whether to write the option. The command must have one other key, which comes first. If such options are
// repeated, the last one counts.
func (w *Walker) KeyOption(token string, k *engine.Key, f KeyFlags, set bool) bool {
	if w.mode == describing {
		w.spec.Keys = append(w.spec.Keys, KeySpec{Flags: f, Keyword: token, Begin: w.spec.nameLen + w.spec.min, Step: 1})
		w.add(Argument{Name: "key", Type: "key", Token: token, KeySpec: len(w.spec.Keys) - 1})
		return false
	}
	if !w.OptionN(token, 1, &set) {
		return false
	}
	w.KeepKeys(1)
	w.Key(k, f)
	return true
}

// addKey stores the key named b, the argument just consumed, in *k and appends it to w.Keys. It assigns both field by
// field, because copying a Key right after its fields were written stalls the processor.
func (w *Walker) addKey(k *engine.Key, b []byte, f KeyFlags) {
	if s := w.search; s != nil {
		s.uses = append(s.uses, KeyUse{s.nameLen + w.pos - 1, f})
	}
	hash := w.Prehashed.Hash
	if w.Prehashed.At != unsafe.SliceData(b) || len(b) == 0 {
		hash = engine.HashOf(b)
	}
	k.B = b
	k.Hash = hash
	k.DB = w.DB()
	w.Keys = append(w.Keys, engine.Key{})
	last := &w.Keys[len(w.Keys)-1]
	last.B = b
	last.Hash = hash
	last.DB = w.DB()
}

// Keys2 declares two keys that COMMAND describes as one range, as in LCS.
func (w *Walker) Keys2(a, b *engine.Key, f KeyFlags) {
	if w.mode == describing {
		w.spec.keyRange(1, 1, f)
		w.add(Argument{Name: "key1", Type: "key", KeySpec: len(w.spec.Keys) - 1})
		w.add(Argument{Name: "key2", Type: "key", KeySpec: len(w.spec.Keys) - 1})
		return
	}
	w.Key(a, f)
	w.Key(b, f)
}

// KeyList declares one or more keys. The keys take up all remaining arguments except the last few, whose number is
// given by trailing.
func (w *Walker) KeyList(keys *[]engine.Key, f KeyFlags, trailing int) {
	switch w.mode {
	case decoding:
		*keys = w.takeKeys(w.Rest()-trailing, f)
	case encoding:
		for i := range *keys {
			w.put((*keys)[i].B)
		}
	default:
		w.spec.keyRange(-1-trailing, 1, f)
		w.spec.Variadic = true
		w.add(Argument{Name: "key", Type: "key", KeySpec: len(w.spec.Keys) - 1, Multiple: true})
	}
}

// takeKeys decodes n keys and returns them as a subslice of w.Keys.
func (w *Walker) takeKeys(n int, f KeyFlags) []engine.Key {
	at := len(w.Keys)
	w.Keys = slices.Grow(w.Keys, max(min(n, w.Rest()), 0))
	for range n {
		if b, ok := w.next(); ok {
			w.addKey(new(engine.Key), b, f)
		}
	}
	return w.Keys[at:len(w.Keys):len(w.Keys)]
}

// A Pair is a key and a value.
type Pair = engine.Pair

// KeyValues declares the remaining arguments as key-value pairs, as in MSET. A key without a value is an arity
// error for the named command.
func (w *Walker) KeyValues(name string, pairs *[]Pair, f KeyFlags) {
	switch w.mode {
	case decoding:
		if w.Rest()%2 != 0 {
			w.Fail(ErrArity(name))
			return
		}
		*pairs = w.takePairs(w.Rest()/2, f)
	case encoding:
		w.putPairs(*pairs)
	default:
		w.spec.keyRange(-1, 2, f)
		w.describePairs()
	}
}

// UnknownKeys declares, for COMMAND, that the command uses keys that cannot be derived from its arguments, as in
// SORT BY.
func (w *Walker) UnknownKeys(f KeyFlags) {
	if w.mode == describing {
		w.spec.Keys = append(w.spec.Keys, KeySpec{Flags: f, Unknown: true})
	}
}

// Bytes declares one string argument. The decoded value aliases the input.
func (w *Walker) Bytes(name string, b *[]byte) {
	switch w.mode {
	case decoding:
		if v, ok := w.next(); ok {
			*b = v
		}
	case encoding:
		w.put(*b)
	default:
		w.add(Argument{Name: name, Type: "string"})
	}
}

// Payload declares one string argument that, unlike with Bytes, may exceed the maximum string length. It is for
// data that is not stored verbatim.
func (w *Walker) Payload(name string, b *[]byte) {
	if w.mode != decoding {
		w.Bytes(name, b)
		return
	}
	if v, ok := w.take(math.MaxInt); ok {
		*b = v
	}
}

// List declares all remaining arguments, of which there must be at least one. The decoded list aliases the input.
func (w *Walker) List(name string, list *[][]byte) {
	switch w.mode {
	case decoding:
		if w.Rest() == 0 {
			w.Fail(ErrSyntax)
		}
		for at := w.pos; at < len(w.argv) && w.err == nil; at++ {
			if len(w.argv[at]) > engine.MaxString {
				w.err = engine.ErrTooLong
			}
		}
		if w.err == nil {
			*list = w.argv[w.pos:len(w.argv):len(w.argv)]
			w.pos = len(w.argv)
		}
	case encoding:
		w.out = append(w.out, *list...)
	default:
		w.add(Argument{Name: name, Type: "string", Multiple: true})
		w.spec.Variadic = true
	}
}

// AnyList declares all remaining arguments. Unlike List, it allows there to be none.
func (w *Walker) AnyList(name string, list *[][]byte) {
	switch {
	case w.mode == describing:
		w.add(Argument{Name: name, Type: "string", Optional: true, Multiple: true})
		w.spec.Variadic = true
	case w.mode == encoding || w.Rest() > 0:
		w.List(name, list)
	}
}

// Tuples declares the remaining arguments as one or more groups of len(names) arguments, such as field-value pairs.
// *list holds the groups flattened. It fails with errUneven if there is no group or the last one is incomplete.
func (w *Walker) Tuples(names []string, list *[][]byte, errUneven error) {
	switch w.mode {
	case decoding:
		// A single group is the common case, and needs no division.
		if n := w.Rest(); n != len(names) && (n == 0 || n%len(names) != 0) {
			w.Fail(errUneven)
			return
		}
		w.List("", list)
	case encoding:
		w.List("", list)
	default:
		group := Argument{Name: "data", Type: "block", Multiple: true}
		for i, n := range names {
			one := Argument{Name: n, Type: "string"}
			if i == 0 {
				one = w.spec.annotate(one)
			}
			group.Arguments = append(group.Arguments, one)
		}
		w.add(group)
		w.spec.min += len(names) - 1
		w.spec.Variadic = true
	}
}

// Int declares an integer argument.
func (w *Walker) Int(name string, n *int64) { w.IntOr(name, n, ErrNotInt) }

// IntOr declares an integer argument. Decoding fails with the error bad if the argument is not an integer.
func (w *Walker) IntOr(name string, n *int64, bad error) {
	switch w.mode {
	case decoding:
		if b, ok := w.next(); ok {
			v, ok := ParseInt(b)
			if !ok {
				w.Fail(bad)
				return
			}
			*n = v
		}
	case encoding:
		w.putInt(*n)
	default:
		w.add(Argument{Name: name, Type: "integer"})
	}
}

// Int32 declares an integer argument. Decoding fails with notInt if the argument is not an integer, and with tooBig
// if it does not fit in 32 bits.
func (w *Walker) Int32(name string, n *int64, notInt, tooBig error) {
	w.IntOr(name, n, notInt)
	if w.Decoding() && *n != int64(int32(*n)) {
		w.Fail(tooBig)
	}
}

// LateInt declares an integer argument. A parse error is reported only if all other arguments are valid.
func (w *Walker) LateInt(name string, n *int64) { w.LateIntOr(name, n, ErrNotInt) }

// LateIntOr declares an integer argument. If it is not an integer, decoding fails with the error bad, but only if
// all other arguments are valid.
func (w *Walker) LateIntOr(name string, n *int64, bad error) {
	if w.mode != decoding {
		w.Int(name, n)
		return
	}
	if b, ok := w.next(); ok {
		v, ok := ParseInt(b)
		if !ok {
			w.Late(bad)
		}
		*n = v
	}
}

// Ints declares all remaining arguments as integers. It fails with the error bad if one is not an integer.
func (w *Walker) Ints(name string, list *[]int64, bad error) {
	switch w.mode {
	case decoding:
		*list = (*list)[:0]
		for w.err == nil && w.Rest() > 0 {
			var n int64
			w.IntOr(name, &n, bad)
			*list = append(*list, n)
		}
	case encoding:
		for _, n := range *list {
			w.putInt(n)
		}
	default:
		w.add(Argument{Name: name, Type: "integer", Multiple: true})
		w.spec.Variadic = true
	}
}

// Float declares a floating-point argument.
func (w *Walker) Float(name string, f *float64) { w.FloatOr(name, f, ErrNotFloat) }

// FloatOr declares a floating-point argument. Decoding fails with the error bad if the argument is not a number.
func (w *Walker) FloatOr(name string, f *float64, bad error) {
	switch w.mode {
	case decoding:
		if b, ok := w.next(); ok {
			v, ok := ParseFloat(b)
			if !ok {
				w.Fail(bad)
				return
			}
			*f = v
		}
	case encoding:
		at := len(w.text)
		w.text = strconv.AppendFloat(w.text, *f, 'g', 17, 64)
		w.put(w.text[at:len(w.text):len(w.text)])
	default:
		w.add(Argument{Name: name, Type: "double"})
	}
}

// FloatRange declares a floating-point argument whose range the caller checks. A number that overflows float64 is
// decoded as an infinity. Decoding fails with the error bad if the argument is not a number.
func (w *Walker) FloatRange(name string, f *float64, bad error) {
	if w.mode != decoding {
		w.FloatOr(name, f, bad)
		return
	}
	if b, ok := w.next(); ok {
		v, ok := ParseFloat(b)
		if !ok {
			var err error
			if v, err = strconv.ParseFloat(string(b), 64); !errors.Is(err, strconv.ErrRange) {
				w.Fail(bad)
			}
		}
		*f = v
	}
}

// LazyInt declares an integer argument. A parse error is stored in *bad instead of failing the command immediately,
// so that the op can report errors about its key first.
func (w *Walker) LazyInt(name string, n *int64, bad *error) {
	if w.mode != decoding {
		w.Int(name, n)
		return
	}
	if b, ok := w.next(); ok {
		if *n, ok = ParseInt(b); !ok {
			*bad = ErrNotInt
		}
	}
}

// KeyUnlisted declares a key argument whose position COMMAND cannot report, such as the destination of SORT STORE.
// The command must call UnknownKeys just before: COMMAND DOCS reports the key spec from that call as the one that
// covers this argument. It is otherwise like the value of a KeyOption.
func (w *Walker) KeyUnlisted(k *engine.Key, f KeyFlags) {
	if w.mode == describing {
		w.add(Argument{Name: "destination", Type: "key", KeySpec: len(w.spec.Keys) - 1})
		return
	}
	w.KeepKeys(1)
	w.Key(k, f)
}
