package console

import (
	"fmt"
	"time"
)

// ErrDifferent is of a comparison that has shown a Difference.
var ErrDifferent = AnswerError("they differ")

// The sides of a comparison.
const (
	First  = "first"
	Second = "second"
)

// Difference is a key that two files or servers do not have alike.
type Difference struct {
	DB   int    `json:"db"`
	Key  Text   `json:"key"`
	Only string `json:"only,omitzero"` // the side that has it, if the other has not
	Why  string `json:"why,omitzero"`  // what differs, if both have it
}

// String marks it with "-" if only the first has it, "+" if only the second, else "~".
func (d Difference) String() string {
	switch d.Only {
	case First:
		return fmt.Sprintf("- %d %q", d.DB, string(d.Key))
	case Second:
		return fmt.Sprintf("+ %d %q", d.DB, string(d.Key))
	}
	return fmt.Sprintf("~ %d %q: %s", d.DB, string(d.Key), d.Why)
}

// Deadlines says how two deadlines differ by more than a tolerance, "" if they do not. The
// zero time is none.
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
