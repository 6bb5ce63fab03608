package command

import (
	"crypto/subtle"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/ds/bitmap"
	"github.com/residedb/reside/internal/engine"
)

// Bitwise is an operator of BITOP.
type Bitwise uint8

// The operators of BITOP.
const (
	And Bitwise = iota + 1
	Or
	Xor
	Not
)

// BitOpArgs are the arguments of BITOP.
type BitOpArgs struct {
	Op   Bitwise
	Dst  engine.Key
	Keys []engine.Key // exactly one for Not
}

func (a *BitOpArgs) walk(w *arg.Walker) {
	w.Word("operation", (*uint8)(&a.Op), "AND", "OR", "XOR", "NOT")
	w.Key(&a.Dst, arg.OW|arg.Update)
	w.KeyList(&a.Keys, arg.RO|arg.Access, 0)
	if w.Decoding() && a.Op == Not && len(a.Keys) != 1 {
		w.Fail(arg.Errf("BITOP NOT must be called with a single source key."))
	}
}

// BitOp defines BITOP.
var BitOp = define(Info{Name: "bitop", Group: "bitmap", Since: "2.6.0", Flags: Write | Reads | DenyOOM,
	Summary: "Combines string values with a bitwise operator and stores the result."},
	(*BitOpArgs).walk, bitOp, &reply.Int)

// bitOp implements BITOP and returns the length of the result. An empty result deletes the destination.
func bitOp(tx *engine.Tx, a BitOpArgs) (int64, error) {
	values, longest := make([][]byte, len(a.Keys)), 0
	for i, k := range a.Keys {
		v, err := get(tx, KeyArgs{k})
		if err != nil {
			return 0, err
		}
		values[i], longest = v, max(longest, len(v))
	}
	if longest == 0 {
		_, err := tx.Delete(a.Dst)
		return 0, err
	}
	return int64(longest), tx.BuildString(a.Dst, longest, func(piece []byte, at int) {
		have := copy(piece, suffix(values[0], at))
		clear(piece[have:])
		if a.Op == Not {
			bitmap.Invert(piece)
		}
		for _, v := range values[1:] {
			a.Op.apply(piece, suffix(v, at))
		}
	})
}

// suffix returns b[at:], or an empty slice if at is past the end of b.
func suffix(b []byte, at int) []byte { return b[min(at, len(b)):] }

// apply sets dst to dst op src. src is truncated or zero-padded to the length of dst.
func (op Bitwise) apply(dst, src []byte) {
	n := min(len(dst), len(src))
	switch op {
	case And:
		bitmap.And(dst[:n], src[:n])
		clear(dst[n:])
	case Or:
		bitmap.Or(dst[:n], src[:n])
	case Xor:
		subtle.XORBytes(dst, dst[:n], src[:n])
	}
}
