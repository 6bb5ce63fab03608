package engine

import (
	"fmt"
	"sync"

	"github.com/residedb/reside/internal/effect"
)

// Recovery loads data into an engine that is not in use yet. For speed it keeps no undo log, writes no journal and
// sends no notifications, and no key expires until End.
//
//	r := e.Recover()
//	r.Load(chunk) ...        the chunks of a snapshot, from several goroutines
//	e.SetPosition(p)         the position of the snapshot
//	r.Replay(record) ...     the later records, from one goroutine
//	err := r.End(func(tx *Tx) { ... })
//
// After an error the engine's contents are undefined, and it must be discarded.
type Recovery struct {
	eng       *Engine
	expiryOff bool // active expiration was off before the recovery

	mu         sync.Mutex // a leaf lock
	unfinished map[*object]int64
	readers    sync.Pool // of *effect.Reader, whose buffers for the elements of a chunk are larger than the chunk

	replay
}

// Recover begins a recovery. Nothing else may use the engine until [Recovery.End].
func (e *Engine) Recover() *Recovery {
	r := &Recovery{eng: e, unfinished: map[*object]int64{}}
	r.readers.New = func() any { return new(effect.Reader) }

	// A key whose TTL has passed by now may still be changed or made persistent by a later record. Deleting it early
	// would lose its value, and the deletion would take the next record's sequence number.
	t := &e.timer
	t.mu.Lock()
	defer t.mu.Unlock()
	r.expiryOff = t.off.Load()
	t.disarm()
	return r
}

// End finishes the recovery and makes the engine available. It must be called even after an error. It fails if a
// key was only partly loaded. Otherwise it calls onEnd, if not nil, with all stripes held and before keys begin to
// expire. Nothing can change the data before that call, so onEnd can attach a journal that misses no change.
func (r *Recovery) End(onEnd func(tx *Tx)) error {
	r.lockAll()
	r.batches.applyAll()
	err := r.checkComplete()
	if err == nil && onEnd != nil {
		onEnd(r.tx)
	}

	tx := r.tx
	r.tx = nil
	tx.reset() // discard the state left by a failed record
	tx.compact()

	// Expiration resumes while all stripes are still held, so a journal that onEnd has attached gets every deletion.
	// This call also arms the timer for the loaded keys.
	tx.SetActiveExpire(!r.expiryOff)
	tx.Commit()
	return err
}

// checkComplete returns ErrMalformed if a loaded key is still missing elements.
func (r *Recovery) checkComplete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for obj, n := range r.unfinished {
		return fmt.Errorf("snapshot is incomplete: %d elements of key %q are missing: %w", n, obj.Key(), ErrMalformed)
	}
	return nil
}

// lockAll begins the recovery's transaction on all stripes, unless it has already begun.
func (r *Recovery) lockAll() {
	if r.tx != nil {
		return
	}
	r.tx = r.eng.beginAll(false)
	r.tx.replaying = true
	r.tx.logging = false
	r.tx.listeners = nil

	// This moves the stripes' commit counts into the journal's number, which is the only one that run checks.
	r.tx.setPosition(r.tx.Position())
}

// setPosition sets the sequence number of the last transaction to p. The transaction must hold all stripes.
func (tx *Tx) setPosition(p int64) {
	// The stripes' positions belong to the old numbering, and readers must not wait for them. beginWrite makes the
	// unlock copy the new position to the seqlock.
	for _, s := range tx.held {
		s.beginWrite()
		s.commits = 0
		s.seq = tx.eng.journal.floor
	}

	// The new epoch makes a concurrent Engine.Position start again, instead of adding old counts to new ones.
	j := &tx.eng.journal
	j.epoch.Add(1)

	// Latest reads the number under the journal's lock alone, so the stripes are not enough.
	if to := j.attached(); to != nil {
		to.Lock()
		defer to.Unlock()
	}
	j.seq = p
}

// SetPosition sets the sequence number of the last transaction to p, so that the next transaction or record is p+1.
func (e *Engine) SetPosition(p int64) {
	tx := e.beginAll(false)
	defer tx.Commit()
	tx.setPosition(p)
}

// compactEvery is the number of replayed records after which their small collections are packed, and the stripes compacted.
const compactEvery = 256

// replay is the state that a recovery carries from one record to the next.
type replay struct {
	tx       *Tx // holds all stripes once replay has begun
	in       effect.Reader
	batches  batches
	records  int
	replInfo effect.ReplInfo
}

// Replay applies the log record rec, whose sequence number must be one more than that of the last transaction. It
// does not retain rec. All calls to Load must come first. It returns ErrMalformed if the record is invalid or out
// of order.
func (r *Recovery) Replay(rec Record) error {
	if r.tx == nil {
		// A record must not be applied to a value that is only partly loaded.
		if err := r.checkComplete(); err != nil {
			return err
		}
		r.lockAll()
	}
	if err := r.run(rec); err != nil {
		return fmt.Errorf("record %d: %w", rec.Seq, err)
	}
	return nil
}

func (r *Recovery) run(rec Record) error {
	journal := &r.eng.journal
	tx := r.tx

	// Effects such as a list push are not idempotent, so a repeated or missing record would corrupt the data.
	if rec.Seq != journal.seq+1 {
		return fmt.Errorf("log record is out of order: its sequence number must directly follow %d: %w", journal.seq, ErrMalformed)
	}

	tx.SetNow(rec.Clock)
	r.in.Reset(rec.Effects)
	endsWithReplInfo := false
	changes := tx.changes
	for ef, ok := r.in.Next(); ok; ef, ok = r.in.Next() {
		if !r.batches.collect(tx, ef) {
			if err := tx.Apply(ef); err != nil {
				return err
			}
		}
		endsWithReplInfo = r.replInfo.Update(ef)
	}

	// A record without an offset leaves the data ahead of the last known one. Resuming replication from there could
	// apply commands twice.
	if !endsWithReplInfo {
		r.replInfo.Outdated = true
	} else if tx.changes != changes {
		r.replInfo.Wrote = r.replInfo.Offset
	}

	// Next reports a corrupt effect in the same way as the end of the record.
	if err := r.in.Err(); err != nil {
		return err
	}

	// One transaction spans all records, so these steps stand in for its commit. The libraries must be published
	// before reset discards them.
	journal.seq++
	tx.commitLibraries()
	tx.reset()
	tx.ResetArena()
	r.records++
	if r.records%compactEvery == 0 {
		tx.packAll()
		tx.compact()
	}
	return nil
}
