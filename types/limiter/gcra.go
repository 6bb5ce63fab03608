package limiter

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"time"

	"github.com/residedb/reside/store"
)

// The state of a key is its debt, the time until its bucket is full. Taking n tokens adds n intervals to the debt, and
// is allowed if the debt does not then exceed Burst intervals.
//
// An interval is rarely a whole number of microseconds, so a debt has a whole part and a fraction. Go does all
// multiplication and division, in 128 bits. The scripts only add and compare integers below 2^53, which Lua's doubles
// hold exactly. Numbers are passed and stored as little-endian doubles, because Lua prints only 14 digits:
//
//	| magic, 2 bytes | time of the write, Unix µs | debt, whole µs | fraction and waiters, uint32 | interval, float32 |
//
// The interval lets a limiter convert a debt that was incurred under another rate. The lowest bit of the fraction's word
// is set if the debt exceeded the burst, which tells waiters from a burst that has been lowered since.
//
// A state without a limit has the fraction as a third double instead. Scripts may reply in that form, and earlier
// releases store it. Read as a double, the last two fields exceed every denominator, so they round the debt up.

// magic begins every state, so that an unrelated string is not overwritten. The scripts have it as a literal.
const magic = 0xB7C1

// These bounds keep the numbers in the scripts below 2^53.
const (
	maxRate = 1e12
	maxSpan = 50 * 365 * 24 * time.Hour // of a refill, and of a wait
)

// A span is a duration of micros + frac/interval.denom microseconds.
type span struct{ micros, frac int64 }

// exceeds reports whether a is longer than b.
func (a span) exceeds(b span) bool {
	return a.micros > b.micros || (a.micros == b.micros && a.frac > b.frac)
}

// minus returns a-b, rounded up to a microsecond. It returns 0 if that is negative.
func (a span) minus(b span) time.Duration {
	micros := a.micros - b.micros
	if a.frac > b.frac {
		micros++
	}
	return time.Duration(max(micros, 0)) * time.Microsecond
}

// An interval is the time in which one token is refilled: num/denom microseconds.
type interval struct{ num, denom uint64 }

// newInterval validates l, whose defaults have been applied, and returns its interval.
func newInterval(l Limit) (interval, error) {
	if l.Rate <= 0 || int64(l.Rate) > maxRate || l.Burst < 0 {
		return interval{}, fmt.Errorf("limiter: %w: Rate must be 1 to 10^12, and Burst must not be negative",
			store.ErrOptions)
	}
	if l.Per < time.Millisecond { // probably a number without a unit
		return interval{}, fmt.Errorf("limiter: %w: Per is %v, but must be at least 1ms", store.ErrOptions, l.Per)
	}
	if float64(l.Burst)*float64(l.Per)/float64(l.Rate) > float64(maxSpan) {
		return interval{}, fmt.Errorf("limiter: %w: refilling Burst tokens takes more than 50 years", store.ErrOptions)
	}
	return interval{uint64(l.Per), 1000 * uint64(l.Rate)}, nil
}

// times returns the duration of n intervals. n must not exceed the burst.
func (i interval) times(n int) span {
	hi, lo := bits.Mul64(uint64(n), i.num)
	micros, frac := bits.Div64(hi, lo, i.denom)
	return span{int64(micros), int64(frac)}
}

// count returns the number of intervals in s, rounded up. s must not exceed the duration of the burst.
func (i interval) count(s span) int {
	hi, lo := bits.Mul64(uint64(s.micros), i.denom)
	lo, carry := bits.Add64(lo, uint64(s.frac), 0)
	n, rest := bits.Div64(hi+carry, lo, i.num)
	return int(n + min(rest, 1))
}

// subtract returns a-b.
func (i interval) subtract(a, b span) span {
	if a.frac < b.frac {
		a = span{a.micros - 1, a.frac + int64(i.denom)}
	}
	return span{a.micros - b.micros, a.frac - b.frac}
}

// pack appends numbers to b in the format of the scripts.
func pack(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(n)))
	}
	return b
}

// A state is the debt of a key at a time in Unix microseconds.
type state struct {
	at   int64
	debt span
}

const stateSize = 2 + 3*8

// A layout holds the parts of a limit that are needed to encode and decode a state.
type layout struct {
	unit     int64   // a stored fraction counts these, so that it fits in 31 bits
	capacity int64   // the duration of the burst, in whole microseconds
	interval float32 // in microseconds, multiplied by intervalScale
}

// intervalScale makes every stored interval at least minInterval, which the same bytes of a state without a limit never
// reach. state.lua has that as a literal.
const (
	intervalScale = 1 << 40
	minInterval   = 512
)

func newLayout(i interval, burst int) layout {
	// Every fraction is a multiple of the greatest common divisor, so this unit loses nothing.
	unit, rest := i.denom, i.num
	for rest != 0 {
		unit, rest = rest, unit%rest
	}
	for (i.denom-1)/unit >= 1<<31 {
		unit *= 2
	}
	return layout{int64(unit), i.times(burst).micros, float32(float64(i.num) / float64(i.denom) * intervalScale)}
}

// appendTo appends f to the arguments of a script.
func (f layout) appendTo(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(pack(b, f.unit, f.capacity), math.Float64bits(float64(f.interval)))
}

// encode appends s to b as it is stored. Its fraction must be a multiple of f.unit.
func (f layout) encode(b []byte, s state) []byte {
	word := uint32(s.debt.frac/f.unit) << 1
	if s.debt.micros > f.capacity {
		word |= 1
	}
	b = pack(binary.LittleEndian.AppendUint16(b, magic), s.at, s.debt.micros)
	b = binary.LittleEndian.AppendUint32(b, word)
	return binary.LittleEndian.AppendUint32(b, math.Float32bits(f.interval))
}

// decode decodes a stored state. ok is false unless encode could have written it under the same limit, and its numbers
// are integers that the scripts hold exactly.
func (f layout) decode(b []byte) (s state, ok bool) {
	if len(b) != stateSize {
		return s, false
	}
	word, _ := lastFields(b)
	overflow, frac := bits.Mul64(uint64(word>>1), uint64(f.unit))
	s = state{number(b, 0), span{number(b, 1), int64(frac)}}
	if overflow != 0 || (s.at|s.debt.micros|s.debt.frac)>>53 != 0 {
		return s, false
	}
	return s, string(f.encode(make([]byte, 0, stateSize), s)) == string(b)
}

// lastFields returns the fraction's word and the interval of a state.
func lastFields(b []byte) (word uint32, interval float32) {
	return binary.LittleEndian.Uint32(b[stateSize-8:]), math.Float32frombits(binary.LittleEndian.Uint32(b[stateSize-4:]))
}

// number returns double i of a state or a reply.
func number(b []byte, i int) int64 {
	return int64(math.Float64frombits(binary.LittleEndian.Uint64(b[2+8*i:])))
}
