package console

import (
	"fmt"
	"time"
)

// ErrDifferent is returned when a comparison has found at least one Difference.
var ErrDifferent = AnswerError("differences found")

// The sides of a comparison.
const (
	First  = "first"
	Second = "second"
)

// Difference describes a key that differs between two files or servers.
type Difference struct {
	DB   int    `json:"db"`
	Key  Text   `json:"key"`
	Only string `json:"only,omitzero"` // the side that has the key, if the other lacks it
	Why  string `json:"why,omitzero"`  // what differs, if both sides have the key
}

// String formats the difference, prefixed with "-" if only the first side has the key, "+" if only the second has
// it, and "~" otherwise.
func (d Difference) String() string {
	switch d.Only {
	case First:
		return fmt.Sprintf("- %d %q", d.DB, string(d.Key))
	case Second:
		return fmt.Sprintf("+ %d %q", d.DB, string(d.Key))
	}
	return fmt.Sprintf("~ %d %q: %s", d.DB, string(d.Key), d.Why)
}

// Deadlines describes how the expiration times a and b differ, or returns "" if they are within tolerance. The zero
// time means no TTL.
func Deadlines(a, b time.Time, tolerance time.Duration) string {
	switch {
	case a.Sub(b).Abs() <= tolerance:
		return ""
	case a.IsZero():
		return fmt.Sprintf("it expires only in the second, at %s", b.UTC())
	case b.IsZero():
		return fmt.Sprintf("it expires only in the first, at %s", a.UTC())
	}
	return fmt.Sprintf("it expires at %s, and at %s", a.UTC(), b.UTC())
}
