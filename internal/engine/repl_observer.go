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
	At    []int64 // the position up to which each has everything, or NothingYet
	First int64   // the position of the oldest record that is kept
	Bytes int64   // of memory that the records take
	Room  int64   // that they may take while everybody keeps up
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
	return tx.connect()
}

// connect makes transactions be numbered by the journal and the observer that there are, or
// each stripe count its own if there is neither.
func (tx *Tx) connect() (position int64) {
	j := &tx.eng.journal
	j.era.Add(1)
	if old := j.attached(); old != nil {
		old.Lock()
		defer old.Unlock()
	}
	for _, s := range tx.held {
		s.change() // of its position
		j.seq += s.commits
		s.commits, s.seq = 0, 0
	}
	to := j.both(tx.eng)
	tx.logging = to != nil
	if to == nil {
		j.to.Store(nil)
	} else {
		j.to.Store(&to)
	}
	return j.seq
}

// both is one journal for main and observer, nil if nobody takes records.
func (j *journal) both(e *Engine) Journal {
	switch {
	case j.observer == nil && j.main == nil && j.relay.Load() != nil:
		return new(timeless)
	case j.observer == nil:
		return j.main
	case j.main == nil:
		return e.Tap(j.observer.Record)
	}
	return &observed{j.main, j.observer}
}

// timeless numbers records for the relay alone, which has no use for their time.
type timeless struct {
	tap
	put []byte // see relayPut
}

func (*timeless) Now() int64 { return 0 }

// observed is a journal with an observer beside it.
type observed struct {
	Journal
	observer Observer
}

func (o *observed) Record(r Record) {
	o.Journal.Record(r)
	o.observer.Record(r)
}

// tellObserver tells it that Refill has been there.
func (tx *Tx) tellObserver() {
	if o := tx.eng.journal.observer; o != nil {
		o.Replaced(tx.eng.journal.seq)
	}
}
