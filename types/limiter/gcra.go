package limiter

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"time"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
)

// The state of a key is its debt, the time until its bucket is full. Taking n tokens adds n intervals to the debt, and
// is allowed if the debt does not then exceed Burst intervals.
//
// An interval is rarely a whole number of microseconds, so a debt has a whole part and a fraction. Go does all
// multiplication and division, in 128 bits. The scripts only add and compare integers below 2^53, which Lua's doubles
// hold exactly. Numbers are passed and stored as little-endian doubles, because Lua prints only 14 digits:
//
//	| time of the write, Unix µs | debt, whole µs | debt, fraction |

// takeScript adds a cost to the debt of KEYS[1], unless the debt exceeds a maximum. ARGV[1] holds the cost, the maximum
// and the denominator of fractions. The script returns the time and the previous debt.
var takeScript = script.New[string](`
local cost, costFrac, max, maxFrac, denom = struct.unpack('<ddddd', ARGV[1])
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local debt, frac, write = 0, 0, false
local state = redis.call('GET', KEYS[1])
if state then
	local at, d, f
	if #state == 24 then
		at, d, f = struct.unpack('<ddd', state)
	end
	if not (at and d >= 0 and d < 2^53 and f >= 0 and at % 1 == 0 and d % 1 == 0 and f % 1 == 0) then
		return redis.error_reply('ERR the key holds a string that is not the state of a limiter')
	end
	if now < at then
		write = true -- the clock went back, so the debt decreases from now on
	else
		d = d - (now - at)
	end
	if d >= 0 then
		debt, frac = d, f < denom and f or denom - 1 -- the limit may have had another denominator
	end
end
local before = struct.pack('<ddd', now, debt, frac)
if cost + costFrac > 0 and (debt < max or debt == max and frac <= maxFrac) then
	debt, frac, write = debt + cost, frac + costFrac, true
	if frac >= denom then
		debt, frac = debt + 1, frac - denom
	end
end
if write then
	redis.call('SET', KEYS[1], struct.pack('<ddd', now, debt, frac), 'PX', string.format('%d', debt / 1000 + 2))
end
return before`)

// refundScript restores the state ARGV[2] of KEYS[1] if the bucket is full at the same time as in the state ARGV[1],
// which means that no later call has taken tokens.
var refundScript = script.New[int64](`
local state = redis.call('GET', KEYS[1])
if state and #state == 24 then
	local at, debt, frac = struct.unpack('<ddd', state)
	local myAt, myDebt, myFrac = struct.unpack('<ddd', ARGV[1])
	if at + debt == myAt + myDebt and frac == myFrac then
		redis.call('SET', KEYS[1], ARGV[2], 'KEEPTTL')
	end
end
return 0`)

// These bounds keep the numbers in the scripts below 2^53.
const (
	maxRate = 1e12
	maxSpan = 50 * 365 * 24 * time.Hour // of a refill, and of a wait
)

// A span is a duration of micros + frac/interval.denom microseconds.
type span struct{ micros, frac int64 }

func (a span) exceeds(b span) bool {
	return a.micros > b.micros || a.micros == b.micros && a.frac > b.frac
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
	if l.Rate <= 0 || int64(l.Rate) > maxRate || l.Per < 0 || l.Burst < 0 {
		return interval{}, fmt.Errorf("limiter: %w: Rate must be 1 to 10^12, and Per and Burst must not be negative",
			store.ErrOptions)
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

// add returns a+b.
func (i interval) add(a, b span) span {
	sum := span{a.micros + b.micros, a.frac + b.frac}
	if sum.frac >= int64(i.denom) {
		return span{sum.micros + 1, sum.frac - int64(i.denom)}
	}
	return sum
}

// pack appends numbers to b in the format of the scripts.
func pack(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(n)))
	}
	return b
}

// unpack decodes the state of a key. It returns false if state has the wrong length.
func unpack(state string) (at int64, debt span, ok bool) {
	var n [3]int64
	if len(state) != 8*len(n) {
		return 0, span{}, false
	}
	for i := range n {
		n[i] = int64(math.Float64frombits(binary.LittleEndian.Uint64([]byte(state[8*i:][:8]))))
	}
	return n[0], span{n[1], n[2]}, true
}
