package engine

import (
	"slices"
	"strings"
)

// matchesPrefix reports whether somebody is told of keys with a prefix of this one.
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

// broadcastKey is a changed key that is broadcast.
type broadcastKey struct {
	name    string
	by      *Tracker   // who made all changes of it, nil if that was not one tracker
	writers []*Tracker // who made some of them then
}

// broadcast tells of the transaction's changes by prefix: of all keys with a prefix
// at once, in the order of their names.
func (tx *Tx) broadcast(me *Tracker) {
	keys := tx.broadcastKeys()
	if len(keys) == 0 {
		return
	}
	tr, told := &tx.eng.tracking, map[string]bool{}
	for i, k := range keys {
		for _, n := range tr.lengths {
			if n > len(k.name) {
				break
			}
			if p := k.name[:n]; len(tr.prefixes[p]) > 0 && !told[p] {
				told[p] = true
				tr.invalidatePrefix(p, keys[i:], me)
			}
		}
	}
}

// broadcastKeys are the touched keys that are broadcast, in order, each once.
func (tx *Tx) broadcastKeys() (keys []broadcastKey) {
	for _, t := range tx.modified {
		if t.broadcast {
			keys = append(keys, broadcastKey{name: t.id.key, by: t.by})
		}
	}
	slices.SortFunc(keys, func(a, b broadcastKey) int { return strings.Compare(a.name, b.name) })
	n := 0
	for _, k := range keys {
		switch {
		case n == 0 || keys[n-1].name != k.name:
			keys[n] = k
			n++
		case keys[n-1].by != k.by:
			keys[n-1].writers = append(keys[n-1].writers, keys[n-1].by, k.by)
			keys[n-1].by = nil
		}
	}
	return keys[:n]
}

// invalidatePrefix tells of the keys that have the prefix; they stand first.
func (tr *tracking) invalidatePrefix(p string, keys []broadcastKey, me *Tracker) {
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
			t.Invalidate(list, t == me, slices.ContainsFunc(keys[:n], func(k broadcastKey) bool { return k.by == t || slices.Contains(k.writers, t) }))
		}
	}
}

// names are those of the keys, but for what one tracker has changed.
func names(keys []broadcastKey, but *Tracker) (list []string) {
	for _, k := range keys {
		if but == nil || k.by != but {
			list = append(list, k.name)
		}
	}
	return list
}
