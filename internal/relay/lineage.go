package relay

import (
	"crypto/rand"
	"encoding/hex"
	"slices"
)

// lineage is the history that a content is of, and those that have led to it. It stands in bookmarks as
// MessagePack.
type lineage struct {
	ID      string   `msgpack:"-"`
	Former  []former `msgpack:"former,omitempty"`  // the newest first
	Part    Part     `msgpack:"part"`              // that the content is of its primary's
	Strayed bool     `msgpack:"strayed,omitempty"` // the content is not what the stream has led to

	drawn bool // here, since the start
	told  bool // to a replica
}

// former is a history that has ended here.
type former struct {
	ID      string `msgpack:"id"`
	End     int64  `msgpack:"end"`               // up to which it is this one, or nowhere
	Restart bool   `msgpack:"restart,omitempty"` // has ended it, so what is behind the end was lost
}

// nowhere is the end of a history from which no replica can go on.
const nowhere = -1

// mostFormer is how many histories are remembered.
const mostFormer = 16

// IDLength is that of an id, in hexadecimal digits.
const IDLength = 40

func newID() string {
	var b [IDLength / 2]byte
	_, _ = rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// rename goes on under another id from an offset on.
func (l *lineage) rename(id string, offset int64) {
	l.Former = slices.Insert(l.Former[:min(len(l.Former), mostFormer-1)], 0, former{ID: l.ID, End: offset})
	l.ID, l.drawn, l.told = id, false, false
}

// branch begins a history of the store's own. Replicas cannot go on into it if the content has strayed.
func (l *lineage) branch(offset int64) {
	l.rename(newID(), offset)
	if l.drawn = true; l.Strayed {
		for i, f := range l.Former {
			l.Former[i] = former{ID: f.ID, End: nowhere}
		}
	}
	l.Strayed = false
}

// retract takes back the history that a restart has begun, if no replica knows it: a primary would take its id
// for a sign of lost data.
func (l *lineage) retract(offset int64) (end int64) {
	if !l.drawn || l.told || len(l.Former) == 0 || !l.Former[0].Restart {
		return offset
	}
	f := l.Former[0]
	l.ID, l.Former, l.drawn, l.Strayed = f.ID, l.Former[1:], false, f.End != offset
	return f.End
}

// find says what is known of a history, when the stream is at an offset.
func (l *lineage) find(id string, offset int64) (f former, known bool) {
	if id == l.ID {
		return former{id, offset, true}, true
	}
	if i := slices.IndexFunc(l.Former, func(f former) bool { return f.ID == id }); i >= 0 {
		return l.Former[i], true
	}
	return f, false
}
