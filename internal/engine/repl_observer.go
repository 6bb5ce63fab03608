package engine

// An Observer receives every record, in the same order as the journal, on behalf of the engine's followers. Unlike
// a Journal, it cannot delay or reject a transaction.
type Observer interface {
	// Record receives the next record. The rules and locks are those of Journal.Record.
	Record(Record)
	// Replaced is called when all data has been replaced, so that position does not follow from the earlier
	// records. All stripes are held.
	Replaced(position int64)
	// Followers returns the state of the current followers.
	Followers() Followers
}

// Followers describes the followers of an engine and the backlog retained for them.
type Followers struct {
	Positions []int64 // the acknowledged position of each follower, or NoPosition
	First     int64   // the position of the oldest retained record
	Bytes     int64   // memory used by the retained records
	Capacity  int64   // memory that the records may use while all followers keep up
}

// Followers returns the state of the engine's followers. kept is false if the engine retains no replication backlog
// for followers. The transaction must hold all stripes.
func (tx *Tx) Followers() (f Followers, kept bool) { return tx.eng.journal.followers() }

// Followers returns the state of the engine's followers. kept is false if the engine retains no replication backlog
// for followers. It does not wait for scripts or user transactions.
func (e *Engine) Followers() (f Followers, kept bool) {
	e.all[0].inspect(func() { f, kept = e.journal.followers() })
	return f, kept
}

// followers returns the state of the engine's followers, as reported by j.observer, which feeds them. kept is false
// if there is no observer. The caller must hold at least one stripe. That keeps j.observer from changing, because a
// change requires all stripes.
func (j *journal) followers() (f Followers, kept bool) {
	if o := j.observer; o != nil {
		return o.Followers(), true
	}
	return f, false
}

// Follow makes o receive the log record of every later transaction, and returns the sequence number of the last
// transaction before them. There is at most one Observer; nil removes it. The transaction must hold all stripes and
// must not have changed anything.
func (tx *Tx) Follow(o Observer) (position int64) {
	tx.eng.journal.observer = o
	return tx.connectJournal()
}

// connectJournal routes the records of later commits to their current receivers: the attached Journal, the Observer
// that feeds followers, and the Propagator that feeds Redis-protocol replicas. It must be called when one of them
// changes. If there is no receiver, each stripe just counts its own commits. It returns the last sequence number.
// The transaction must hold all stripes.
func (tx *Tx) connectJournal() (position int64) {
	journal := &tx.eng.journal

	// Engine.Position sums the stripes one at a time. The new epoch makes it start again, instead of missing the
	// commits that move to journal.seq below.
	journal.epoch.Add(1)

	// Latest reads journal.seq under the old journal's lock alone. That lock is held until journal.to has changed, so
	// that Latest notices when it no longer guards the number.
	if old := journal.attached(); old != nil {
		old.Lock()
		defer old.Unlock()
	}

	// The stripes' commits are added so that the numbering continues. Their positions are reset, because a reader
	// must not wait for a record that the new journal never received.
	for _, s := range tx.held {
		s.beginWrite() // the position in the seqlock changes
		journal.seq += s.commits
		s.commits = 0
		s.seq = journal.floor
	}

	// The transaction chose whether to log when it began, and may still make changes after this call.
	to := journal.combined(tx.eng)
	tx.logging = to != nil
	if to == nil {
		journal.to.Store(nil)
	} else {
		journal.to.Store(&to)
	}
	return journal.seq
}

// combined returns one Journal that passes each record to both j.main and j.observer, or to whichever is set. It
// returns nil if neither they nor Redis-protocol replication need records.
func (j *journal) combined(e *Engine) Journal {
	switch {
	case j.observer == nil && j.main == nil && j.propagator.Load() != nil:
		// Transactions record effects only while a Journal is attached, and its lock orders their records.
		return new(propagatorJournal)
	case j.observer == nil:
		return j.main
	case j.main == nil:
		return e.Tap(j.observer.Record)
	}
	return &observedJournal{j.main, j.observer}
}

// propagatorJournal is the Journal used when only the Propagator receives records. It does not read the clock, because the
// Propagator ignores their time.
type propagatorJournal struct{ tap }

func (*propagatorJournal) Now() int64 { return 0 }

// observedJournal is a Journal that also passes each record to an observer.
type observedJournal struct {
	Journal
	observer Observer
}

func (o *observedJournal) Record(r Record) {
	r.Shared = true
	o.Journal.Record(r)
	o.observer.Record(r)
}

// notifyReplaced informs the Observer that feeds the engine's followers, if there is one, that SwapData has
// replaced all data.
func (tx *Tx) notifyReplaced() {
	if o := tx.eng.journal.observer; o != nil {
		o.Replaced(tx.eng.journal.seq)
	}
}
