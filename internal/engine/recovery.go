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
//	r.ReplayLog(read)        the later records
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

// replay is the state that a recovery carries from one record to the next.
type replay struct {
	replayer // its transaction holds all stripes once replay has begun
	in       effect.Reader
	replInfo effect.ReplInfo
	renamed  int64 // the last record that has replication IDs

	plan      replayPlan
	records   int       // the number that ReplayLog has received
	workers   []*worker // nil unless ReplayLog is running, and the log is long
	collected int       // the sum of the workers' fields of this name
}

// recordError returns the error for the record seq, which could not be applied because of err.
func recordError(seq int64, err error) error { return fmt.Errorf("record %d: %w", seq, err) }

// Replay applies the log record rec, whose sequence number must be one more than that of the last transaction. It
// does not retain rec. All calls to Load must come first. It returns ErrMalformed if the record is invalid or out
// of order.
func (r *Recovery) Replay(rec Record) error { return r.replayRecord(&rec) }

func (r *Recovery) replayRecord(rec *Record) error {
	if r.tx == nil {
		// A record must not be applied to a value that is only partly loaded.
		if err := r.checkComplete(); err != nil {
			return err
		}
		r.lockAll()
	}
	err := r.run(rec)
	if err == nil {
		return nil
	}

	// A worker may have failed, or may yet fail, at an earlier effect.
	if earlier := r.completeBatches(); earlier != nil {
		return earlier
	}
	return recordError(rec.Seq, err)
}

func (r *Recovery) run(rec *Record) error {
	journal := &r.eng.journal

	// Effects such as a list push are not idempotent, so a repeated or missing record would corrupt the data.
	if rec.Seq != journal.seq+1 {
		return fmt.Errorf("log record is out of order: its sequence number must directly follow %d: %w", journal.seq, ErrMalformed)
	}

	r.in.Reset(rec.Effects)
	endsWithReplInfo := false
	for index := 0; r.in.More(); index++ {
		ef, ok := r.in.Next()
		if !ok {
			return r.in.Err()
		}
		endsWithReplInfo = r.replInfo.Update(ef)
		if endsWithReplInfo && len(ef.Blobs) == 2 {
			r.renamed = rec.Seq
		}

		var err error
		switch {
		case r.workers == nil:
			err = r.apply(rec.Seq, rec.Clock, HashOf(ef.Key), ef)
		case endsWithReplInfo && !r.in.More():
			// This ends every record of a replicated store and changes no data, so it is not a barrier.
			err = r.eng.checkDB(int64(ef.DB))
		default:
			err = r.dispatch(rec, index, ef)
		}
		if err != nil {
			return err
		}
	}

	// A record without an offset leaves the data ahead of the last known one. Resuming replication from there could
	// apply commands twice.
	if endsWithReplInfo {
		r.recordOffset(rec.Seq, r.replInfo.Offset)
		r.queueOffset(rec.Seq, r.replInfo.Offset)
	} else {
		r.replInfo.Outdated = true
	}
	journal.seq++
	return nil
}

// compactEvery is the number of replayed effects after which their small collections are packed, and the stripes
// compacted.
const compactEvery = 256

// A replayer applies the effects of log records to the stripes that its transaction holds.
type replayer struct {
	tx      *Tx
	batches batches
	effects int
	changed int64 // the last record that has changed data

	// wrote describes the last record that has changed data and has a replication offset.
	wrote struct{ seq, offset int64 }
}

// apply applies ef, whose key has the given hash. seq and clock are those of its record.
func (p *replayer) apply(seq, clock int64, hash uint64, ef *effect.Effect) error {
	tx := p.tx
	tx.SetNow(clock)

	// While changes are collected, the key may hold a sorted set that has some.
	k := Key{B: ef.Key, Hash: hash, DB: ef.DB}
	if len(p.batches.byKey) == 0 && tx.replayShortString(&k, ef) {
		p.changed = seq
	} else if err := p.runMutator(seq, &k, ef); err != nil {
		return err
	}

	p.effects++
	if p.effects%compactEvery == 0 {
		tx.packAll()
	}
	return nil
}

// runMutator is the general case of apply.
func (p *replayer) runMutator(seq int64, k *Key, ef *effect.Effect) error {
	tx := p.tx
	if !p.batches.collect(tx, ef) {
		if err := tx.applyTo(*k, ef); err != nil {
			return err
		}
	}
	if tx.changes != 0 {
		p.changed = seq
	}

	// One transaction spans all records, so these steps stand in for its commit. The libraries must be published
	// before reset discards them.
	tx.commitLibraries()
	tx.reset()
	tx.ResetArena()
	return nil
}

// replayShortString is the fast path of a recovery for the most frequent effect, and reports whether it has applied
// ef. It omits the steps of a mutator that concern other callers, since there are none.
func (tx *Tx) replayShortString(k *Key, ef *effect.Effect) bool {
	if ef.Op != effect.StringPut || len(ef.Ints) != 2 || len(ef.Blobs) != 1 || ef.DB >= tx.eng.Databases() {
		return false
	}
	deadline := ef.Ints[0]
	value := ef.Blobs[0]
	if deadline < 0 || ef.Ints[1] != int64(formAuto) || !tx.eng.canPack(k.B, len(value)) {
		return false
	}

	s := tx.eng.stripe(k.Hash)
	var old *Entry
	if sp := s.space(k.DB); sp != nil {
		old = sp.keys.get(k)
	}
	if old != nil {
		tx.recordAccess(s, old)
	}
	e := s.pack(*k, old, packedSpec{k.B, len(value), deadline, String, formAuto, tx.accessOf(*k, old)}, value)
	tx.recordModification(e)
	return true
}

// recordOffset records the replication offset of the record seq, after its effects have been applied.
func (p *replayer) recordOffset(seq, offset int64) {
	if p.changed == seq {
		p.wrote.seq = seq
		p.wrote.offset = offset
	}
}

// settle completes the work that apply has deferred, so that another transaction can use the stripes.
func (p *replayer) settle() {
	p.batches.applyAll()
	p.tx.packAll()
}
