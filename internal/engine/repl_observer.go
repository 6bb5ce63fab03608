package engine

// Observer is told of every record, beside the journal and in its order, for those who
// follow the engine. It has no say.
type Observer interface {
	// Record takes the next record, as Journal.Record does and with the same locks held.
	Record(Record)
	// Replaced is told that the content is another one from now on, at a position that
	// no record has led to. The whole store is held.
	Replaced(position int64)
	// Followers tells of those who follow now.
	Followers() Followers
}

// Followers are those who follow an engine, and what is kept for them.
type Followers struct {
	Positions []int64 // the position up to which each has everything, or NoPosition
	First     int64   // the position of the oldest record that is kept
	Bytes     int64   // of memory that the records take
	Capacity  int64   // that they may take while everybody keeps up
}

// Followers tells of those who follow the engine; kept is false while no records are kept
// for any. The transaction holds the whole store.
func (tx *Tx) Followers() (f Followers, kept bool) { return tx.eng.journal.followers() }

// Followers is Tx.Followers outside a transaction. It waits for no script and no Update.
func (e *Engine) Followers() (f Followers, kept bool) {
	e.all[0].inspect(func() { f, kept = e.journal.followers() })
	return f, kept
}

// followers needs any one stripe, because the observer changes under all of them.
func (j *journal) followers() (f Followers, kept bool) {
	if o := j.observer; o != nil {
		return o.Followers(), true
	}
	return f, false
}

// Follow hands every record from now on to an observer, and returns the position of the last
// transaction before it. There is one at a time; nil ends it. The transaction holds
// the whole store and has changed nothing yet.
func (tx *Tx) Follow(o Observer) (position int64) {
	tx.eng.journal.observer = o
	return tx.connectJournal()
}

// connectJournal makes transactions be numbered by the journal and the observer that there are, or
// each stripe count its own if there is neither.
func (tx *Tx) connectJournal() (position int64) {
	j := &tx.eng.journal
	j.epoch.Add(1)
	if old := j.attached(); old != nil {
		old.Lock()
		defer old.Unlock()
	}
	for _, s := range tx.held {
		s.beginWrite() // of its position
		j.seq += s.commits
		s.commits, s.seq = 0, 0
	}
	to := j.combined(tx.eng)
	tx.logging = to != nil
	if to == nil {
		j.to.Store(nil)
	} else {
		j.to.Store(&to)
	}
	return j.seq
}

// combined is one journal for main and observer, nil if nobody takes records.
func (j *journal) combined(e *Engine) Journal {
	switch {
	case j.observer == nil && j.main == nil && j.relay.Load() != nil:
		return new(relayJournal)
	case j.observer == nil:
		return j.main
	case j.main == nil:
		return e.Tap(j.observer.Record)
	}
	return &observedJournal{j.main, j.observer}
}

// relayJournal numbers records for the relay alone, which has no use for their time.
type relayJournal struct {
	tap
	put []byte // see relayPut
}

func (*relayJournal) Now() int64 { return 0 }

// observedJournal is a journal with an observer beside it.
type observedJournal struct {
	Journal
	observer Observer
}

func (o *observedJournal) Record(r Record) {
	o.Journal.Record(r)
	o.observer.Record(r)
}

// notifyReplaced tells it that SwapData has been there.
func (tx *Tx) notifyReplaced() {
	if o := tx.eng.journal.observer; o != nil {
		o.Replaced(tx.eng.journal.seq)
	}
}
