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
//	| magic, 2 bytes | time of the write, Unix µs | debt, whole µs | debt, fraction |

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

func (s state) encode() []byte { return s.appendTo(nil) }

func (s state) appendTo(b []byte) []byte {
	return pack(binary.LittleEndian.AppendUint16(b, magic), s.at, s.debt.micros, s.debt.frac)
}

// decode decodes a state or the reply of takeScript, which must have stateSize bytes.
func decode(b []byte) (s state, hasMagic bool) {
	number := func(i int) int64 { return int64(math.Float64frombits(binary.LittleEndian.Uint64(b[2+8*i:]))) }
	return state{number(0), span{number(1), number(2)}}, binary.LittleEndian.Uint16(b) == magic
}

// decodeValid decodes a stored state. ok is false unless its numbers are integers that the scripts hold exactly.
func decodeValid(b []byte) (s state, ok bool) {
	if len(b) != stateSize {
		return s, false
	}
	s, _ = decode(b)
	return s, (s.at|s.debt.micros|s.debt.frac)>>53 == 0 && string(s.appendTo(make([]byte, 0, stateSize))) == string(b)
}
