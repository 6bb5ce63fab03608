package repl

import (
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/durable"
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
)

// persistState is what the keeper has of the stream.
type persistState struct {
	moved        bool        // the offset, since the last record
	renamed      bool        // the lineage is not that of the log's last bookmark
	persistTimer *time.Timer // will give the log a record for them; nil for none
}

// persistDelay is how long a bookmark waits for a record to carry it.
const persistDelay = 5 * time.Millisecond

// Resume goes on in the stream that a store was opened in, if there is one. It is durable.Options.Opened.
func Resume(k *durable.Manager, tx *engine.Tx, at effect.ReplInfo) {
	r, ids := Of(tx.Engine(), k), replIDs{ID: at.ID}
	r.empty = isEmpty(r.eng)
	if len(at.ID) != IDLength || at.DB >= r.eng.Databases() || msgpack.Unmarshal(at.Lineage, &ids) != nil {
		return
	}
	if at.Wrote > 0 {
		ids.Wrote = Write{at.ID, at.Wrote}
	}
	switch {
	case !ids.Part.Whole() && (at.Outdated || !r.eng.Replica()):
		return // it is a store of its own now
	case at.Outdated || ids.Idle:
		r.empty = false
		r.restoreIDs(ids, at.Offset)
		return
	case !r.eng.Replica():
		ids.branch(at.Offset)
		ids.Former[0].Restart = ids.Former[0].End != noOffset
		ids.Source, ids.source = "", ids.Source
	}
	r.empty = false
	r.startStream(tx, ids, at.Offset, at.DB)
}

// restoreIDs adopts the lineage of a stream that had ended before the store was closed.
func (r *Node) restoreIDs(ids replIDs, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !ids.Idle {
		ids.Strayed = true
		ids.branch(offset)
	}
	ids.Idle, ids.Strayed, ids.Source = true, false, ""
	r.ids, r.log = ids, backlog{first: offset, end: offset}
}

// Bookmark is engine.Relay's.
func (r *Node) Bookmark(effects []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.on && !r.ids.Idle {
		return effects
	}
	at := effect.ReplInfo{Offset: r.log.end, DB: r.db}
	if r.renamed || r.ids.Idle || len(effects) == 0 {
		ids := r.ids
		ids.Strayed = ids.Strayed || ids.Idle // so that older versions do not resume from it
		at.ID = ids.ID
		at.Lineage, _ = msgpack.Marshal(&ids) // of strings and numbers
	}
	if len(effects) > 0 {
		r.moved, r.renamed = false, false
	}
	return effect.AppendBookmark(effects, at)
}

// schedulePersist sees to it that the log hears of the offset. mu is held.
func (r *Node) schedulePersist() {
	if r.moved = true; r.persistTimer == nil && r.manager != nil && !r.closed {
		r.persistTimer = r.after(persistDelay, r.persistIfLogging)
	}
}

// markIDsChanged is schedulePersist for a lineage that has changed. mu is held.
func (r *Node) markIDsChanged() {
	if r.renamed = true; r.on {
		r.schedulePersist()
	}
}

func (r *Node) persistIfLogging() {
	r.mu.Lock()
	r.persistTimer = nil
	r.mu.Unlock()
	if r.manager.LogOn() {
		r.PersistReplInfo()
	}
}

// PersistReplInfo makes a record, if the stream has gone on since the last one. Where snapshots alone keep the store
// that is a change, for which the last one is taken.
func (r *Node) PersistReplInfo() {
	r.mu.Lock()
	wanted, on := r.moved && (r.on || r.ids.Idle) && r.manager != nil, r.on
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
func (r *Node) stopRelaying() {
	tx := r.eng.Begin(nil, true, false)
	defer tx.Commit()
	r.mu.Lock()
	on := r.on
	r.mu.Unlock()
	if !on {
		tx.SetRelaying(false)
	}
}
