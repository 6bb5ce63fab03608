package engine

import (
	"context"
	"sync"
	"sync/atomic"
)

// Record is one committed transaction: its number, the time it saw, and its
// effects in the layout of package effect. Effects are borrowed for the call.
type Record struct {
	Seq     int64
	Clock   int64 // unix ms
	Effects []byte
}

// Journal is told of every transaction that changed something, and has a say in when
// it may begin and be shown.
type Journal interface {
	// The journal is locked while a record is numbered and handed over: a leaf lock,
	// taken under those of keys.
	sync.Locker
	// Record takes the next record. It copies what it keeps, returns quickly, and never
	// calls the engine.
	Record(Record)
	// Now is the time, in unix milliseconds, for a transaction that did not have to
	// know it. It is called while the journal is locked.
	Now() int64
	// Admit is asked before a call that may write has its keys. It may wait, and an
	// error refuses the call.
	Admit(ctx context.Context) error
	// AwaitCommit waits until what stands at a mark may be shown to whoever asked for it.
	// Nothing is locked. An error is one of a call that wrote, whose change stands.
	AwaitCommit(ctx context.Context, m CommitPoint) error
	// MustWait reports whether Settle, or Admit for the zero Mark, may have to wait.
	MustWait(m CommitPoint) bool
}

// CommitPoint is what a transaction leads to when it ends: the last change that it made or can
// have seen. The zero Mark is of a transaction that no journal has to do with.
type CommitPoint struct {
	Position int64
	Wrote    bool // the change is its own
	FlushAll bool // it has deleted all there was, see OnFlushAll
}

// Merge is what two transactions lead to together.
func (m CommitPoint) Merge(o CommitPoint) CommitPoint {
	return CommitPoint{max(m.Position, o.Position), m.Wrote || o.Wrote, m.FlushAll || o.FlushAll}
}

// journal numbers transactions. While no one is attached each stripe counts its own,
// and the position is their sum; with one its lock gives the numbers.
type journal struct {
	to       atomic.Pointer[Journal] // main, observer or both; changed under all stripes and its lock
	seq      int64                   // guarded by the journal's lock, and by all stripes
	epoch    atomic.Int64            // grows when who numbers transactions changes, or the position
	main     Journal                 // see Attach; guarded by all stripes
	observer Observer                // see Follow; guarded by all stripes
	relay    atomic.Pointer[Relay]   // see SetRelaying; changed under all stripes
}

// attached is the journal, nil for none. Under a stripe's lock the answer holds until
// it is given back, as Attach holds all of them.
func (j *journal) attached() Journal {
	if to := j.to.Load(); to != nil {
		return *to
	}
	return nil
}

// assignSeq gives the transaction its place in the total order and hands its record
// to the journal.
func (tx *Tx) assignSeq() {
	if tx.changes == 0 && tx.removals == 0 {
		return
	}
	tx.eng.fireOnChange()
	if !tx.logging {
		tx.held[0].commits++
		return
	}
	j := &tx.eng.journal
	to := j.attached()
	to.Lock()
	defer to.Unlock()
	if tx.now == 0 {
		tx.now = to.Now()
	}
	j.seq++
	seq := j.seq
	if r, relay := (Record{Seq: seq, Clock: tx.now, Effects: tx.log}), j.relay.Load(); relay != nil {
		tx.relay(*relay, r)
	} else {
		to.Record(r)
	}
	for _, s := range tx.held {
		s.seq = seq
	}
}

// commitPoint is what the transaction leads to. A change of a stripe that it holds can be seen,
// whatever keys it asked for.
func (tx *Tx) commitPoint(wrote bool) CommitPoint {
	m := CommitPoint{Wrote: wrote}
	for _, s := range tx.held {
		m.Position = max(m.Position, s.seq)
	}
	return m
}

// Attach hands every record from now on to a journal and returns the position of the
// last transaction before it. Only one is attached at a time; nil detaches it.
func (e *Engine) Attach(to Journal) (position int64) {
	tx := e.beginAll(false)
	defer tx.Commit()
	return tx.Attach(to)
}

// Attach is Engine.Attach inside a transaction that holds the whole store and has
// changed nothing yet.
func (tx *Tx) Attach(to Journal) (position int64) {
	tx.eng.journal.main = to
	return tx.connectJournal()
}

// Admit asks the journal, if there is one, whether a call that may write can begin. The
// caller holds no transaction. On a replica it cannot: ErrReplica.
func (e *Engine) Admit(ctx context.Context) error {
	if e.readOnly() {
		return ErrReplica
	}
	if err := e.replErr.Load(); err != nil {
		return *err
	}
	return e.AdmitRecord(ctx)
}

// Unrestricted reports whether there is nothing that could keep a call from beginning, as is so
// for most stores in memory: then nobody has to ask CheckBegin, MakeRoom and Admit.
func (e *Engine) Unrestricted() bool { return e.config.Load().MaxMemory == 0 && e.unrestricted() }

// unrestricted is Unrestricted for who has looked whether there is room.
func (e *Engine) unrestricted() bool {
	return e.journal.to.Load() == nil && e.acceptsWrites()
}

// acceptsWrites is unhindered but for the journal.
func (e *Engine) acceptsWrites() bool {
	return e.slowPath.Load() == 0 && e.writePause.Load() == nil && e.diskErr.Load() == nil && e.replErr.Load() == nil && !e.replica.Load()
}

// AdmitRecord is Admit for a record that a replica is to apply.
func (e *Engine) AdmitRecord(ctx context.Context) error {
	if held := e.writePause.Load(); held != nil {
		select {
		case <-*held:
		case <-e.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := e.Err(); err != nil {
			return err
		}
	}
	if err := e.diskErr.Load(); err != nil {
		return *err
	}
	if to := e.journal.attached(); to != nil {
		return to.Admit(ctx)
	}
	return nil
}

// AwaitCommit waits until what a transaction did and saw may be shown: it returns an error if
// the transaction has changed something of which it is not known whether it will last.
// The caller holds no transaction.
func (e *Engine) AwaitCommit(ctx context.Context, m CommitPoint) error {
	if m.FlushAll {
		if f := e.onFlushAll.Load(); f != nil {
			if err := (*f)(ctx); err != nil {
				return err
			}
		}
	}
	if m.Position == 0 {
		return nil
	}
	if to := e.journal.attached(); to != nil {
		return to.AwaitCommit(ctx, m)
	}
	return nil
}

// MustWait reports whether Settle may have to wait.
func (e *Engine) MustWait(m CommitPoint) bool {
	if m.FlushAll {
		return true
	}
	to := e.journal.attached()
	return to != nil && m.Position != 0 && to.MustWait(m)
}

// MustWaitToWrite reports whether Admit may have to wait.
func (e *Engine) MustWaitToWrite() bool {
	to := e.journal.attached()
	return e.writePause.Load() != nil || to != nil && to.MustWait(CommitPoint{})
}

// Latest is the mark of the last transaction that the journal was told of.
func (e *Engine) Latest() (m CommitPoint) {
	for {
		to := e.journal.to.Load()
		if to == nil {
			return m
		}
		(*to).Lock()
		same := e.journal.to.Load() == to // or else the number is under another's lock
		if same {
			m.Position = e.journal.seq
		}
		(*to).Unlock()
		if same {
			return m
		}
	}
}

// Position is the number of the last committed transaction. It waits for nobody's code.
// O(stripes) while no journal is attached.
func (e *Engine) Position() int64 {
	for {
		era, n := e.journal.epoch.Load(), e.Latest().Position
		if e.journal.attached() == nil {
			n = e.sumCommits()
		}
		if era == e.journal.epoch.Load() {
			return n
		}
	}
}

// sumCommits adds up what the stripes have counted.
func (e *Engine) sumCommits() (n int64) {
	for i, s := range e.all {
		l := s.lockMeta()
		if i == 0 {
			n = e.journal.seq
		}
		n += s.commits
		s.unlockMeta(l)
	}
	return n
}

// Position is Engine.Position inside a transaction that holds the whole store.
func (tx *Tx) Position() int64 {
	n := tx.eng.journal.seq
	for _, s := range tx.held {
		n += s.commits
	}
	return n
}

// Tap is a journal that hands records to a function and has no say.
func (e *Engine) Tap(sink func(Record)) Journal { return &tap{eng: e, sink: sink} }

type tap struct {
	sync.Mutex
	eng  *Engine
	sink func(Record)
}

func (t *tap) Record(r Record)                                { t.sink(r) }
func (t *tap) Now() int64                                     { return t.eng.Now() }
func (t *tap) Admit(context.Context) error                    { return nil }
func (t *tap) AwaitCommit(context.Context, CommitPoint) error { return nil }
func (t *tap) MustWait(CommitPoint) bool                      { return false }

// MarkFlushAll says that the transaction deletes all keys of all databases.
func (tx *Tx) MarkFlushAll() { tx.flushAll = true }

// OnFlushAll makes f a part of Settle for a transaction that has deleted all there was: what
// is kept of it should not come back.
func (e *Engine) OnFlushAll(f func(ctx context.Context) error) { e.onFlushAll.Store(&f) }

// OnChange calls f once, in a goroutine of its own, after the next transaction that
// changes something; nil calls nobody. Only the last f is called.
func (e *Engine) OnChange(f func()) {
	if f == nil {
		e.onChange.Store(nil)
		return
	}
	e.onChange.Store(&f)
}

// fireOnChange calls whoever waits for a change.
func (e *Engine) fireOnChange() {
	if f := e.onChange.Load(); f != nil && e.onChange.CompareAndSwap(f, nil) {
		go e.Contained("persistence", *f)()
	}
}

// PauseWrites makes Admit wait until release is called. Calls that were admitted before go on,
// and so does what the engine does by itself. A second caller waits for the first.
func (e *Engine) PauseWrites() (release func()) {
	e.writePauseMu.Lock()
	held := make(chan struct{})
	e.writePause.Store(&held)
	return func() {
		e.writePause.Store(nil)
		close(held)
		e.writePauseMu.Unlock()
	}
}

// DiskError is why calls that write are refused, nil if they are not.
func (e *Engine) DiskError() error {
	if err := e.diskErr.Load(); err != nil {
		return *err
	}
	return nil
}

// SetDiskError makes Admit refuse every call with an error, until it is nil.
func (e *Engine) SetDiskError(err error) { e.diskErr.Store(errorPointer(err)) }

// SetReplError is SetDiskError for reasons of replication, which come and go apart from those of the disk.
func (e *Engine) SetReplError(err error) { e.replErr.Store(errorPointer(err)) }

func errorPointer(err error) *error {
	if err == nil {
		return nil
	}
	return &err
}
