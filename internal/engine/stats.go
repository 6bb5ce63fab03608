package engine

// Stats are counters since the engine was made or ResetStats.
type Stats struct {
	Hits, Misses     int64 // lookups of keys by reading commands
	Expired, Evicted int64 // keys deleted by time or for room
	Waiting          int64 // callers parked in blocking operations
	LazyFreed        int64 // see Tx.CountLazyFreed
}

// Stats sums the counters of all stripes, one after another. It waits for nobody's code.
func (e *Engine) Stats() Stats {
	t := Stats{Waiting: e.waiting.Load(), LazyFreed: e.freed.Load()}
	t.addOptimisticReads(e)
	for _, s := range e.all {
		l := s.lockMeta()
		t.add(&s.stats)
		s.unlockMeta(l)
	}
	return t
}

// Stats is Engine.Stats inside a transaction that holds the whole store.
func (tx *Tx) Stats() Stats {
	t := Stats{Waiting: tx.eng.waiting.Load(), LazyFreed: tx.eng.freed.Load()}
	t.addOptimisticReads(tx.eng)
	for _, s := range tx.held {
		t.add(&s.stats)
	}
	return t
}

func (t *Stats) add(s *stats) {
	t.Hits += s.hits
	t.Misses += s.misses
	t.Expired += s.expired
	t.Evicted += s.evicted
}

func (t *Stats) addOptimisticReads(e *Engine) {
	for i := range e.readStats {
		t.Hits += e.readStats[i].hits().Load()
		t.Misses += e.readStats[i].misses().Load()
	}
}

// ResetStats sets the counters to 0. The transaction holds the whole store.
func (tx *Tx) ResetStats() {
	for _, s := range tx.held {
		s.stats = stats{}
	}
	for i := range tx.eng.readStats {
		tx.eng.readStats[i].hits().Store(0)
		tx.eng.readStats[i].misses().Store(0)
	}
	tx.eng.freed.Store(0)
}

// ttlSamples is how many deadlines are looked at to estimate their average.
const ttlSamples = 64

// Keyspace is what one database holds.
type Keyspace struct {
	Keys     int64
	Volatile int64 // keys with a deadline
	AvgTTL   int64 // estimated mean of the time they have left, in milliseconds
}

// TableBytes is how many bytes are accounted for what finds the database's keys, and those that
// expire.
func (k Keyspace) TableBytes() int64 { return k.Keys*EntryOverhead + k.HeapBytes() }

// HeapBytes is the part of Table that the deadlines have.
func (k Keyspace) HeapBytes() int64 { return k.Volatile * heapItemSize }

// Keyspace describes a database. The transaction holds the whole store.
func (tx *Tx) Keyspace(db int) Keyspace {
	sum := keyspaceSum{now: tx.Now()}
	for _, s := range tx.held {
		sum.add(s.space(db))
	}
	return sum.result(tx.eng.Len(db))
}

// Keyspace describes a database, reading one stripe after another. It waits for no script and no Update.
func (e *Engine) Keyspace(db int) Keyspace {
	if e.Len(db) == 0 {
		return Keyspace{}
	}
	sum := keyspaceSum{now: e.Now()}
	for _, s := range e.all {
		s.inspect(func() { sum.add(s.space(db)) })
	}
	return sum.result(e.Len(db))
}

// keyspaceSum adds up the spaces of one database.
type keyspaceSum struct {
	now, volatile int64
	ttl, samples  int64
}

func (k *keyspaceSum) add(sp *space) {
	if sp == nil {
		return
	}
	k.volatile += sp.volatile
	for _, r := range sp.expiries.refs {
		if k.samples == ttlSamples {
			break
		}
		if at := sp.keys.entry(r).Deadline(); at != 0 {
			k.ttl += max(at-k.now, 0)
			k.samples++
		}
	}
}

func (k *keyspaceSum) result(keys int64) Keyspace {
	return Keyspace{Keys: keys, Volatile: k.volatile, AvgTTL: k.ttl / max(k.samples, 1)}
}
