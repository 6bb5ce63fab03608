package lua

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
)

func bitLibrary() library {
	fold := func(f func(a, b uint32) uint32) native {
		return func(in *Interp, args []value) []value {
			b := in.checkBits(args, 1)
			for i := 2; i <= len(args); i++ {
				b = f(b, in.checkBits(args, i))
			}
			return returnBits(args, b)
		}
	}
	shift := func(f func(b uint32, n int) uint32) native {
		return func(in *Interp, args []value) []value {
			return returnBits(args, f(in.checkBits(args, 1), int(in.checkBits(args, 2)&31)))
		}
	}
	return library{
		"tobit": func(in *Interp, args []value) []value { return returnBits(args, in.checkBits(args, 1)) },
		"band":  fold(func(a, b uint32) uint32 { return a & b }),
		"bor":   fold(func(a, b uint32) uint32 { return a | b }), "bxor": fold(func(a, b uint32) uint32 { return a ^ b }),
		"bnot": func(in *Interp, args []value) []value { return returnBits(args, ^in.checkBits(args, 1)) },
		"bswap": func(in *Interp, args []value) []value {
			return returnBits(args, bits.ReverseBytes32(in.checkBits(args, 1)))
		},
		"lshift":  shift(func(b uint32, n int) uint32 { return b << n }),
		"rshift":  shift(func(b uint32, n int) uint32 { return b >> n }),
		"arshift": shift(func(b uint32, n int) uint32 { return uint32(int32(b) >> n) }),
		"rol":     shift(bits.RotateLeft32),
		"ror":     shift(func(b uint32, n int) uint32 { return bits.RotateLeft32(b, -n) }),
		"tohex":   bitToHex,
	}
}

// checkBits returns the low 32 bits of argument n, after rounding it to the nearest integer (ties to even).
func (in *Interp) checkBits(args []value, n int) uint32 {
	f := in.checkNumber(args, n) + (1<<52 + 1<<51)
	return uint32(math.Float64bits(f))
}

func returnBits(args []value, b uint32) []value { return return1(args, number(float64(int32(b)))) }

func bitToHex(in *Interp, args []value) []value {
	b := in.checkBits(args, 1)
	n := 8
	if len(args) > 1 {
		n = int(int32(in.checkBits(args, 2)))
	}
	s := strconv.FormatUint(1<<32|uint64(b), 16)[1:]
	if n < 0 {
		n = -n
		s = strings.ToUpper(s)
	}
	return return1(args, in.copyText(s[8-min(uint(n), 8):]))
}
