package lua

import (
	"math"
	"sync/atomic"
)

// Random is the generator behind math.random. It uses the drand48 algorithm, as Redis does. The zero value yields
// the same numbers as a freshly started Redis. It is safe for concurrent use.
type Random struct {
	state atomic.Uint64 // xor randomStart
}

const (
	randomMax   = 1<<31 - 1
	randomStart = 0x1234ABCD330E
)

// Seed restarts the sequence of random numbers as math.randomseed does.
func (r *Random) Seed(seed int32) { r.state.Store((uint64(uint32(seed))<<16 | 0x330E) ^ randomStart) }

func (r *Random) next() int32 {
	for {
		old := r.state.Load()
		x := ((old^randomStart)*0x5DEECE66D + 0xB) & (1<<48 - 1)
		if r.state.CompareAndSwap(old, x^randomStart) {
			return int32(x >> 17)
		}
	}
}

// ShareRandom makes math.random draw from r. Redis has one sequence for all scripts and functions,
// which FUNCTION LOAD does not restart, so the interpreters of a server should share one Random.
// By default each Interp has its own.
func (in *Interp) ShareRandom(r *Random) { in.random = r }

// Seed seeds the generator behind math.random. Without a call of Seed, the sequence continues from one script run
// to the next.
func (in *Interp) Seed(seed int32) { in.random.Seed(seed) }

func mathRandom(in *Interp, args []value) []value {
	source := in.random
	if in.seeded {
		source = &in.seededRandom
	}
	r := float64(source.next()%randomMax) / randomMax
	low, high := 1, 0
	switch len(args) {
	case 0:
		return return1(args, number(r))
	case 1:
		high = in.checkInt(args, 1)
	case 2:
		low = in.checkInt(args, 1)
		high = in.checkInt(args, 2)
	default:
		in.fail("wrong number of arguments")
	}
	if low > high {
		in.argError(len(args), "interval is empty")
	}
	return return1(args, number(math.Floor(r*float64(int32(high-low+1)))+float64(low)))
}

func mathRandomSeed(in *Interp, args []value) []value {
	in.seededRandom.Seed(int32(in.checkInt(args, 1)))
	in.seeded = true
	return nil
}
