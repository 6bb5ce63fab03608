package queue

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/store"
)

// A Limit is a rate limit for the jobs of a queue that have the same key. It holds across all processes, and each
// attempt takes one token.
//
// A job that waits for its limit occupies no worker. It counts as delayed until it starts, so watch [Stats.OldestAge]
// to detect a lack of workers. The jobs of one key start in about the order in which they were added. Keys take turns
// with each other and with the jobs that have no limit.
//
// A job keeps the limit that it was added with, so a new rate applies once the key's earlier jobs have started. Jobs
// with different limits need different keys, because the higher limit would refill the lower. If a program keeps
// alternating limits for one key, adding its jobs fails with store.ErrOptions after a few dozen at most.
type Limit struct {
	// Key identifies the jobs that share the limit, such as those of one tenant. It may be empty.
	Key string

	// Rate is the number of attempts that may start every Per. It must be positive.
	Rate int

	// Per is the period of Rate. It must be at least one millisecond. The default is one second.
	Per time.Duration

	// Burst is the number of attempts that may start at once after an idle time. The default is Rate.
	Burst int
}

// encode returns the limit's score, rate, period and burst, separated by commas. The result is empty if l is zero.
func (l Limit) encode() (string, error) {
	per := cmp.Or(l.Per, time.Second)
	switch {
	case l == Limit{}:
		return "", nil
	case l.Rate <= 0 || l.Burst < 0:
		return "", errors.New("Limit.Rate must be positive, and Limit.Burst must not be negative")
	case per < time.Millisecond: // probably a number without a unit
		return "", fmt.Errorf("Limit.Per is %v, but must be at least 1ms", per)
	}
	// The score is an integer that a float64 holds exactly. The hash is cryptographic, because a tenant may choose
	// its key.
	sum := sha256.Sum256([]byte(l.Key))
	score := heldScore + 1 + binary.BigEndian.Uint64(sum[:])%heldScore
	return fmt.Sprintf("%d,%d,%d,%d", score, l.Rate, millis(per), cmp.Or(l.Burst, l.Rate)), nil
}

// checkAlternation records the use of l, and fails if it keeps taking turns with another on its key.
func (q *queue) checkAlternation(l Limit) error {
	if l == (Limit{}) {
		return nil
	}
	limits := q.handles.RateLimits()
	id := limits.Identify(int64(l.Rate), millis(cmp.Or(l.Per, time.Second)), int64(cmp.Or(l.Burst, l.Rate)))
	if !limits.Alternates(handles.Bucket{DB: q.db, Prefix: q.keys[readyKey], Key: l.Key}, id, q.eng.Wall()) {
		return nil
	}
	return fmt.Errorf("%w: the program keeps alternating different limits for one Limit.Key, so that the lower does "+
		"not hold; give each limit its own Key", store.ErrOptions)
}
