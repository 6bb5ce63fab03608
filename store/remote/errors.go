package remote

import (
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/slots"
)

// ErrUnknown is the error of a write that may or may not have run, or that may be lost in a failover: the
// connection or the context ended before the reply came, or too few replicas have the write. Repeat the write only
// if that does no harm. If only the replicas are missing, a pop returns its value beside the error.
var ErrUnknown = command.ErrUnknown

func unknown(why error) error { return fmt.Errorf("%w: %w", ErrUnknown, why) }

// A SlotsError names keys of one call that a cluster keeps apart.
type SlotsError struct {
	Keys []string // the first one, and some that are in other slots
	Tag  string   // that would bring them together if each had it in its name, with its braces
}

// Error says what would help.
func (e *SlotsError) Error() string {
	return fmt.Sprintf("remote: the keys %q are in different slots of the cluster: give each the same hash tag, such as %s", e.Keys, e.Tag)
}

// inOneSlot is a *SlotsError unless they are.
func inOneSlot(keys []engine.Key) error {
	const most = 8
	var others []string
	for i := 1; i < len(keys) && len(others) < most; i++ {
		if slots.Of(keys[i].B) != slots.Of(keys[0].B) {
			others = append(others, string(keys[i].B))
		}
	}
	if others == nil {
		return nil
	}
	first := string(keys[0].B)
	_, rest, _ := strings.Cut(first, "{")
	tag, _, closed := strings.Cut(rest, "}")
	if !closed || tag == "" {
		tag = first
	}
	return &SlotsError{append([]string{first}, others...), "{" + tag + "}"}
}
