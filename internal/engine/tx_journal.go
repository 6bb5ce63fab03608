package engine

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
)

// Record is one committed transaction: its sequence number, its time, and its effects in the encoding of package
// effect. A function that receives a Record must not modify Effects, and must not retain them unless [Record.Large]
// permits it.
type Record struct {
	Seq     int64
	Clock   int64 // Unix ms
	Effects []byte
	Expired bool // the transaction has only expired or evicted keys
	Shared  bool // the Journal is not the only receiver
}

// Large reports whether r is too large to be copied while the journal is locked. The engine never reuses the memory
// of a large record, so the Journal, the Observer and the Propagator may all retain its effects. Unless the record
// is Shared, the Journal owns them.
func (r *Record) Large() bool { return len(r.Effects) > maxRetainedBytes }

// A Journal receives the record of every transaction that changes data. It also controls when a write may begin,
// and when a result may be exposed.
type Journal interface {
	// The engine locks the journal while it numbers a record and passes it on. The lock is taken after the
	// stripes, and before the locks of the Observer and the Propagator.
	sync.Locker
	// Record receives the next record. It must copy any data that it retains, unless the record is large. It must
	// return quickly, and must not call the engine.
	Record(Record)
	// Now returns the time in Unix milliseconds, for a transaction that did not read the clock itself. It is called
	// while the journal is locked.
	Now() int64
	// Admit is called before a call that may write locks its keys. It may block, and an error rejects the call.
	Admit(ctx context.Context) error
	// AwaitCommit waits until the data at m is durable enough to be exposed. No lock is held. If it fails, the
	// caller must return that error, and not the result or the error of its transaction. Only a [NotDurableError] is
	// returned together with the result.
	AwaitCommit(ctx context.Context, m CommitPoint) error
	// MustWait reports whether AwaitCommit may block for m or, if m is zero, whether Admit may block or fail.
	// It must not block, and may be called while stripes are held.
	MustWait(m CommitPoint) bool
}

// CommitPoint identifies the last change that a transaction made or could have seen. It is zero for a transaction
// that involves no journal.
type CommitPoint struct {
	Position int64
	Wrote    bool // the transaction made the change itself
	FlushAll bool // the transaction deleted all keys; see OnFlushAll
}

// Merge returns a commit point that covers both m and o.
func (m CommitPoint) Merge(o CommitPoint) CommitPoint {
	return CommitPoint{max(m.Position, o.Position), m.Wrote || o.Wrote, m.FlushAll || o.FlushAll}
}

// journal assigns sequence numbers to transactions. While no Journal is attached, each stripe counts its own
// commits, and the position is their sum. Otherwise numbers are assigned under the Journal's lock.
type journal struct {
	to         atomic.Pointer[Journal]    // main, observer or both; written under all stripes and the old Journal's lock
	epoch      atomic.Int64               // incremented when the Journal is replaced or the position is set
	main       Journal                    // see Attach; guarded by all stripes
	floor      int64                      // the position of a stripe without changes; see Lead
	observer   Observer                   // see Follow; guarded by all stripes
	propagator atomic.Pointer[Propagator] // see Tx.SetPropagating; written under all stripes

	_   [64]byte // keeps seq, which every logged write changes, in its own cache line
	seq int64    // guarded by the journal's lock, and by all stripes
	_   [56]byte
}

// attached returns the attached Journal, or nil. The result stays valid while the caller holds any stripe, because
// Attach holds all of them.
func (j *journal) attached() Journal {
	if to := j.to.Load(); to != nil {
		return *to
	}
	return nil
}

// assignSeq gives the transaction the next sequence number and passes its record to the journal. It does nothing if
// the transaction changed nothing.
func (tx *Tx) assignSeq() {
	if tx.changes == 0 && tx.removals == 0 {
		return
	}
	if tx.logging {
		seq := tx.eng.journal.commit(&tx.log, tx.commitTime(), tx.replaying, tx.changes > 0)
		for _, s := range tx.held {
			s.seq = seq
		}
	} else {
		tx.held[0].commits++
	}
	tx.eng.fireOnChange()
}

// commit assigns the next sequence number to a record with the given effects, passes the record to its receivers,
// and returns the number. now is the record's time in Unix milliseconds, or 0 to let the Journal choose it. replayed
// and wrote are as for [Propagator.Record]. commit may append to *effects. A Journal must be attached.
func (j *journal) commit(effects *[]byte, now int64, replayed, wrote bool) int64 {
	to := j.attached()
	to.Lock()
	defer to.Unlock()

	if now == 0 {
		now = to.Now()
	}
	j.seq++
	r := Record{Seq: j.seq, Clock: now, Effects: *effects, Expired: !wrote}
	if j.propagator.Load() != nil {
		*effects = j.propagate(r, replayed, wrote)
	} else {
		to.Record(r)
	}
	return j.seq
}

// commitPoint returns the commit point that AwaitCommit must wait for before the transaction's results are exposed.
// Sequence numbers are recorded per stripe, not per key, so it is the latest change in any stripe that the
// transaction holds, even a change to a key that it did not access. wrote says whether the transaction itself
// changed data.
func (tx *Tx) commitPoint(wrote bool) CommitPoint {
	point := CommitPoint{Wrote: wrote}
	for _, s := range tx.held {
		point.Position = max(point.Position, s.seq)
	}
	return point
}

// Attach passes every later record to the given journal, and returns the position of the last transaction before
// them. At most one journal is attached; nil detaches it.
//
// Attach has no context, so it is only for an engine without user transactions. Other callers use [Tx.Attach].
func (e *Engine) Attach(to Journal) (position int64) {
	tx, _ := e.BeginKeyless(context.Background(), true)
	defer tx.Commit()
	return tx.Attach(to)
}

// Attach is like [Engine.Attach] inside a transaction, which must hold all stripes and must not have changed
// anything.
func (tx *Tx) Attach(to Journal) (position int64) {
	tx.eng.journal.main = to
	return tx.connectJournal()
}

// Logging reports whether changes are currently passed to a log or to replicas.
func (e *Engine) Logging() bool { return e.journal.to.Load() != nil }

// Admit waits until a call that may write can begin, or returns the reason why writes are rejected, such as
// ErrReplica on a read-only replica. The caller must not hold a transaction.
func (e *Engine) Admit(ctx context.Context) error {
	if e.readOnly() {
		return e.ReplicaError()
	}
	if err := e.replErr.Load(); err != nil {
		return *err
	}
	if e.refusesSync(ctx) {
		return e.CheckSync(ctx)
	}
	return e.admitChange(ctx)
}

// Unrestricted reports whether nothing can reject or delay a call, as is true most of the time. The caller
// may then skip CheckBegin, Evict and Admit.
func (e *Engine) Unrestricted() bool {
	return e.config.Load().MaxMemory == 0 && e.slowPath.Load() == 0 && !e.blocksWrites() && e.journalAdmits()
}

// blocksWrites reports whether the engine is closed, or writes are paused or rejected because of the disk or
// replication.
func (e *Engine) blocksWrites() bool {
	return e.writePause.Load() != nil || e.diskErr.Load() != nil || e.replErr.Load() != nil || e.replica.Load() ||
		e.closed.Load()
}

// journalAdmits reports whether the journal, if one is attached, would admit a write immediately.
func (e *Engine) journalAdmits() bool {
	to := e.journal.to.Load()
	return to == nil || !(*to).MustWait(CommitPoint{})
}

// AdmitRecord waits until a replica may apply a log record from its primary, or returns the reason why it cannot.
// Like Admit, it waits while writes are paused or the journal delays them, and fails after a disk error. Unlike
// Admit, it does not fail because the engine is a replica or because of the state of replication.
//
// A replica also ignores a FullError. It cannot skip a record, so it would otherwise never reach the deletions that free
// the disk. AwaitCommit reports the records that are only in memory.
func (e *Engine) AdmitRecord(ctx context.Context) error {
	err := e.admitChange(ctx)
	if _, full := err.(*FullError); full { //nolint:errorlint // as in OnlyGrowth
		return nil
	}
	return err
}

// admitChange makes the checks that Admit and AdmitRecord share.
func (e *Engine) admitChange(ctx context.Context) error {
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

// AwaitCommit waits until the data that a transaction wrote or read is durable enough to be exposed. The caller must
// not hold a transaction.
//
// If the transaction only read, AwaitCommit gives up when ctx is done. If it wrote, AwaitCommit waits for the disk until
// ctx has been done for ctxcall.Grace, and its error is a [NotDurableError] or, on a cluster, matches ErrUnknown.
func (e *Engine) AwaitCommit(ctx context.Context, point CommitPoint) error {
	if point.Position == 0 && !point.FlushAll {
		return nil
	}
	return e.awaitCommit(ctx, point)
}

func (e *Engine) awaitCommit(ctx context.Context, point CommitPoint) error {
	if point.FlushAll {
		if f := e.onFlushAll.Load(); f != nil {
			if err := (*f)(ctx); err != nil {
				return err
			}
		}
	}
	if point.Position == 0 {
		return nil
	}
	if to := e.journal.attached(); to != nil {
		return to.AwaitCommit(ctx, point)
	}
	return nil
}

// MustWait reports whether AwaitCommit may block for point.
func (e *Engine) MustWait(point CommitPoint) bool {
	if point.FlushAll {
		return true
	}
	to := e.journal.attached()
	return to != nil && point.Position != 0 && to.MustWait(point)
}

// MustWaitToWrite reports whether Admit may block.
func (e *Engine) MustWaitToWrite() bool {
	return e.writePause.Load() != nil || !e.journalAdmits()
}

// Latest returns the commit point of the last transaction passed to the journal, or zero if no journal is attached.
func (e *Engine) Latest() (point CommitPoint) {
	for {
		to := e.journal.to.Load()
		if to == nil {
			return point
		}
		(*to).Lock()
		same := e.journal.to.Load() == to // otherwise another journal's lock guards seq
		if same {
			point.Position = e.journal.seq
		}
		(*to).Unlock()
		if same {
			return point
		}
	}
}

// Position returns the sequence number of the last committed transaction. It does not wait for user code.
// O(stripes) while no journal is attached.
func (e *Engine) Position() int64 {
	for {
		era := e.journal.epoch.Load()
		n := e.Latest().Position
		if e.journal.attached() == nil {
			n = e.sumCommits()
		}
		if era == e.journal.epoch.Load() {
			return n
		}
	}
}

// sumCommits returns the sequence number of the last transaction while no journal is attached. Stripes then count
// their commits separately, so it adds their counts to the last number that was assigned.
func (e *Engine) sumCommits() (n int64) {
	for i, s := range e.all {
		s.lock()
		if i == 0 {
			n = e.journal.seq
		}
		n += s.commits
		s.unlock()
	}
	return n
}

// Position returns the sequence number of the last committed transaction. The transaction must hold all stripes.
func (tx *Tx) Position() int64 {
	n := tx.eng.journal.seq
	for _, s := range tx.held {
		n += s.commits
	}
	return n
}

// Tap returns a Journal that passes each record to sink, and never delays or rejects a call.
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

// MarkFlushAll records that the transaction deletes all keys of all databases. See [Engine.OnFlushAll].
func (tx *Tx) MarkFlushAll() { tx.flushAll = true }

// OnFlushAll sets a function that AwaitCommit calls for a transaction that deleted all keys (FLUSHALL). A store
// that has snapshots but no log uses it to take a snapshot, because a restart would otherwise load the deleted keys
// from the previous one.
func (e *Engine) OnFlushAll(f func(ctx context.Context) error) { e.onFlushAll.Store(&f) }

// OnChange arranges for f to be called once, in its own goroutine, after the next transaction that changes data. It
// replaces any previous function; nil cancels the call.
func (e *Engine) OnChange(f func()) {
	if f == nil {
		e.onChange.Store(nil)
		return
	}
	e.onChange.Store(&f)
}

// fireOnChange runs the callback registered with OnChange, if any, in a new goroutine, and unregisters it so that
// it runs only once. It must be called after the position has advanced, so that a caller that reads the position after
// OnChange cannot miss the change in both places.
func (e *Engine) fireOnChange() {
	if e.onChange.Load() != nil { // the rest is separate so that this check is inlined
		e.runOnChange()
	}
}

func (e *Engine) runOnChange() {
	if f := e.onChange.Swap(nil); f != nil {
		go e.Contained("persistence", *f)()
	}
}

// PauseWrites makes Admit block, and so delays new writes, until release is called. Writes that have already passed
// Admit continue, and so do expiration and eviction. If writes are already paused, PauseWrites waits until that pause
// has been released, and fails if ctx is done first. The holder of that pause may be waiting for a transaction.
func (e *Engine) PauseWrites(ctx context.Context) (release func(), err error) {
	for !e.writePauseMu.TryLock() {
		other := e.writePause.Load()
		if other == nil { // the other pause is just beginning or ending
			runtime.Gosched()
			continue
		}
		select {
		case <-*other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	held := make(chan struct{})
	e.writePause.Store(&held)
	return func() {
		e.writePause.Store(nil)
		close(held)
		e.writePauseMu.Unlock()
	}, nil
}

// DiskError returns the error set by SetDiskError, or nil if there is none.
func (e *Engine) DiskError() error {
	if err := e.diskErr.Load(); err != nil {
		return *err
	}
	return nil
}

// SetDiskError makes Admit reject every write with err, because persistence has failed. A nil err clears the
// condition.
func (e *Engine) SetDiskError(err error) { e.diskErr.Store(errorPointer(err)) }

// SetReplError makes Admit reject every write with err because of the state of replication. It is independent of
// SetDiskError. A nil err clears the condition.
func (e *Engine) SetReplError(err error) { e.replErr.Store(errorPointer(err)) }

func errorPointer(err error) *error {
	if err == nil {
		return nil
	}
	return &err
}
