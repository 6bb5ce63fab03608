package engine

import (
	"fmt"
	"sync"

	"github.com/residedb/reside/internal/effect"
)

// Recovery fills an engine that nobody uses yet, for speed: nothing can be undone, is
// numbered or told to anybody, and no key expires meanwhile.
//
//	r := e.Recover()
//	r.Load(chunk) ...        of a snapshot, by several goroutines
//	e.SetPosition(p)         that the snapshot has
//	r.Replay(record) ...     those behind it, by one goroutine
//	err := r.End(func(tx *Tx) { ... })
//
// After an error the engine has anything in it, and is thrown away.
type Recovery struct {
	eng       *Engine
	expiryOff bool // keys did not expire before

	mu         sync.Mutex // a leaf
	unfinished map[*object]int64

	replay
}

// Recover begins the recovery of an engine that nobody else uses before End.
func (e *Engine) Recover() *Recovery {
	r := &Recovery{eng: e, unfinished: map[*object]int64{}}
	t := &e.timer
	t.mu.Lock()
	defer t.mu.Unlock()
	r.expiryOff = t.off.Load()
	t.disarm()
	return r
}

// End ends the recovery, whether there was an error or not: others may use the engine
// from now on. It fails if a key is not complete. If not, last is called, unless it is
// nil, in a transaction on the whole store before keys begin to expire: a journal that
// it attaches misses nothing.
func (r *Recovery) End(last func(tx *Tx)) error {
	r.lockAll()
	err := r.checkComplete()
	if err == nil && last != nil {
		last(r.tx)
	}
	tx := r.tx
	r.tx = nil
	tx.reset() // what a record has left that failed
	tx.compact()
	tx.SetActiveExpire(!r.expiryOff)
	tx.Commit()
	return err
}

// checkComplete fails if elements of a key are missing.
func (r *Recovery) checkComplete() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for b, n := range r.unfinished {
		return fmt.Errorf("%d of the elements of %q are missing: %w", n, b.Key(), ErrMalformed)
	}
	return nil
}

// lockAll makes the recovery hold the whole store.
func (r *Recovery) lockAll() {
	if r.tx != nil {
		return
	}
	r.tx = r.eng.beginAll(false)
	r.tx.replaying, r.tx.logging, r.tx.listeners = true, false, nil
	r.tx.setPosition(r.tx.Position())
}

// setPosition says what the number of the last transaction was. The transaction holds
// the whole store.
func (tx *Tx) setPosition(p int64) {
	for _, s := range tx.held {
		s.beginWrite()
		s.commits, s.seq = 0, 0
	}
	j := &tx.eng.journal
	j.epoch.Add(1)
	if to := j.attached(); to != nil {
		to.Lock()
		defer to.Unlock()
	}
	j.seq = p
}

// SetPosition says what the position is, before transactions or records follow: the
// next one has the number behind it.
func (e *Engine) SetPosition(p int64) {
	tx := e.beginAll(false)
	defer tx.Commit()
	tx.setPosition(p)
}

// compactEvery is after how many records memory that was freed is given back.
const compactEvery = 256

// replay is what a recovery keeps from record to record.
type replay struct {
	tx       *Tx // holds the whole store once records are replayed
	in       effect.Reader
	records  int
	replInfo effect.ReplInfo
}

// Replay does what a record's transaction did, whose number is the one behind that of
// the last. The record is borrowed for the call. Load was called before, if at all.
// ErrMalformed is of a record that cannot be, in this place at least.
func (r *Recovery) Replay(rec Record) error {
	if r.tx == nil {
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
	j, tx := &r.eng.journal, r.tx
	if rec.Seq != j.seq+1 {
		return fmt.Errorf("it comes behind %d: %w", j.seq, ErrMalformed)
	}
	tx.SetNow(rec.Clock)
	r.in.Reset(rec.Effects)
	placed, changes := false, tx.changes
	for ef, ok := r.in.Next(); ok; ef, ok = r.in.Next() {
		if err := tx.Apply(ef); err != nil {
			return err
		}
		placed = r.replInfo.Update(ef)
	}
	if !placed {
		r.replInfo.Outdated = true
	} else if tx.changes != changes {
		r.replInfo.Wrote = r.replInfo.Offset
	}
	if err := r.in.Err(); err != nil {
		return err
	}
	j.seq++
	tx.reset()
	tx.ResetArena()
	if r.records++; r.records%compactEvery == 0 {
		tx.compact()
	}
	return nil
}
