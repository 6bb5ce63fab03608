package engine

import (
	"context"
	"unsafe"

	"github.com/residedb/reside/internal/ds/slab"
)

// Look is a glance at one of several keys.
type Look struct {
	Value string
	Seen  Seen

	ref     slab.Ref
	view    *view
	at      *Eye
	version uint64
}

// GlanceMany is Glance for several keys at one moment. It finds the places of all values
// before it reads the first, so that the processor waits for many of them at once.
func (e *Engine) GlanceMany(ctx context.Context, keys []Key, looks []Look) (ok bool) {
	if !glances || ended(ctx) || e.careful.Load() != 0 && e.mustRun(ctx) {
		return false
	}
	for i := range keys {
		l := &looks[i]
		if l.at, l.version, l.view = e.look(keys[i].DB, keys[i].Hash); l.view == nil {
			return false
		}
		r, sure := l.view.words.First(keys[i].Hash)
		if r == 0 && (!sure || e.Partial()) {
			return false
		}
		l.ref = r
	}
	c := e.config.Load()
	marks := c.Policy.TracksUse()
	for i := range keys {
		l := &looks[i]
		if l.Value, l.Seen = "", Missing; l.ref == 0 {
			continue
		}
		k := &keys[i]
		key := unsafe.String(unsafe.SliceData(k.B), len(k.B))
		value, access, seen := e.valueAt(l.view.heap.Block(l.ref), key)
		if seen == Unclear {
			return false
		}
		l.Value, l.Seen = value, seen
		if marks {
			e.useGlanced(c, k.DB, key, k.Hash, access)
		}
	}
	return true
}

// SawMany is Saw for all of them: nothing has changed since the first look at any, so they
// were there at one moment.
func (e *Engine) SawMany(looks []Look) (position int64, ok bool) {
	var misses int64
	for i := range looks {
		l := &looks[i]
		position = max(position, l.at.position)
		if l.at.version.Load() != l.version {
			return 0, false
		}
		if l.Seen == Missing {
			misses++
		}
	}
	t := e.counters()
	t.hits().Add(int64(len(looks)) - misses)
	t.misses().Add(misses)
	return position, true
}
