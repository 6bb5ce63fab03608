package repl

import (
	"context"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/durable"
)

// persistState tracks which replication state has yet to be persisted.
type persistState struct {
	moved        bool        // the offset has changed since the last record
	renamed      bool        // the replication IDs have changed since they were last logged
	persistTimer *time.Timer // will write a record for these changes; may be nil
}

// persistDelay is how long a change of the replication state waits for a write to carry it into the log, before it
// gets a record of its own.
const persistDelay = 5 * time.Millisecond

// Resume restores the persisted replication ID and offset when a store is opened, and restarts the stream if there
// was one. It is used as durable.Options.Opened.
func Resume(m *durable.Manager, tx *engine.Tx, at effect.ReplInfo) {
	node := Of(tx.Engine(), m)
	ids := replIDs{ID: at.ID}

	// The guard needs this most if there is no state to restore, so it is set before the first return.
	node.empty = node.eng.IsEmpty()
	if len(at.ID) != IDLength || at.DB >= node.eng.Databases() {
		return
	}
	if err := msgpack.Unmarshal(at.IDState, &ids); err != nil {
		return
	}

	// The IDs are logged only when they change, so later records may show a later write.
	if at.Wrote > 0 {
		ids.Wrote = Write{at.ID, at.Wrote}
	}

	switch {
	case ids.Part.Permanent:
		node.deniedPromotion = !node.eng.Replica()
		ids.Strayed = ids.Strayed || at.Outdated
		tx.Demote()
	case !ids.Part.Whole() && (at.Outdated || !node.eng.Replica()):
		return // the partial replica is now an independent store
	case at.Outdated || ids.Idle:
		// The data may have changed since this offset, so no replica may resume from it.
		node.empty = false
		node.restoreIDs(ids, at.Offset)
		return
	case !node.eng.Replica():
		// A crash may have lost commands that replicas have received. Under the old ID, new commands would reuse their
		// offsets, and those replicas would resume with different data.
		ids.branch(at.Offset)
		ids.Former[0].Restart = ids.Former[0].End != noOffset

		// A primary has no claim, but retract restores it if the store turns out to be a replica.
		ids.source = ids.Source
		ids.Source = ""
	}

	node.empty = false
	node.startStream(tx, ids, at.Offset, at.DB)
}

// DeniedPromotion reports whether the store was opened as a primary, but is a replica because of Part.Permanent.
func (n *Node) DeniedPromotion() bool { return n.deniedPromotion && n.eng.Partial() }

// restoreIDs restores the replication IDs of a stream that had ended before the store was closed.
func (n *Node) restoreIDs(ids replIDs, offset int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !ids.Idle {
		// The data has changed outside the stream, so the persisted ID is closed to partial resyncs.
		ids.Strayed = true
		ids.branch(offset)
	}
	ids.Idle = true
	ids.Strayed = false
	ids.Source = ""
	n.ids = ids
	n.log = backlog{first: offset, end: offset}
}

// AppendReplInfo implements engine.Propagator. It appends the current replication offset to the effects of a log record, so
// that the offset is persisted with the data. It includes the replication IDs if they have changed or if effects is
// empty.
func (n *Node) AppendReplInfo(effects []byte) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.on && !n.ids.Idle {
		return effects
	}

	at := effect.ReplInfo{Offset: n.log.end, DB: n.db}
	if n.renamed || n.ids.Idle || len(effects) == 0 {
		at.ID = n.ids.ID
		at.IDState, _ = msgpack.Marshal(&n.ids) // cannot fail: only strings and numbers
	}

	// Only a log record clears the flags. A snapshot may fail, and the log would then lack the change.
	if len(effects) > 0 {
		n.moved = false
		n.renamed = false
	}
	return effect.AppendReplInfo(effects, at)
}

// schedulePersist arranges for the current replication offset to be written to the log within persistDelay. n.mu
// must be held.
func (n *Node) schedulePersist() {
	n.moved = true
	if n.persistTimer == nil && n.manager != nil && !n.closed {
		n.persistTimer = n.after(persistDelay, n.persistIfLogging)
	}
}

// markIDsChanged arranges for the changed replication IDs to be written to the log. n.mu must be held.
func (n *Node) markIDsChanged() {
	n.renamed = true
	if n.on {
		n.schedulePersist()
	}
}

func (n *Node) persistIfLogging() {
	// The timer is cleared first, so that a change during PersistReplInfo schedules another record.
	n.mu.Lock()
	n.persistTimer = nil
	n.mu.Unlock()
	if n.manager.LogOn() {
		_ = n.PersistReplInfo(engine.WithTask(n.eng.Context(), task)) // after a failure, Close persists it
	}
}

// PersistReplInfo saves the replication ID and offset by committing a record that holds them. It does nothing if
// they have not changed since the last record. It fails only if ctx is done while it waits for a transaction.
//
// If the store has no log, they reach the disk with the next snapshot instead. The record counts as an unsaved
// change, which makes Close take a final snapshot if there are save rules.
func (n *Node) PersistReplInfo(ctx context.Context) error {
	// n.mu must be released before the transaction begins, because the commit calls AppendReplInfo.
	n.mu.Lock()
	wanted := n.moved && (n.on || n.ids.Idle) && n.manager != nil
	all := !n.on
	n.mu.Unlock()
	if !wanted {
		return nil
	}

	// Without a stream the transaction locks the whole store, as SetPropagating requires.
	tx, err := n.eng.BeginKeyless(ctx, all)
	if err != nil {
		return err
	}
	defer tx.End()

	// With a log, AppendReplInfo clears moved. If that happened earlier, a concurrent call could return before the record
	// exists. Without a log it is cleared before the commit, so that a later change sets it again.
	logged := n.manager.LogOn()
	n.mu.Lock()
	if !logged {
		n.moved = false
	}
	// A replica may have started the stream during the wait, but that cannot happen while a stripe is locked.
	on := n.on
	n.mu.Unlock()

	// Only a propagated record carries the replication state.
	temporary := all && !on
	if temporary {
		tx.SetPropagating(true)
	}
	tx.ForceReplInfo()
	if temporary {
		tx.SetPropagating(false)
	}
	return nil
}
