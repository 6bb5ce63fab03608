package debug

import (
	"context"
	"strings"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
)

// The limits on the search for the keys of queues.
const (
	scanBudget = 100_000          // keys per step
	scanBatch  = 1000             // keys per SCAN
	scanRest   = time.Millisecond // the pause after a complete scan, for each key beyond the first batch
	scanRetry  = 10 * time.Second // the shortest pause after a failed scan
)

// A queueScan searches the keyspace for queues that this process does not use. A scan takes several steps in a large
// store, and is followed by a pause in proportion to its work. It is not safe for concurrent use.
type queueScan struct {
	target *command.Target

	running  bool
	db       int              // of an in-process store: the database being scanned
	shards   []command.Remote // of a remote store: the servers that remain to be scanned
	cursor   uint64
	examined int64 // an estimate for a remote store

	ended, resume time.Time // of the last scan
	err           error     // of the last step
}

// step examines up to budget keys, unless the scan is pausing, and calls found with each matching key.
func (s *queueScan) step(ctx context.Context, budget int64, found func(queueKey)) {
	if !s.running {
		if time.Now().Before(s.resume) {
			return
		}
		*s = queueScan{target: s.target, running: true, ended: s.ended}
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
func (s *queueScan) status() string {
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

func (s *queueScan) localBatch(_ context.Context, found func(queueKey)) (done bool, err error) {
	e := s.target.Engine
	var names []queueKey
	if e.Len(s.db) == 0 {
		s.cursor = 0
	} else {
		s.cursor, err = e.PeekScan(s.db, s.cursor, func(_ uint64, ent *engine.Entry) {
			s.examined++
			if name, ok := parseQueueKey(s.db, ent.Key()); ok {
				names = append(names, name)
			}
		})
		if err != nil && err != engine.ErrLeased {
			return false, err
		}
	}
	for _, name := range names {
		found(name)
	}
	if s.cursor == 0 {
		s.db++
	}
	return s.db == e.Databases(), nil
}

// remoteBatch sends one SCAN. Unlike Store.Scan it does not restart on a new connection, because a queue that it misses
// is found by the next scan.
func (s *queueScan) remoteBatch(ctx context.Context, found func(queueKey)) (done bool, err error) {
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
	pattern := []byte("*" + protected.Queue + "*}:*")
	at := &command.Target{DB: db, Remote: s.shards[0]}
	page, err := command.ValueKeys(ctx, at, command.Scan, nil, command.ScanArgs{
		DB: db, Cursor: s.cursor, Count: scanBatch, HasCount: true, Match: pattern, HasMatch: true,
	})
	if err != nil {
		return false, err
	}
	for _, key := range page.Items {
		if name, ok := parseQueueKey(db, key); ok {
			found(name)
		}
	}
	s.examined += scanBatch
	s.cursor = page.Cursor
	if s.cursor == 0 {
		s.shards = s.shards[1:]
	}
	return len(s.shards) == 0, nil
}

// tagUnescaper is the inverse of [protected.Tag].
var tagUnescaper = strings.NewReplacer("%25", "%", "%7D", "}")

// stateSuffix is the suffix of the key that holds the schedules of a queue.
const stateSuffix = "state"

// A queueKey is the parsed name of a queue's key.
type queueKey struct {
	queue  engine.QueueName
	suffix string
}

// parseQueueKey parses the name of a key of database db, if it holds jobs or schedules, or marks a pause.
func parseQueueKey(db int, key []byte) (name queueKey, ok bool) {
	if len(key) > maxSearchedKey {
		return name, false
	}
	parsed, _ := protected.Queue.Parse(key)
	switch parsed.Suffix {
	case protected.Ready, protected.Scheduled, protected.Running, protected.Dead, protected.Paused, stateSuffix:
	default:
		return name, false
	}
	tag := string(parsed.Tag)
	name = queueKey{engine.QueueName{DB: db, Prefix: string(parsed.Prefix)}, parsed.Suffix}
	if tag == "%" {
		return name, true
	}
	name.queue.Name = tagUnescaper.Replace(tag)
	return name, protected.Tag(name.queue.Name) == tag
}
