package redisdata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/ds/stream"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/filetype"
	"github.com/residedb/reside/persist/aof"
)

// A Loader imports a source into the empty engine e.
type Loader func(e *engine.Engine, source string) error

// CheckCurrent returns an error unless the contents of the sources show that the first is current: each of the others
// is a dump that precedes its snapshot, or has the same data. Modification times prove nothing, because a copy resets
// them, and an AOF usually does not record when it was last written.
//
// It loads the sources that it compares, one at a time, into engines with the given number of databases.
func CheckCurrent(ctx context.Context, sources []string, databases int, load Loader) error {
	// The same keys must expire in each source.
	options := engine.Options{Databases: databases, Clock: stoppedClock{now: time.Now()}}
	digest := func(source string) (engine.Digest, error) {
		e := engine.New(options)
		defer e.Close()
		if err := load(e, source); err != nil {
			return engine.Digest{}, err
		}
		if _, err := runner.Run(ctx, e, runner.AllKeys, nil, resetStreamStatistics); err != nil {
			return engine.Digest{}, err
		}
		return engine.LiveDigest(ctx, e)
	}

	first := sources[0]
	digestOfFirst := sync.OnceValues(func() (engine.Digest, error) { return digest(first) })
	for _, other := range sources[1:] {
		if isDumpBefore(other, snapshotTime(first)) {
			continue
		}
		want, err := digestOfFirst()
		if err != nil {
			return err
		}
		got, err := digest(other)
		if err != nil {
			return fmt.Errorf("cannot tell whether %q is current, because %q cannot be read (%w); %s", first, other, err, remedy)
		}
		if got != want {
			return staleError(fmt.Sprintf("%q and %q hold different data; %s", first, other, remedy))
		}
	}
	return nil
}

const remedy = `keep one, and move the other out of the directory; after SHUTDOWN SAVE the dump is current, ` +
	`and after a crash with "appendonly yes" the AOF is`

// resetStreamStatistics clears what the commands of an AOF may not restore: the number of entries that a group has
// read, the times and counts of deliveries, the activity times of consumers, and the consumers without pending entries.
func resetStreamStatistics(tx *engine.Tx) (err error) {
	streams := make(map[*engine.Key]*stream.Stream)
	for db := range tx.Engine().Databases() {
		err = errors.Join(err, tx.EachEntry(db, func(entry *engine.Entry) error {
			if entry.Kind() == engine.Stream {
				streams[new(engine.KeyOf(bytes.Clone(entry.Key())).In(db))] = entry.Stream()
			}
			return nil
		}))
	}
	for key, s := range streams {
		for _, g := range s.Groups() {
			err = errors.Join(err, resetGroup(tx, *key, g))
		}
	}
	return err
}

func resetGroup(tx *engine.Tx, key engine.Key, g *stream.Group) error {
	pending := make(map[*stream.Consumer][]stream.Pending)
	g.Each(stream.ID{}, func(p stream.Pending) bool {
		pending[g.Owner(p)] = append(pending[g.Owner(p)], stream.Pending{ID: p.ID, Time: 1, Count: 1})
		return true
	})

	group := []byte(g.Name)
	err := tx.StreamGroup(key, group, g.Last, -1)
	for _, c := range g.Consumers() {
		name := []byte(c.Name)
		if pending[c] == nil {
			err = errors.Join(err, tx.StreamConsumerDrop(key, group, name))
			continue
		}
		err = errors.Join(err, tx.StreamDeliver(key, group, name, pending[c]...), tx.StreamConsumer(key, group, name, 0, 0))
	}
	return err
}

// isDumpBefore reports whether source is a dump that says that it was saved before the given time, in Unix ms.
func isDumpBefore(source string, limit int64) bool {
	saved := snapshotTime(source)
	return filetype.IsDump(source) && saved > 0 && saved < limit
}

// snapshotTime returns when the RDB data with which a source begins was saved, in Unix ms, or 0 if that is unknown.
func snapshotTime(source string) int64 {
	in, err := aof.Open(source, aof.Options{})
	if err != nil {
		return 0 // loading reports it
	}
	defer func() { _ = in.Close() }()
	if in.Preamble() == nil {
		return 0
	}
	return in.Preamble().About().Clock
}

// A stoppedClock always shows the same time. Its timers are real.
type stoppedClock struct {
	clocks.System
	now time.Time
}

func (c stoppedClock) Now() time.Time { return c.now }
