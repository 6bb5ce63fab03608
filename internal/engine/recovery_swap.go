package engine

// NewTemp makes an empty engine with the same options and configuration, for a content
// that SwapData is to take over. Its keys do not expire by themselves.
func (e *Engine) NewTemp() *Engine {
	n := New(Options{Stripes: len(e.stripes), Databases: len(e.counts), Clock: e.clock, Seed: e.seed, Replica: e.replica.Load(), ExactExpiry: e.expiryOffset != 0})
	n.Configure(func(c *Config) {
		*c = *e.Config()
		c.frequencies = nil // which are not to be shared
	})
	n.timer.off.Store(true)
	return n
}

// SwapData puts the content and the position of another engine, a NewTemp that nobody else
// uses, in the place of all there is, and closes the other one. To others it is one
// transaction on the whole store, but one without number or record. Watches of keys that
// were there or are, are dirty; whoever waits for one that is, is served; trackers are
// told that all keys may have changed. Cuts that are open go on with what was there.
// ErrSnapshotInProgress if the other engine has an open cut, ErrIncompatible if it is another one. O(stripes * databases).
func (e *Engine) SwapData(from *Engine) error { return e.SwapDataAt(from, nil) }

// SwapDataAt is SwapData at a position that at says, unless it is nil, while the whole store
// is held. An error of at changes nothing, and leaves the other engine as it was.
func (e *Engine) SwapDataAt(from *Engine, at func(*Tx) (position int64, err error)) error {
	if len(e.stripes) != len(from.stripes) || len(e.counts) != len(from.counts) {
		return ErrIncompatible
	}
	select {
	case from.snapshotSem <- struct{}{}:
	default:
		return ErrSnapshotInProgress
	}
	tx, other := e.beginAll(false), from.beginAll(false)
	position := other.Position()
	if at != nil {
		var err error
		if position, err = at(tx); err != nil {
			other.unlock()
			tx.unlock()
			<-from.snapshotSem
			return err
		}
	}
	tx.untrackAll()
	tx.signalAll()
	for i := range e.stripes {
		e.stripes[i].takeData(&from.stripes[i])
	}
	for db := range e.counts {
		e.counts[db].Store(from.counts[db].Swap(0))
	}
	e.libraries.Store(from.libraries.Load())
	e.addMemory(from.memory.Swap(0) - e.memory.Load())
	e.copyFrequencies(from)
	e.lastSnapshotID = max(e.lastSnapshotID, from.lastSnapshotID) // boxes know which have read them
	reloaded := position == tx.Position()
	tx.setPosition(position)
	if tx.notifyReplaced(); !reloaded {
		tx.Replaced()
	}
	other.unlock()
	tx.signalAll()
	e.timer.arm(tx.nextExpiry())
	tx.publish()
	tx.unlock()
	from.Close()
	return nil
}

// signalAll touches every key that somebody watches or waits for and that is there.
func (tx *Tx) signalAll() {
	for _, s := range tx.held {
		for db := range tx.eng.counts {
			tx.signalDB(s, db)
		}
	}
}

// takeData puts what another stripe holds in the place of what there is, whose spaces stay
// with the cuts that read them.
func (s *stripe) takeData(from *stripe) {
	s.beginWrite()
	from.beginWrite()
	s.viewStale, from.viewStale = true, true
	s.spaces, from.spaces = from.spaces, nil
	for _, sp := range s.spaces {
		s.needsCompaction = s.needsCompaction || sp != nil && s.sparse(sp)
	}
}

// copyFrequencies takes over what a TinyLFU policy knows of the other engine's keys: their marks
// are times of its stripes.
func (e *Engine) copyFrequencies(from *Engine) {
	own, uses := e.config.Load().frequencies, from.config.Load().frequencies
	if own != nil && uses != nil {
		copy(own, uses)
	}
}
