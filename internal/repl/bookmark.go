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
func Resume(m *durable.Manager, tx *engine.Tx, at effect.ReplInfo) {
	n, ids := Of(tx.Engine(), m), replIDs{ID: at.ID}
	n.empty = isEmpty(n.eng)
	if len(at.ID) != IDLength || at.DB >= n.eng.Databases() || msgpack.Unmarshal(at.Lineage, &ids) != nil {
		return
	}
	if at.Wrote > 0 {
		ids.Wrote = Write{at.ID, at.Wrote}
	}
	switch {
	case !ids.Part.Whole() && (at.Outdated || !n.eng.Replica()):
		return // it is a store of its own now
	case at.Outdated || ids.Idle:
		n.empty = false
		n.restoreIDs(ids, at.Offset)
		return
	case !n.eng.Replica():
		ids.branch(at.Offset)
		ids.Former[0].Restart = ids.Former[0].End != noOffset
		ids.Source, ids.source = "", ids.Source
	}
	n.empty = false
	n.startStream(tx, ids, at.Offset, at.DB)
}

// restoreIDs adopts the lineage of a stream that had ended before the store was closed.
func (n *Node) restoreIDs(ids replIDs, offset int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !ids.Idle {
		ids.Strayed = true
		ids.branch(offset)
	}
	ids.Idle, ids.Strayed, ids.Source = true, false, ""
	n.ids, n.log = ids, backlog{first: offset, end: offset}
}

// Bookmark is engine.Relay's.
func (n *Node) Bookmark(effects []byte) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.on && !n.ids.Idle {
		return effects
	}
	at := effect.ReplInfo{Offset: n.log.end, DB: n.db}
	if n.renamed || n.ids.Idle || len(effects) == 0 {
		ids := n.ids
		ids.Strayed = ids.Strayed || ids.Idle // so that older versions do not resume from it
		at.ID = ids.ID
		at.Lineage, _ = msgpack.Marshal(&ids) // of strings and numbers
	}
	if len(effects) > 0 {
		n.moved, n.renamed = false, false
	}
	return effect.AppendBookmark(effects, at)
}

// schedulePersist sees to it that the log hears of the offset. mu is held.
func (n *Node) schedulePersist() {
	if n.moved = true; n.persistTimer == nil && n.manager != nil && !n.closed {
		n.persistTimer = n.after(persistDelay, n.persistIfLogging)
	}
}

// markIDsChanged is schedulePersist for a lineage that has changed. mu is held.
func (n *Node) markIDsChanged() {
	if n.renamed = true; n.on {
		n.schedulePersist()
	}
}

func (n *Node) persistIfLogging() {
	n.mu.Lock()
	n.persistTimer = nil
	n.mu.Unlock()
	if n.manager.LogOn() {
		n.PersistReplInfo()
	}
}

// PersistReplInfo makes a record, if the stream has gone on since the last one. Where snapshots alone keep the store
// that is a change, for which the last one is taken.
func (n *Node) PersistReplInfo() {
	n.mu.Lock()
	wanted, on := n.moved && (n.on || n.ids.Idle) && n.manager != nil, n.on
	n.moved = false
	n.mu.Unlock()
	if !wanted {
		return
	}
	tx := n.eng.Begin(nil, !on, false)
	if !on { // only a relayed record gets a bookmark
		tx.SetRelaying(true)
		defer n.stopRelaying()
	}
	tx.ForceBookmark()
	tx.Commit()
}

// stopRelaying detaches the relay from the engine, unless a stream has begun.
func (n *Node) stopRelaying() {
	tx := n.eng.Begin(nil, true, false)
	defer tx.Commit()
	n.mu.Lock()
	on := n.on
	n.mu.Unlock()
	if !on {
		tx.SetRelaying(false)
	}
}
