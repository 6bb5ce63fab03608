package durable

import (
	"crypto/rand"
	"encoding/hex"
)

// A history ID identifies a sequence of positions. Its first bits show its origin:
//
//	00...  persisted by a store that accepts writes
//	01...  the same, for a store that used to be a follower
//	1....  sent to followers and persisted by them (replicate.NewHistory);
//	       generated each time a primary starts
//
// A primary that does not sync every write may restart at an earlier position than its followers have, and continue
// with different records. The ID on disk would not distinguish the two sequences, so followers get a separate ID.
// The prefix also shows that a follower's directory needs a new ID when it is opened for writing.
//
// When a store switches histories, it first makes a snapshot of the new history durable, and then restarts the log.
// After a crash between these steps the log still has the old ID. That mismatch is not an error if the snapshot's
// ID does not start with 00.

const (
	originBits = 0xc0
	promoted   = 0x40
)

// newHistory returns a random history ID, which names one sequence of log positions. The ID's first two bits, which
// tell what kind of store created it, are taken from origin.
func newHistory(origin byte) string {
	var b [16]byte
	_, _ = rand.Read(b[:])
	b[0] = b[0]&^originBits | origin
	return hex.EncodeToString(b[:])
}

// NewPromoted returns a random history ID for a follower that has been promoted.
func NewPromoted() string { return newHistory(promoted) }

// supersedes reports whether recovery should trust a snapshot with the given history ID, instead of failing, when
// the log has a different ID. That is so if the ID belongs to a follower or a former follower. Such a store
// switches to a new ID by writing a snapshot and then restarting the log, so a crash between the two steps leaves a
// log with the old ID.
func supersedes(history string) bool { return history != "" && history[0] >= '4' }

// History returns the store's current history ID.
func (m *Manager) History() string { return *m.history.Load() }

func (m *Manager) setHistory(name string) { m.history.Store(&name) }
