package remote

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// CopyOptions configures [Copy]. The zero value is ready to use.
type CopyOptions struct {
	// Replace allows a destination that is not empty. Keys that the source lacks are deleted from it. The default
	// is false.
	Replace bool
	// Cutover is called once, when the copy has caught up except for concurrent writes. It should stop the writers,
	// or pause them until Copy returns. The default is to wait for a round of copying during which no key changes.
	// Copy logs a warning if the source still changes a minute after the copy has stopped gaining on it.
	Cutover func(context.Context) error
	// Progress is called periodically with the number of keys copied so far. A key that is copied again counts
	// again. The default is no reporting.
	Progress func(copied int64)
}

// Copy copies the keys of src's selected database to dst's selected database, while src may still be written to. It
// returns nil once the two databases are equal. Each store may be remote or in-process. A key that changes is
// copied again in full.
//
// Copy fails if a connection to the source is lost or the source's primaries change. In that case call it again
// with Replace set.
func Copy(ctx context.Context, dst, src *store.Store, o CopyOptions) error {
	dst = current(dst)
	src = current(src)
	existing, err := dst.Len(ctx)
	if err != nil {
		return err
	}
	if existing > 0 && !o.Replace {
		return fmt.Errorf("remote: copy: the destination already has %d keys; set CopyOptions.Replace to overwrite it", existing)
	}
	from, releaseFrom := connectTo(src)
	defer releaseFrom()
	to, releaseTo := connectTo(dst)
	defer releaseTo()
	c := &copier{
		CopyOptions: o,
		dst:         dst,
		src:         src,
		from:        from,
		to:          to,
		all:         true,
		changed:     map[string]bool{},
		streams:     map[string][32]byte{},
	}
	defer c.close()
	if err := c.listen(ctx); err != nil {
		return err
	}
	c.logMissingLibraries(ctx)
	return c.run(ctx)
}

// current returns s, unless s is the local store of a cluster node, whose scans may miss recent keys. In that case it
// returns a store that reads from the leaders, and that must not be closed.
func current(s *store.Store) *store.Store {
	t := bridge.Target(s)
	if c, ok := t.Remote.(*command.Copies); ok {
		return bridge.NewRemote(c.Remote, t.Engine, t.DB)
	}
	return s
}

// copier holds the state of one call of Copy.
type copier struct {
	CopyOptions
	dst, src *store.Store
	from, to *servers
	nodes    []string
	epoch    uint64  // of the survey that found nodes
	trackers []*conn // one for each node

	firstStall  time.Time // when a round first copied no fewer keys than the one before it
	loggedStall bool

	mu      sync.Mutex
	all     bool                // every key may have changed
	changed map[string]bool     // keys that changed after they were copied
	streams map[string][32]byte // checksums of the copied streams; changes to consumer groups send no invalidation
	copied  int64
}

// listen enables CLIENT TRACKING in broadcast mode on each primary of the source, to be notified of every change.
func (c *copier) listen(ctx context.Context) error {
	return c.from.retry(ctx, policy{}, func(*failure) error {
		c.close()
		where, err := c.from.surveyOnce(ctx)
		if err != nil {
			return err
		}
		c.nodes = where.nodes()
		c.epoch = where.epoch
		for _, node := range c.nodes {
			tracker, err := c.from.connect(ctx, endpoint{node, 0, copying}, c.invalidate)
			if err != nil {
				return err
			}
			c.trackers = append(c.trackers, tracker)
		}
		return nil
	})
}

func (c *copier) invalidate(names []rueidis.RedisMessage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = c.all || names == nil
	for i := range names {
		c.changed[string(valueOf(&names[i]).Text)] = true
	}
}

func (c *copier) close() {
	for _, tracker := range c.trackers {
		tracker.retire()
	}
	c.trackers = nil
}

// run copies changed keys in rounds until a round finds no change. It calls the CopyOptions.Cutover callback once,
// when few changes remain or their number stops shrinking.
func (c *copier) run(ctx context.Context) error {
	last := int64(-1)
	for {
		before := c.copied
		quiet, err := c.round(ctx)
		n := c.copied - before
		stalled := last >= 0 && n >= last
		switch {
		case err != nil:
			return err
		case c.Cutover != nil && (n <= copyBatch || stalled):
			err = c.Cutover(ctx)
			c.Cutover = nil
			if err != nil {
				return err
			}
		case quiet && n == 0:
			return c.sameNodes(ctx)
		}
		if stalled {
			c.logIfEndless()
		}
		last = n
	}
}

func (c *copier) sameNodes(ctx context.Context) error {
	now, err := c.from.survey(ctx)
	if err == nil && (now.epoch != c.epoch || !slices.Equal(now.nodes(), c.nodes)) {
		err = errors.New("remote: copy may be incomplete: the source's set of primary nodes changed while it was running")
	}
	return err
}

// copyBatch is how many keys are copied between two calls of Progress.
const copyBatch = 1024

// round copies the keys that changed since the last round. quiet is true if the source had reported no change.
func (c *copier) round(ctx context.Context) (quiet bool, err error) {
	for _, tracker := range c.trackers { // all earlier changes are reported before the reply
		if _, err := (attemptConn{conn: tracker}).send(ctx, stringArgs("PING")); err != nil {
			return false, fmt.Errorf("remote: lost the connection that reports the source's changes: %w", failureOf(err).err)
		}
	}
	c.mu.Lock()
	all := c.all
	changed := c.changed
	c.all = false
	c.changed = map[string]bool{}
	c.mu.Unlock()
	if all {
		return false, cmp.Or(c.copyKeysOf(ctx, c.dst), c.copyKeysOf(ctx, c.src))
	}
	quiet = len(changed) == 0
	for name := range c.streams {
		changed[name] = true
	}
	return quiet, c.copyKeys(ctx, slices.Collect(maps.Keys(changed)))
}

func (c *copier) copyKeysOf(ctx context.Context, s *store.Store) error {
	var names []string
	for name, err := range s.Scan(ctx, store.ScanOptions{Batch: copyBatch}) {
		names = append(names, name)
		if err == nil && len(names) == copyBatch {
			err = c.copyKeys(ctx, names)
			names = names[:0]
		}
		if err != nil {
			return err
		}
	}
	return c.copyKeys(ctx, names)
}

func (c *copier) copyKeys(ctx context.Context, names []string) error {
	err := inParallel(names, func(name string) error {
		if err := c.copyKey(ctx, name); err != nil {
			return fmt.Errorf("remote: copy key %q: %w", name, err)
		}
		return nil
	})
	if err == nil && c.Progress != nil && len(names) > 0 {
		c.Progress(c.copied)
	}
	return err
}

func (c *copier) copyKey(ctx context.Context, name string) error {
	k := engine.StringKey(name).In(bridge.Target(c.src).DB)
	v, err := c.from.Do(ctx, &command.Request{
		Info:     &command.Dump.Base().Info,
		DB:       k.DB,
		Keys:     []engine.Key{k},
		Commands: append(dumpCommands(k), stringArgs("TYPE", name)),
	})
	im := parseDump(v)
	if err != nil || !c.markCopied(name, im, string(v.At(2).Text) == "stream") {
		return err
	}
	k.DB = bridge.Target(c.dst).DB
	q := &command.Request{Info: &transaction, DB: k.DB, Keys: []engine.Key{k}, Commands: [][][]byte{im.restoreCommand(k)}}
	_, err = c.to.Do(ctx, q)
	if err != store.ErrPayload && err != store.ErrBadPayload {
		return err
	}
	if q.Commands, err = txn.Rebuild(k, im.payload, im.deadline); err != nil { // for a server that is older than the payload
		return fmt.Errorf("the destination cannot load its value of type %s: %w", v.At(2).Text, err)
	}
	_, err = c.to.Do(ctx, q)
	return err
}

// markCopied reports whether im, the dump of the named key, needs to be written to the destination. If so, it
// counts the key as copied. The parameter stream is true if the key holds a stream.
//
// The result is false only for a stream whose dump is the same as when it was last copied. Streams need this check
// because every round of the copy dumps them again, whether or not they have changed.
func (c *copier) markCopied(name string, im keyDump, stream bool) bool {
	var sum [32]byte
	if stream {
		sum = sha256.Sum256(fmt.Append(slices.Clip(im.payload), im.deadline))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !stream:
		delete(c.streams, name)
	case c.streams[name] == sum:
		return false
	default:
		c.streams[name] = sum
	}
	c.copied++
	return true
}
