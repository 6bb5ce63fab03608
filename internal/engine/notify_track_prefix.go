package engine

import (
	"slices"
	"strings"
)

// matchesPrefix reports whether key has a prefix that a broadcast tracker has registered.
func (tr *tracking) matchesPrefix(key []byte) bool {
	for _, n := range tr.lengths {
		if n > len(key) {
			return false
		}
		if len(tr.prefixes[string(key[:n])]) > 0 {
			return true
		}
	}
	return false
}

// broadcastKey is a changed key that matches a broadcast prefix.
type broadcastKey struct {
	name    string
	by      *Tracker   // the tracker that made all changes to the key, or nil
	writers []*Tracker // the trackers that changed the key, if there were several
}

// broadcast sends the transaction's invalidations to broadcast trackers. All keys with the same prefix go in one
// call, sorted by name. self is the tracker whose transaction is committing, or nil.
func (tx *Tx) broadcast(self *Tracker) {
	keys := tx.broadcastKeys()
	if len(keys) == 0 {
		return
	}

	tr := &tx.eng.tracking
	notified := map[string]bool{}
	for i, k := range keys {
		for _, n := range tr.lengths {
			if n > len(k.name) {
				break
			}
			if p := k.name[:n]; len(tr.prefixes[p]) > 0 && !notified[p] {
				notified[p] = true
				tr.invalidatePrefix(p, keys[i:], self)
			}
		}
	}
}

// broadcastKeys returns the modified keys that match a broadcast prefix, sorted by name and without duplicates.
func (tx *Tx) broadcastKeys() []broadcastKey {
	// All sorts of pointers share their code, whereas a sort of structs would add kilobytes to every program.
	var sorted []*touch
	for i := range tx.modified {
		if t := &tx.modified[i]; t.broadcast {
			sorted = append(sorted, t)
		}
	}
	slices.SortFunc(sorted, func(a, b *touch) int { return strings.Compare(a.id.key, b.id.key) })

	keys := make([]broadcastKey, 0, len(sorted))
	for _, t := range sorted {
		switch n := len(keys); {
		case n == 0 || keys[n-1].name != t.id.key:
			keys = append(keys, broadcastKey{name: t.id.key, by: t.by})
		case keys[n-1].by != t.by:
			keys[n-1].writers = append(keys[n-1].writers, keys[n-1].by, t.by)
			keys[n-1].by = nil
		}
	}
	return keys
}

// invalidatePrefix sends client-side caching invalidations to the broadcast trackers that are registered for prefix
// p. It sends the leading elements of keys that have the prefix, and ignores the rest, so the caller must pass a
// sorted slice that starts at the first match. self is the tracker whose transaction is committing, or nil.
func (tr *tracking) invalidatePrefix(p string, keys []broadcastKey, self *Tracker) {
	n := 0
	for n < len(keys) && strings.HasPrefix(keys[n].name, p) {
		n++
	}

	all := names(keys[:n], nil)
	for _, t := range tr.prefixes[p] {
		list := all
		if t.mode.NoLoop {
			list = names(keys[:n], t)
		}
		if len(list) > 0 {
			wrote := slices.ContainsFunc(keys[:n], func(k broadcastKey) bool {
				return k.by == t || slices.Contains(k.writers, t)
			})
			t.Invalidate(list, t == self, wrote)
		}
	}
}

// names returns the names of the given modified keys. If except is not nil, it omits the keys that were changed
// only by that tracker's client, as CLIENT TRACKING NOLOOP requires.
func names(keys []broadcastKey, except *Tracker) (list []string) {
	for _, k := range keys {
		if except == nil || k.by != except {
			list = append(list, k.name)
		}
	}
	return list
}
