package engine

// Stats holds counters since the engine was created or ResetStats was last called.
type Stats struct {
	Hits, Misses     int64 // key lookups by read commands
	Expired, Evicted int64 // keys deleted by expiration and by eviction
	ExpiredFields    int64 // hash fields deleted by expiration
	Waiting          int64 // callers parked in blocking operations
	Tasks            int64 // calls of Contain that have not returned
	LazyFreed        int64 // see Tx.CountLazyFreed
}

// Stats returns the sum of the counters of all stripes, which it reads one at a time. It does not wait for scripts or
// user transactions.
func (e *Engine) Stats() Stats {
	t := e.unstripedStats()
	for _, s := range e.all {
		s.lock()
		t.add(&s.stats)
		s.unlock()
	}
	return t
}

// Stats returns the sum of the counters of all stripes, which the transaction must hold.
func (tx *Tx) Stats() Stats {
	t := tx.eng.unstripedStats()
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

// unstripedStats returns the counters that do not belong to a stripe, including those of optimistic reads.
func (e *Engine) unstripedStats() Stats {
	t := Stats{
		Waiting:       e.waiting.Load(),
		Tasks:         e.tasks.Load(),
		LazyFreed:     e.freed.Load(),
		ExpiredFields: e.expiredFields.Load(),
	}
	for i := range e.readStats {
		t.Hits += e.readStats[i].hits().Load()
		t.Misses += e.readStats[i].misses().Load()
	}
	return t
}

// ResetStats sets the counters to 0. The transaction must hold all stripes.
func (tx *Tx) ResetStats() {
	for _, s := range tx.held {
		s.stats = stats{}
	}
	for i := range tx.eng.readStats {
		tx.eng.readStats[i].hits().Store(0)
		tx.eng.readStats[i].misses().Store(0)
	}
	tx.eng.freed.Store(0)
	tx.eng.expiredFields.Store(0)
}

// ttlSamples is the number of keys sampled to estimate the average TTL.
const ttlSamples = 64

// Keyspace holds the statistics of one database.
type Keyspace struct {
	Keys     int64
	Volatile int64 // keys with a TTL
	AvgTTL   int64 // estimated mean TTL, in milliseconds
}

// TableBytes returns the bytes accounted to the database's hash table and expiry heap.
func (k Keyspace) TableBytes() int64 { return k.Keys*EntryOverhead + k.HeapBytes() }

// HeapBytes returns the bytes accounted to the database's expiry heap.
func (k Keyspace) HeapBytes() int64 { return k.Volatile * heapItemSize }

// Keyspace returns the statistics of db. The transaction must hold all stripes.
func (tx *Tx) Keyspace(db int) Keyspace {
	sum := keyspaceSum{now: tx.Now()}
	for _, s := range tx.held {
		sum.add(s.space(db))
	}
	return sum.result(tx.Len(db))
}

// Keyspace returns the statistics of db, reading one stripe at a time. It does not wait for scripts or user
// transactions.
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

// keyspaceSum accumulates the statistics of one database over all stripes.
type keyspaceSum struct {
	now, volatile int64
	ttl, samples  int64
}

func (k *keyspaceSum) add(sp *space) {
	if sp == nil {
		return
	}
	k.volatile += sp.volatile
	for i := range sp.expiries.refs {
		if k.samples == ttlSamples {
			break
		}
		if e := sp.scheduled(i); e != nil && e.Deadline() != 0 {
			k.ttl += max(e.Deadline()-k.now, 0)
			k.samples++
		}
	}
}

func (k *keyspaceSum) result(keys int64) Keyspace {
	return Keyspace{Keys: keys, Volatile: k.volatile, AvgTTL: k.ttl / max(k.samples, 1)}
}
