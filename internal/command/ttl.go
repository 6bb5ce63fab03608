package command

import (
	"math"
	"time"

	"github.com/residedb/reside/internal/base/errs"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// Unit specifies how a TTL or expiration time is expressed.
type Unit uint8

// The units, in the order of ttlTokens.
const (
	NoTTL   Unit = iota
	Seconds      // EX
	Millis       // PX
	AtSec        // EXAT
	AtMilli      // PXAT
	Keep         // KEEPTTL or PERSIST, depending on the command
)

var ttlTokens = [...]string{"EX", "PX", "EXAT", "PXAT"}

// A TTL is the expiration option of a command: a relative or absolute time, Keep, or nothing.
type TTL struct {
	Unit  Unit
	Value int64
}

// walk decodes or encodes the expiration options EX, PX, EXAT and PXAT. keepToken is one more option that the
// command accepts: "KEEPTTL", "PERSIST", or "" for none. Two different options are a syntax error.
func (t *TTL) walk(w *arg.Walker, keepToken string) {
	w.Begin("expiration", "oneof")
	defer w.End()
	for i, word := range ttlTokens {
		unit := Unit(i + 1)
		set := t.Unit == unit
		before := t.Unit
		if w.Option(word, &set) {
			t.setUnit(w, before, unit)
			w.DropLate() // if the option is repeated, only the last value is checked
			if unit >= AtSec {
				w.As("unix-time")
			}
			w.LateInt(ttlNames[i], &t.Value)
		}
	}
	if keepToken == "" {
		return
	}
	set := t.Unit == Keep
	before := t.Unit
	w.Flag(keepToken, &set)
	if set && w.Decoding() && before != Keep {
		t.setUnit(w, before, Keep)
	}
}

var ttlNames = [...]string{"seconds", "milliseconds", "unix-time-seconds", "unix-time-milliseconds"}

func (t *TTL) setUnit(w *arg.Walker, before, unit Unit) {
	if !w.Decoding() {
		return
	}
	if before != NoTTL && before != unit {
		w.Fail(arg.ErrSyntax)
	}
	t.Unit = unit
}

// decodeOnce decodes the next argument of a hash command if it is an expiration option, such as EX, or equals
// keepToken (KEEPTTL or PERSIST). It reports whether it did. A second such option is an error.
func (t *TTL) decodeOnce(w *arg.Walker, keepToken string) bool {
	switch timed := w.At(ttlTokens[:]...); {
	case t.Unit != NoTTL && (timed || w.At(keepToken)):
		w.Fail(arg.Errf("Only one of EX, PX, EXAT, PXAT or %s arguments can be specified", keepToken))
	case timed && w.Rest() == 1:
		w.Fail(arg.Errf("missing expire time"))
	}
	for i, word := range ttlTokens {
		if w.Skip(word) {
			w.Int(ttlNames[i], &t.Value)
			if w.Decoding() {
				t.Unit = Unit(i + 1)
			}
			return true
		}
	}
	if !w.Skip(keepToken) {
		return false
	}
	t.Unit = Keep
	return true
}

// isTime reports whether t holds a time, as opposed to Keep or NoTTL.
func (t TTL) isTime() bool { return t.Unit != NoTTL && t.Unit != Keep }

// deadline converts t to an expiration time in Unix milliseconds on the engine's clock. name is the command name
// for errors. It accepts zero and negative values; keyDeadline and fieldDeadline are stricter.
func (t TTL) deadline(tx *engine.Tx, name string) (int64, error) {
	ms := t.Value
	if t.Unit == Seconds || t.Unit == AtSec {
		if ms > math.MaxInt64/1000 || ms < math.MinInt64/1000 {
			return 0, badExpiry(name)
		}
		ms *= 1000
	}
	if t.Unit == Seconds || t.Unit == Millis {
		if ms > math.MaxInt64-tx.Now() {
			return 0, badExpiry(name)
		}
		return ms + tx.Now(), nil
	}
	return shiftTime(ms, -tx.Skew()), nil
}

// Relative returns the TTL in milliseconds, or 0 if there is none. ok is false if t is Keep, an absolute time, or
// invalid for SET.
func (t TTL) Relative() (ms int64, ok bool) {
	if t.Unit == Seconds {
		return t.Value * 1000, 0 < t.Value && t.Value <= math.MaxInt64/1000
	}
	if t.Unit == Millis {
		return t.Value, t.Value > 0
	}
	return t.Value, t == TTL{}
}

// shiftTime returns the timestamp at plus delta, clamped to [1, math.MaxInt64]. A timestamp that is not positive is
// returned unchanged.
func shiftTime(at, delta int64) int64 {
	if at <= 0 {
		return at
	}
	return max(at+min(delta, math.MaxInt64-at), 1)
}

// formatDeadline converts an expiration time to the number that a command such as TTL or EXPIRETIME replies with.
// It returns the result of calling convert with the expiration time and the current time. Both are first translated
// from the engine's TTL clock to wall-clock Unix milliseconds; see Tx.Skew.
func formatDeadline(tx *engine.Tx, at int64, convert func(at, now int64) int64) int64 {
	skew := tx.Skew()
	return convert(at+min(skew, math.MaxInt64-at), tx.Now()+skew)
}

// These functions are the conversions for formatDeadline. Redis rounds the times of a key to the nearest second, and
// those of a hash field up.

func ttlMillis(at, now int64) int64    { return max(at-now, 0) }
func ttlSeconds(at, now int64) int64   { return (ttlMillis(at, now) + 500) / 1000 }
func ttlSecondsUp(at, now int64) int64 { return (ttlMillis(at, now) + 999) / 1000 }
func unixMillis(at, _ int64) int64     { return at }
func unixSeconds(at, _ int64) int64    { return at/1000 + (at%1000+500)/1000 }
func unixSecondsUp(at, _ int64) int64  { return (at + 999) / 1000 }

// keyDeadline returns the expiration time for a key that is being written, or 0 if t holds no time. t.Value must be
// positive.
func (t TTL) keyDeadline(tx *engine.Tx, name string) (int64, error) {
	switch {
	case !t.isTime():
		return 0, nil
	case t.Value <= 0:
		return 0, badExpiry(name)
	}
	return t.deadline(tx, name)
}

// MaxFieldDeadline is the latest expiration time of a hash field, in Unix milliseconds.
const MaxFieldDeadline = 1<<46 - 1

// fieldDeadline returns the expiration time for hash fields, or 0 if t holds no time. It rejects negative values
// and times after MaxFieldDeadline.
func (t TTL) fieldDeadline(tx *engine.Tx, name string) (int64, error) {
	switch {
	case !t.isTime():
		return 0, nil
	case t.Value < 0:
		return 0, errExpiryNegative
	}
	at, err := t.deadline(tx, name)
	if err == nil && at > MaxFieldDeadline {
		err = badExpiry(name)
	}
	return max(at, 1), err
}

// invalidExpiry begins the reply to an invalid TTL or expiration time.
const invalidExpiry = "invalid expire time"

func badExpiry(name string) error {
	return arg.Error{
		Code:    "ERR",
		Text:    "invalid expire time in '" + name + "' command",
		Kind:    errs.ErrExpiry,
		Message: errs.InvalidTTL,
	}
}

var errExpiryNegative = arg.Error{Code: "ERR", Text: "invalid expire time, must be >= 0", Kind: errs.ErrExpiry, Message: errs.InvalidTTL}

// MillisOf returns d in milliseconds, rounded up so that a TTL is never shorter than requested.
func MillisOf(d time.Duration) int64 {
	ms := d.Milliseconds()
	if d > 0 && d%time.Millisecond != 0 {
		ms++
	}
	return ms
}

// MillisAt returns t in Unix milliseconds, rounded up.
func MillisAt(t time.Time) int64 {
	ms := t.UnixMilli()
	if t.Nanosecond()%int(time.Millisecond) != 0 {
		ms++
	}
	return ms
}

// DurationOf converts milliseconds to a Duration. It returns the maximum Duration on overflow.
func DurationOf(ms int64) time.Duration {
	if ms > int64(math.MaxInt64/time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}

// RemainingTTL converts the milliseconds that a live key, field or record has left to the TTL that Go calls report.
// That is at least one millisecond, because callers pass a TTL on to parameters where 0 means none, or the default. ms
// is not positive in a key's last millisecond on Redis, and while a transaction keeps a key beyond its expiration time.
func RemainingTTL(ms int64) time.Duration { return DurationOf(max(ms, 1)) }
