package engine

import (
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/pubsub"
)

// Propagator connects the engine to Redis-protocol replication. Its methods must not call the engine, except through a
// transaction that they are given.
type Propagator interface {
	// Record receives the next record, under the same rules as Journal.Record and before it. replayed is true if the
	// transaction applied a primary's commands. wrote is false if it only removed expired or evicted data.
	Record(r Record, replayed, wrote bool)
	// Publish receives a pub/sub message. It must not retain the message's bytes.
	Publish(pubsub.Message)
	// AppendReplInfo appends an effect with the replication ID and offset. effects is the last record for the log, or nil
	// for a snapshot.
	AppendReplInfo(effects []byte) []byte
	// Replaced is called when all data has been replaced, and Promoted when the engine stops being a replica. The
	// transaction holds all stripes.
	Replaced(*Tx)
	Promoted(*Tx)
}

// Propagator returns the engine's Propagator, its connection to Redis-protocol replication. The first call obtains it from
// create. The Propagator receives records and messages only while [Tx.SetPropagating] is on.
func (e *Engine) Propagator(create func() Propagator) Propagator {
	if e.propagator.Load() == nil {
		// If two callers race, both must return the Propagator that was stored first.
		propagator := create()
		e.propagator.CompareAndSwap(nil, &propagator)
	}
	return *e.propagator.Load()
}

// SetBehind records whether this engine is behind one of its own replicas, that is, whether it has lost data that
// the replica still has. While that is so, reads and writes are rejected: e.Behind returns ErrBehind, and the fast
// paths are off.
func (e *Engine) SetBehind(behind bool) {
	if e.behind.Load() == behind {
		return
	}

	// slowPath is a count, so among concurrent callers only the one that changes the flag may adjust it.
	if was := e.behind.Swap(behind); was == behind {
		return
	}
	if behind {
		e.slowPath.Add(1)
	} else {
		e.slowPath.Add(-1)
	}
}

// Behind returns ErrBehind if a replica has data that this engine has lost (see SetBehind), and otherwise nil.
func (e *Engine) Behind() error {
	if e.behind.Load() {
		return ErrBehind
	}
	return nil
}

// SetPropagating sets whether log records and pub/sub messages are passed to the Propagator, which sends them to
// Redis-protocol replicas. The transaction must hold all stripes and must not have changed anything.
func (tx *Tx) SetPropagating(on bool) {
	var propagator *Propagator
	if on {
		propagator = tx.eng.propagator.Load()
	}
	tx.eng.journal.propagator.Store(propagator)
	tx.connectJournal()
}

// propagate delivers the committed record r while Redis-protocol replication is on. It passes r to the Propagator,
// then to the attached Journal, and then to the Observer that feeds followers. Only the Journal's copy includes the
// replication ID and offset. propagate returns the buffer of r.Effects, which may have grown. The journal must be
// locked.
func (j *journal) propagate(r Record, replayed, wrote bool) (effects []byte) {
	to := *j.propagator.Load()
	effects = r.Effects

	// A record from ForceReplInfo has no change for the replicas.
	if len(effects) > 0 && effect.Op(effects[0]) != effect.SetReplInfo {
		to.Record(r, replayed, wrote)
	}

	// The Propagator has now advanced its offset past this record. With the earlier offset in the log, replication
	// would repeat the record's commands after a restart. Sharing one record keeps a crash from separating the offset
	// from the data.
	if j.main != nil {
		effects = to.AppendReplInfo(effects)
		j.main.Record(Record{Seq: r.Seq, Clock: r.Clock, Effects: effects, Expired: r.Expired, Shared: true})
	}
	if j.observer != nil {
		j.observer.Record(r)
	}
	return effects
}

// appliesExpiration reports whether a deletion in this transaction counts as an expiration instead of a write. That
// is the case if the transaction replays a primary's commands and the deleted data has already expired. The
// parameter deadline is that data's expiration time in Unix milliseconds, or 0 for no TTL.
func (tx *Tx) appliesExpiration(deadline int64) bool {
	return tx.replaying && deadline != 0 && deadline <= tx.eng.Now()
}

// ReplInfo returns the effect that stores the replication ID and offset in a snapshot, or nil if there are none.
// The transaction must hold all stripes.
func (tx *Tx) ReplInfo() []byte {
	if propagator := tx.eng.propagator.Load(); propagator != nil {
		return (*propagator).AppendReplInfo(nil)
	}
	return nil
}

// ForceReplInfo immediately produces a record that changes no data, so that the replication ID and offset reach the
// log. The transaction must not have changed anything, and keeps its stripes.
func (tx *Tx) ForceReplInfo() {
	tx.logEffect(Key{}, effect.SetReplInfo, nil, nil)

	// Counting a removal makes publish write the record without treating the transaction as a write.
	tx.removals++
	tx.publish()
}

// Replaced notifies Redis-protocol replication (the Propagator) that all data has been replaced. The transaction must
// hold all stripes.
func (tx *Tx) Replaced() {
	if propagator := tx.eng.propagator.Load(); propagator != nil {
		(*propagator).Replaced(tx)
	}
}

// ReplInfo returns the last replication ID and offset in the recovered data. The ID is empty if there was none.
func (r *Recovery) ReplInfo() effect.ReplInfo {
	info := r.replInfo
	if r.wrote.seq >= r.renamed {
		info.Wrote = r.wrote.offset
	}
	return info
}

// applyReplInfo does nothing. It is the handler for effect.SetReplInfo, which changes no data: it holds a replication
// ID and offset that only recovery reads.
func applyReplInfo(*Tx, Key, *effect.Effect) error { return nil }

// loadReplInfo records the replication ID and offset in ef, an effect from a snapshot.
func (l *loader) loadReplInfo(ef *effect.Effect) error {
	l.recovery.mu.Lock()
	defer l.recovery.mu.Unlock()
	if !l.recovery.replInfo.Update(ef) {
		return ErrMalformed
	}
	return nil
}

// HasModuleKeys reports whether any key has a kind for which Kind.IsModule is true. The transaction must hold all
// stripes.
func (tx *Tx) HasModuleKeys() bool {
	for i := range tx.eng.stripes {
		for _, sp := range tx.eng.stripes[i].spaces {
			if sp != nil && sp.modules > 0 {
				return true
			}
		}
	}
	return false
}
