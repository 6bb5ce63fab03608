package protected

import "strings"

// UnfinishedCopy is the name of a string that marks its database as the destination of a remote.Copy that has not
// succeeded. It is protected, because the tables beside it would otherwise pass as whole after an eviction.
const UnfinishedCopy = "reside:unfinished-copy"

// StagedMarker is part of the name of a staged key, in which a value is assembled before it replaces another key. The
// name consists of that key's name, the marker, the result of crypto/rand.Text, and any text that selects the slot.
//
// A staged key is not protected, so that one that was abandoned can be evicted.
const StagedMarker = ":reside-copy:"

// isStagedEnd reports whether end consists of at least 26 digits of base 32, and then any decimal digits, which may be
// in braces.
func isStagedEnd(end string) bool {
	slot := strings.TrimLeft(end, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")
	if len(end)-len(slot) < 26 {
		return false
	}
	if len(slot) > 2 && slot[0] == '{' && slot[len(slot)-1] == '}' {
		slot = slot[1 : len(slot)-1]
	}
	return strings.TrimLeft(slot, "0123456789") == ""
}

// CutStaged returns the name of the key that the named staged key will replace. ok is false if name is not that of a
// staged key.
func CutStaged(name string) (key string, ok bool) {
	key, end, ok := strings.CutLast(name, StagedMarker)
	if !ok || !isStagedEnd(end) {
		return "", false
	}
	return key, true
}
