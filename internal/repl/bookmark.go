package repl

import (
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
)

// keeping is what the keeper has of the stream.
type keeping struct {
	moved   bool        // the offset, since the last record
	renamed bool        // the lineage is not that of the log's last bookmark
	noter   *time.Timer // will give the log a record for them; nil for none
}

// noteAfter is how long a bookmark waits for a record to carry it.
const noteAfter = 5 * time.Millisecond

// Resume goes on in the stream that a store was opened in, if there is one. It is durable.Options.Opened.
func Resume(k *durable.Keeper, tx *engine.Tx, at effect.ReplInfo) {
	r, line := Of(tx.Engine(), k), lineage{ID: at.ID}
	r.empty = isEmpty(r.eng)
	if len(at.ID) != IDLength || at.DB >= r.eng.Databases() || msgpack.Unmarshal(at.Lineage, &line) != nil {
		return
	}
	if at.Wrote > 0 {
		line.Wrote = Write{at.ID, at.Wrote}
	}
	switch {
	case !line.Part.Whole() && (at.Outdated || !r.eng.Replica()):
		return // it is a store of its own now
	case at.Outdated || line.Idle:
		r.empty = false
		r.remember(line, at.Offset)
		return
	case !r.eng.Replica():
		line.branch(at.Offset)
		line.Former[0].Restart = line.Former[0].End != nowhere
		line.Source, line.source = "", line.Source
	}
	r.empty = false
	r.begin(tx, line, at.Offset, at.DB)
}

// remember adopts the lineage of a stream that had ended before the store was closed.
func (r *Relay) remember(line lineage, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !line.Idle {
		line.Strayed = true
		line.branch(offset)
	}
	line.Idle, line.Strayed, line.Source = true, false, ""
	r.line, r.log = line, backlog{first: offset, end: offset}
}

// Bookmark is engine.Relay's.
func (r *Relay) Bookmark(effects []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.on && !r.line.Idle {
		return effects
	}
	at := effect.ReplInfo{Offset: r.log.end, DB: r.db}
	if r.renamed || r.line.Idle || len(effects) == 0 {
		line := r.line
		line.Strayed = line.Strayed || line.Idle // so that older versions do not resume from it
		at.ID = line.ID
		at.Lineage, _ = msgpack.Marshal(&line) // of strings and numbers
	}
	if len(effects) > 0 {
		r.moved, r.renamed = false, false
	}
	return effect.AppendBookmark(effects, at)
}

// noteSoon sees to it that the log hears of the offset. mu is held.
func (r *Relay) noteSoon() {
	if r.moved = true; r.noter == nil && r.keeper != nil && !r.closed {
		r.noter = r.after(noteAfter, r.note)
	}
}

// noteLine is noteSoon for a lineage that has changed. mu is held.
func (r *Relay) noteLine() {
	if r.renamed = true; r.on {
		r.noteSoon()
	}
}

func (r *Relay) note() {
	r.mu.Lock()
	r.noter = nil
	r.mu.Unlock()
	if r.keeper.LogOn() {
		r.KeepPlace()
	}
}

// KeepPlace makes a record, if the stream has gone on since the last one. Where snapshots alone keep the store
// that is a change, for which the last one is taken.
func (r *Relay) KeepPlace() {
	r.mu.Lock()
	wanted, on := r.moved && (r.on || r.line.Idle) && r.keeper != nil, r.on
	r.moved = false
	r.mu.Unlock()
	if !wanted {
		return
	}
	tx := r.eng.Begin(nil, !on, false)
	if !on { // only a relayed record gets a bookmark
		tx.SetRelaying(true)
		defer r.stopRelaying()
	}
	tx.ForceBookmark()
	tx.Commit()
}

// stopRelaying detaches the relay from the engine, unless a stream has begun.
func (r *Relay) stopRelaying() {
	tx := r.eng.Begin(nil, true, false)
	defer tx.Commit()
	r.mu.Lock()
	on := r.on
	r.mu.Unlock()
	if !on {
		tx.SetRelaying(false)
	}
}
