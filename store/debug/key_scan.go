package debug

import (
	"bytes"
	"context"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
)

// The limits on the search for the keys of queues and tables.
const (
	scanBudget = 100_000          // keys per step
	scanBatch  = 1000             // keys per SCAN
	scanRest   = time.Millisecond // the pause after a complete scan, for each key beyond the first batch
	scanRetry  = 10 * time.Second // the shortest pause after a failed scan
)

// A keyScan searches the keyspace for the keys of a package, such as the queues that this process does not use. A scan
// takes several steps in a large store, and is followed by a pause in proportion to its work. It is not safe for
// concurrent use.
type keyScan struct {
	target *command.Target
	family protected.Family

	running  bool
	db       int              // of an in-process store: the database being scanned
	shards   []command.Remote // of a remote store: the servers that remain to be scanned
	cursor   uint64
	examined int64 // an estimate for a remote store

	ended, resume time.Time // of the last scan
	err           error     // of the last step
}

// step examines up to budget keys, unless the scan is pausing, and calls found with each matching key.
func (s *keyScan) step(ctx context.Context, budget int64, found func(db int, key []byte)) {
	if !s.running {
		if time.Now().Before(s.resume) {
			return
		}
		*s = keyScan{target: s.target, family: s.family, running: true, ended: s.ended}
	}
	batch := s.localBatch
	done := false
	if s.target.Remote != nil {
		batch = s.remoteBatch
	}
	s.err = nil
	for limit := s.examined + budget; !done && s.err == nil && s.examined < limit && ctx.Err() == nil; {
		done, s.err = batch(ctx, found)
	}
	rest := time.Duration(s.examined-scanBatch) * scanRest
	now := time.Now()
	switch {
	case s.err != nil && ctx.Err() == nil: // after a timeout, the next step continues instead
		s.running = false
		s.resume = now.Add(max(rest, scanRetry))
	case done:
		s.running = false
		s.ended = now
		s.resume = now.Add(rest)
	}
}

// status describes the progress of the scan, as the predicate of a sentence.
func (s *keyScan) status() string {
	rest := time.Until(s.resume)
	switch {
	case s.running || s.ended.IsZero():
		return "has examined about " + formatCount(s.examined) + " keys, and continues when you reload the page"
	case rest < time.Second:
		return "is complete"
	}
	return "ended " + formatDuration(time.Since(s.ended).Round(time.Second)) + " ago, and is not repeated for " +
		formatDuration(rest.Round(time.Second))
}

func (s *keyScan) matches(key []byte) bool {
	if len(key) > maxSearchedKey {
		return false
	}
	_, ok := s.family.Parse(key)
	return ok
}

func (s *keyScan) localBatch(_ context.Context, found func(db int, key []byte)) (done bool, err error) {
	e := s.target.Engine
	var names [][]byte
	if e.Len(s.db) == 0 {
		s.cursor = 0
	} else {
		s.cursor, err = e.PeekScan(s.db, s.cursor, func(_ uint64, ent *engine.Entry) {
			s.examined++
			if key := ent.Key(); s.matches(key) {
				names = append(names, bytes.Clone(key))
			}
		})
		if err != nil && err != engine.ErrLeased {
			return false, err
		}
	}
	for _, name := range names {
		found(s.db, name)
	}
	if s.cursor == 0 {
		s.db++
	}
	return s.db == e.Databases(), nil
}

// remoteBatch sends one SCAN. Unlike Store.Scan it does not restart on a new connection, because a key that it misses
// is found by the next scan.
func (s *keyScan) remoteBatch(ctx context.Context, found func(db int, key []byte)) (done bool, err error) {
	if s.shards == nil {
		_, client := s.target.Client()
		for shard, err := range client.Shards(ctx) {
			if err != nil {
				s.shards = nil
				return false, err
			}
			s.shards = append(s.shards, shard)
		}
		return len(s.shards) == 0, nil
	}
	db := s.target.DB
	pattern := []byte("*" + s.family + "*}:*")
	at := &command.Target{DB: db, Remote: s.shards[0]}
	page, err := command.ValueKeys(ctx, at, command.Scan, nil, command.ScanArgs{
		DB: db, Cursor: s.cursor, Count: scanBatch, HasCount: true, Match: pattern, HasMatch: true,
	})
	if err != nil {
		return false, err
	}
	for _, key := range page.Items {
		if s.matches(key) {
			found(db, key)
		}
	}
	s.examined += scanBatch
	s.cursor = page.Cursor
	if s.cursor == 0 {
		s.shards = s.shards[1:]
	}
	return len(s.shards) == 0, nil
}
