package protected

import (
	"regexp"
	"strings"
)

// UnfinishedCopy is the name of a string that marks its database as the destination of a remote.Copy that has not
// succeeded. It is protected, because the tables beside it would otherwise pass as whole after an eviction.
const UnfinishedCopy = "reside:unfinished-copy"

// StagedMarker is part of the name of a staged key, in which a value is assembled before it replaces another key. The
// name consists of that key's name, the marker, the result of crypto/rand.Text, and any text that selects the slot.
//
// A staged key is not protected, so that one that was abandoned can be evicted.
const StagedMarker = ":reside-copy:"

var stagedEnd = regexp.MustCompile(`^[A-Z2-7]{26,}(\{\d+\}|\d*)$`)

// CutStaged returns the name of the key that the named staged key will replace. ok is false if name is not that of a
// staged key.
func CutStaged(name string) (key string, ok bool) {
	key, end, ok := strings.CutLast(name, StagedMarker)
	if !ok || !stagedEnd.MatchString(end) {
		return "", false
	}
	return key, true
}
