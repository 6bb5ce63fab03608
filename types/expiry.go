package types

import (
	"time"

	"github.com/residedb/reside/internal/command"
)

// An Expiry specifies when a written key or field expires. The zero value means never.
type Expiry struct{ ttl command.TTL }

// After returns an Expiry with a TTL of d, rounded up to a millisecond. d must be positive.
//
// Redis: EX, PX
func After(d time.Duration) Expiry {
	return Expiry{command.TTL{Unit: command.Millis, Value: command.MillisOf(d)}}
}

// At returns an Expiry at time t, rounded up to a millisecond. t must be after 1970.
//
// Redis: EXAT, PXAT
func At(t time.Time) Expiry {
	return Expiry{command.TTL{Unit: command.AtMilli, Value: command.MillisAt(t)}}
}

// KeepTTL returns an Expiry that retains the TTL of the value that is replaced.
//
// Redis: KEEPTTL
func KeepTTL() Expiry { return Expiry{command.TTL{Unit: command.Keep}} }

// forGetEx converts e to the option of GETEX and HGETEX. These commands keep the TTL by default, and need PERSIST
// to remove it.
func (e Expiry) forGetEx() command.TTL {
	switch e.ttl.Unit {
	case command.NoTTL:
		return command.TTL{Unit: command.Keep}
	case command.Keep:
		return command.TTL{}
	}
	return e.ttl
}

// A Condition restricts when a value is written. The zero value is Always.
type Condition uint8

// The conditions for a write.
const (
	Always    Condition = iota // no condition
	IfAbsent                   // only if the key, field or member does not exist (Redis: NX, FNX)
	IfPresent                  // only if the key, field or member exists (Redis: XX, FXX)
)
