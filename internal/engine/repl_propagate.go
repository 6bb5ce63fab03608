package engine

import (
	"github.com/residedb/reside/internal/effect"
	"github.com/residedb/reside/internal/pubsub"
)

// Relay is the engine's part in Redis's replication. It never calls the engine back, but through the
// transaction that it is given.
type Relay interface {
	// Record takes the next record, as Journal.Record does and before that. Obeyed says that the transaction
	// applied a primary's commands. wrote is false if it only removed expired or evicted data.
	Record(r Record, obeyed, wrote bool)
	// Put is Record for one that gives a primary's key a string without a deadline.
	Put(seq int64, db int, key, value []byte)
	// Publish takes a message, whose bytes are borrowed.
	Publish(pubsub.Message)
	// Bookmark adds one to the effects of the last record, for the log; to none, for a snapshot.
	Bookmark(effects []byte) []byte
	// Replaced is told that the content is another one, and Promoted that the engine is a replica no more.
	// The transaction holds the whole store.
	Replaced(*Tx)
	Promoted(*Tx)
}

// Relay is the engine's; whoever asks first makes it. It hears of records and messages only while
// Tx.SetRelaying says so.
func (e *Engine) Relay(first func() Relay) Relay {
	if e.relay.Load() == nil {
		r := first()
		e.relay.CompareAndSwap(nil, &r)
	}
	return *e.relay.Load()
}

// SetBehind sets whether the engine lacks data that a replica has. While it does, Behind returns ErrBehind and the
// fast paths are off.
func (e *Engine) SetBehind(behind bool) {
	switch {
	case e.behind.Load() == behind, e.behind.Swap(behind) == behind:
	case behind:
		e.slowPath.Add(1)
	default:
		e.slowPath.Add(-1)
	}
}

// Behind returns ErrBehind if calls on the data are refused, and otherwise nil.
func (e *Engine) Behind() error {
	if e.behind.Load() {
		return ErrBehind
	}
	return nil
}

// SetRelaying says whether the relay hears of records and messages from now on. The transaction holds the whole
// store and has changed nothing yet.
func (tx *Tx) SetRelaying(on bool) {
	var r *Relay
	if on {
		r = tx.eng.relay.Load()
	}
	tx.eng.journal.relay.Store(r)
	tx.connectJournal()
}

// relay hands a record to all who take it. The log alone gets the bookmark. The journal is locked.
func (tx *Tx) relay(to Relay, r Record) {
	j := &tx.eng.journal
	if len(r.Effects) > 0 && effect.Op(r.Effects[0]) != effect.Bookmark {
		to.Record(r, tx.replaying, tx.changes > 0)
	}
	if j.main != nil {
		tx.log = to.Bookmark(tx.log)
		j.main.Record(Record{r.Seq, r.Clock, tx.log})
	}
	if j.observer != nil {
		j.observer.Record(r)
	}
}

// appliesExpiration reports whether the transaction applies a primary's deletion to data whose deadline has passed.
// That counts as an expiration, not as a write.
func (tx *Tx) appliesExpiration(deadline int64) bool {
	return tx.replaying && deadline != 0 && deadline <= tx.eng.Now()
}

// onlyRelayed is unhindered for who tells the relay himself. He holds a stripe.
func (e *Engine) onlyRelayed() bool {
	return e.journal.main == nil && e.journal.observer == nil && e.acceptsWrites()
}

// relayPut tells the relay of a short string that was put without a transaction.
func (s *stripe) relayPut(to Relay, k *Key, value []byte) {
	j := &s.eng.journal
	t := j.attached().(*relayJournal)
	t.Lock()
	j.seq++
	t.put = append(append(t.put[:0], k.B...), value...) // so that the caller's bytes may stay on his stack
	to.Put(j.seq, k.DB, t.put[:len(k.B)], t.put[len(k.B):])
	t.Unlock()
}

// FastCommitPoint is a mark for what the caller has just changed without a transaction.
func (e *Engine) FastCommitPoint() CommitPoint {
	if e.journal.relay.Load() == nil {
		return CommitPoint{}
	}
	return CommitPoint{Position: e.Latest().Position, Wrote: true}
}

// Bookmark is the effect by which a snapshot keeps its place in the relay's stream, nil if it has none. The
// transaction holds the whole store.
func (tx *Tx) Bookmark() []byte {
	if r := tx.eng.relay.Load(); r != nil {
		return (*r).Bookmark(nil)
	}
	return nil
}

// ForceBookmark makes the transaction, which changes nothing, a record all the same: for the sake of its bookmark.
func (tx *Tx) ForceBookmark() {
	tx.logEffect(Key{}, effect.Bookmark, nil, nil)
	tx.removals++
}

// Replaced tells the relay that the content is another one. The transaction holds the whole store.
func (tx *Tx) Replaced() {
	if r := tx.eng.relay.Load(); r != nil {
		(*r).Replaced(tx)
	}
}

// ReplInfo returns the last bookmark of a recovery. It has no ID if there was none.
func (r *Recovery) ReplInfo() effect.ReplInfo { return r.replInfo }

// applyBookmark does nothing: only a recovery looks at them.
func applyBookmark(*Tx, Key, *effect.Effect) error { return nil }

// loadBookmark notes that of a snapshot.
func (l *loader) loadBookmark(ef *effect.Effect) error {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	if !l.r.replInfo.Update(ef) {
		return ErrMalformed
	}
	return nil
}
