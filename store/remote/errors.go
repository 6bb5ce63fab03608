package remote

import (
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/internal/hashslot"
)

// ErrUnknown is returned when a write may or may not have run, or may be lost in a failover: the connection was
// lost or the context was done before the reply arrived, or too few replicas have the write. Retry the write only
// if it is idempotent. If only the replicas' confirmation is missing, a pop returns its value along with the error.
var ErrUnknown = command.ErrUnknown

func unknown(why error) error { return fmt.Errorf("%w: %w", ErrUnknown, why) }

// A SlotsError reports that the keys of one call or transaction are in different slots of a cluster.
type SlotsError struct {
	Keys []string // the first key, and up to eight keys of other slots
	Tag  string   // a hash tag, with its braces, that would put the keys in one slot if each name contained it
}

// Error returns a message that names the keys in different slots and suggests using a hash tag.
func (e *SlotsError) Error() string {
	text := fmt.Sprintf("remote: the keys %q are in different slots of the cluster: give each the same hash tag, such as %s",
		e.Keys, e.Tag)
	for _, key := range e.Keys {
		if _, ok := protected.PrefixOf(key); ok {
			return text + "; a table or a queue takes it in Options.Prefix, " +
				"and keeps its data only if reside convert --prefix or remote.Copy renames it"
		}
	}
	return text
}

// inOneSlot returns a *SlotsError unless all keys are in the same slot.
func inOneSlot(keys []engine.Key) error {
	const maxKeys = 8
	var others []string
	for i := 1; i < len(keys) && len(others) < maxKeys; i++ {
		if hashslot.KeySlot(keys[i].B) != hashslot.KeySlot(keys[0].B) {
			others = append(others, string(keys[i].B))
		}
	}
	if others == nil {
		return nil
	}
	names := append([]string{string(keys[0].B)}, others...)
	return &SlotsError{names, "{" + suggestTag(names) + "}"}
}

// suggestTag returns the first hash tag in names, because a key that has one may not be renamable, as with the keys
// of a queue. If there is none, it returns the first name.
func suggestTag(names []string) string {
	for _, name := range names {
		_, rest, _ := strings.Cut(name, "{")
		if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
			return tag
		}
	}
	return names[0]
}
