package repl

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file holds the decisions of the data-loss guard, as pure functions. See guard.go for their effects.

// A Write identifies the last write in a data set: the history in which it was made, and the offset of its end.
// PING, GETACK, PUBLISH and expirations are not writes. Offset 0 means that all data is older than the history.
type Write struct {
	ID     string `msgpack:"id"`
	Offset int64  `msgpack:"offset"`
}

// String formats w as "id:offset".
func (w Write) String() string { return fmt.Sprintf("%s:%d", w.ID, w.Offset) }

// ParseWrite parses the result of Write.String.
func ParseWrite(s string) (w Write, ok bool) {
	id, number, _ := strings.Cut(s, ":")
	offset, err := strconv.ParseUint(number, 10, 62)
	none := id == "" && offset == 0
	validID := len(id) == IDLength || none
	return Write{id, int64(offset)}, err == nil && validID
}

// Ancestry describes which writes a node has. A Reside primary sends its Ancestry to a Reside replica in the reply
// to PSYNC.
type Ancestry struct {
	ID     string
	Offset int64
	Wrote  Write
	Former []formerID
	Floor  int64 // histories that are not listed ended at or before this offset

	Suspect   bool // the node has not been promoted or confirmed since it started
	Empty     bool // it started without data and without a history
	Confirmed bool // it was promoted or confirmed, in this run or an earlier one
}

// String encodes the ancestry without spaces, as "id:offset,wrote,floor,flags" followed by ",id:offset" for each
// former replication ID. An exclamation mark follows each ID whose use was ended by a restart.
func (a Ancestry) String() string {
	mark := func(set bool, s string) string {
		if set {
			return s
		}
		return ""
	}

	flags := mark(a.Suspect, "s") + mark(a.Empty, "e") + mark(a.Confirmed, "c")
	s := fmt.Sprintf("%s,%s,%d,%s", Write{a.ID, a.Offset}, a.Wrote, a.Floor, flags)
	for _, f := range a.Former {
		s += "," + Write{f.ID, f.reached()}.String() + mark(f.Restart, "!")
	}
	return s
}

// ParseAncestry parses the result of Ancestry.String.
func ParseAncestry(s string) (a Ancestry, ok bool) {
	fields := strings.Split(s, ",")
	if len(fields) < 4 || len(fields) > 4+maxFormerIDs {
		return a, false
	}

	end, endOK := ParseWrite(fields[0])
	wrote, wroteOK := ParseWrite(fields[1])
	floor, err := strconv.ParseUint(fields[2], 10, 62)
	a = Ancestry{ID: end.ID, Offset: end.Offset, Wrote: wrote, Floor: int64(floor)}
	a.Suspect = strings.Contains(fields[3], "s")
	a.Empty = strings.Contains(fields[3], "e")
	a.Confirmed = strings.Contains(fields[3], "c")

	for _, field := range fields[4:] {
		field, restart := strings.CutSuffix(field, "!")
		w, ok := ParseWrite(field)
		if !ok {
			return a, false
		}
		a.Former = append(a.Former, formerID{ID: w.ID, End: w.Offset, Restart: restart})
	}
	return a, endOK && wroteOK && err == nil
}

// find looks up id among the current and former replication IDs, and returns an entry with the last offset reached
// under that ID.
func (a Ancestry) find(id string) (f formerID, known bool) {
	l := replIDs{ID: a.ID, Former: a.Former}
	return l.find(id, a.Offset)
}

// contains reports whether the ancestry shows that its node has the write w. It returns false if the ancestry does
// not list the replication ID of w.
func (a Ancestry) contains(w Write) bool {
	f, known := a.find(w.ID)
	return known && w.Offset <= min(f.reached(), a.Offset)
}

// lost reports whether the node that the ancestry describes once had the write w and lost it in a restart. The
// caller must know that the node had w, because a replica received w from it.
func (a Ancestry) lost(w Write) bool {
	f, known := a.find(w.ID)
	switch {
	case !a.Suspect:
		return false
	case known:
		// Only a restart loses writes by accident. A history that ended otherwise, as by a promotion, was left on
		// purpose.
		return f.Restart && w.Offset > f.reached()
	case a.Empty && a.Floor == 0:
		// The node started with nothing and has forgotten no ID since, so w is from before its start.
		return true
	case w.Offset <= a.Floor:
		// The write may belong to a history that is no longer listed, so its absence proves nothing.
		return false
	}
	// A confirmation discarded all other histories. It does not cover one that the node began later and failed to
	// save.
	return !a.Confirmed || sameSigner(w.ID, a.ID)
}

// A risk classifies the data that a full sync may destroy.
type risk uint8

const (
	harmless  risk = iota // the primary has all of the replica's writes
	diverged              // both share a history, but the primary lacks the replica's latest writes
	unrelated             // the primary is empty, or no common history is known
)

// riskOf classifies the data that a replica may lose in a full sync. It compares the replica's replication IDs,
// own, with the primary's current and former IDs.
func riskOf(own replIDs, primary Ancestry, primaryEmpty bool) risk {
	shared := func(f formerID) bool {
		_, known := primary.find(f.ID)
		return known
	}
	switch {
	case primaryEmpty:
		// This case comes first, because an empty primary erases all data even if its history includes the replica's.
		return unrelated
	case own.Idle: // its latest writes are in no stream
	case primary.contains(own.Wrote), !own.Strayed && primary.contains(Write{own.ID, own.Wrote.Offset}):
		return harmless
	}
	if shared(formerID{ID: own.ID}) || slices.ContainsFunc(own.Former, shared) {
		return diverged
	}
	return unrelated
}
