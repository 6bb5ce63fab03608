package command

import (
	"math"
	"time"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine"
)

// Unit is how a time to live is given.
type Unit uint8

// The units, in the order of their words.
const (
	NoTTL   Unit = iota
	Seconds      // EX
	Millis       // PX
	AtSec        // EXAT
	AtMilli      // PXAT
	Keep         // KEEPTTL or PERSIST: what it means is the command's
)

var ttlTokens = [...]string{"EX", "PX", "EXAT", "PXAT"}

// TTL is a time to live as commands take it.
type TTL struct {
	Unit  Unit
	Value int64
}

// walk reads EX, PX, EXAT, PXAT and the word for Keep (KEEPTTL, PERSIST; "" for
// none). Two of them are a syntax error.
func (t *TTL) walk(w *arg.Walker, keep string) {
	w.Begin("expiration", "oneof")
	defer w.End()
	for i, word := range ttlTokens {
		unit := Unit(i + 1)
		set := t.Unit == unit
		before := t.Unit
		if w.Option(word, &set) {
			t.setUnit(w, before, unit)
			w.DropLate() // of the same word before: the last one counts
			if unit >= AtSec {
				w.As("unix-time")
			}
			w.LateInt(ttlNames[i], &t.Value)
		}
	}
	if keep == "" {
		return
	}
	set, before := t.Unit == Keep, t.Unit
	if w.Flag(keep, &set); set && w.Decoding() && before != Keep {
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

// decodeOne decodes at most one of the words, where it stands, and its time. It reports
// whether there was one.
func (t *TTL) decodeOne(w *arg.Walker, keep string) bool {
	for i, word := range ttlTokens {
		if w.Skip(word) {
			w.Int(ttlNames[i], &t.Value)
			if w.Decoding() {
				t.Unit = Unit(i + 1)
			}
			return true
		}
	}
	if !w.Skip(keep) {
		return false
	}
	t.Unit = Keep
	return true
}

// isTime reports whether there is a time, and not only a word or nothing.
func (t TTL) isTime() bool { return t.Unit != NoTTL && t.Unit != Keep }

// deadline is the unix millisecond that the time means, for the command of the given name.
// It may have passed, if that command takes any number: others ask keyDeadline or fieldDeadline.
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

// shiftTime is a positive time on a clock that is some milliseconds ahead. It stays positive.
func shiftTime(at, by int64) int64 {
	if at <= 0 {
		return at
	}
	return max(at+min(by, math.MaxInt64-at), 1)
}

// formatDeadline is what show makes of a deadline and of now, both as times of day.
func formatDeadline(tx *engine.Tx, at int64, show func(at, now int64) int64) int64 {
	skew := tx.Skew()
	return show(at+min(skew, math.MaxInt64-at), tx.Now()+skew)
}

// keyDeadline is the deadline of a key that is written, 0 for none. The time has to be positive.
func (t TTL) keyDeadline(tx *engine.Tx, name string) (int64, error) {
	switch {
	case !t.isTime():
		return 0, nil
	case t.Value <= 0:
		return 0, badExpiry(name)
	}
	return t.deadline(tx, name)
}

// MaxFieldDeadline is the latest time at which a field can expire, in unix ms.
const MaxFieldDeadline = 1<<46 - 1

// fieldDeadline is the deadline of fields of a hash, 0 for none.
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

// ErrExpiry is the general error of times to live that cannot be.
var ErrExpiry = arg.Error{Code: "ERR", Text: "invalid expire time",
	Message: "invalid TTL: it must be positive, and the expiration time must fit in int64 milliseconds"}

func badExpiry(name string) error {
	return arg.Error{Code: "ERR", Text: "invalid expire time in '" + name + "' command", Kind: ErrExpiry, Message: ErrExpiry.Message}
}

var errExpiryNegative = arg.Error{Code: "ERR", Text: "invalid expire time, must be >= 0", Kind: ErrExpiry, Message: ErrExpiry.Message}

// MillisOf is a duration in milliseconds, rounded up, so that a time to live is
// never shorter than asked for.
func MillisOf(d time.Duration) int64 {
	ms := d.Milliseconds()
	if d > 0 && d%time.Millisecond != 0 {
		ms++
	}
	return ms
}

// MillisAt is a time in unix milliseconds, rounded up.
func MillisAt(t time.Time) int64 {
	ms := t.UnixMilli()
	if t.Nanosecond()%int(time.Millisecond) != 0 {
		ms++
	}
	return ms
}

// DurationOf is milliseconds as a duration; the longest one if they do not fit.
func DurationOf(ms int64) time.Duration {
	if ms > int64(math.MaxInt64/time.Millisecond) {
		return math.MaxInt64
	}
	return time.Duration(ms) * time.Millisecond
}
