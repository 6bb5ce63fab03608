package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
	"github.com/residedb/reside/store"
)

// CopyOptions configures [Copy]. The zero value is ready to use.
type CopyOptions struct {
	// Replace allows a destination that is not empty. Keys that the source lacks are deleted from it. The default
	// is false.
	Replace bool
	// Prefixes maps the Prefix of tables and queues in the source to their Prefix in the destination, as in
	// {"": "{shop}:"}. Other keys keep their names, and Replace compares the new names. If two tables or queues would
	// get the same keys, Copy fails, before it writes anything if both exist at its start. The default is no renaming.
	Prefixes map[string]string
	// Cutover is called once, when the copy has caught up except for concurrent writes, and the destination has been
	// verified. It should stop the writers, or pause them until Copy returns. A large key that keeps changing is copied
	// only then. Afterwards Copy waits for a round of copying during which no key is written, and fails if it has not
	// gained on the writers for a minute. The default is to stop no writers.
	//
	// An open table is a writer too: it deletes its expired records. Copy suspends that for the tables that were opened
	// on src, but not for those of other clients. Writes to the same key names in another database of the source's
	// server count as well, because invalidations name no database.
	Cutover func(context.Context) error
	// Progress is called periodically with the number of keys copied so far. A key that is copied again counts
	// again. The default is no reporting.
	Progress func(copied int64)
}

// Copy copies the keys of src's selected database to dst's selected database, while src may still be written to. It
// returns nil once the two databases are equal, apart from keys and fields that have expired. Other clients must not
// write to dst. Each store may be remote or in-process, but they must not be on the same server. A key that changes is
// copied again in full.
//
// Until Copy succeeds, dst has the key "reside:unfinished-copy", unless an ACL denies that. [store.Open], [Open],
// tables and queues refuse a database with that key, and Copy refuses it as a source. Delete the key to use the
// incomplete data. A persistent in-process dst is on disk when Copy returns nil. For a server, that takes a ctx from
// [store.WithSync].
//
// A large hash, set or sorted set is sent in pieces to a temporary key, whose name is the key's followed by
// ":reside-copy:" and a random text. A script then renames it, together with the other keys of its table. Until then
// the destination needs memory for both the old and the new value. Copy never copies such keys, and deletes those that
// an interrupted call has left in dst.
//
// Copy fails if it loses a connection, if the primaries of either store change, or if the destination loses keys. After
// an eviction, the error matches [store.ErrNoMemory]. After any failure, resume the writers on src, and call Copy again
// with Replace set.
//
// Permit INFO on both servers. Without it, Copy looks up every key while the writers are stopped, and can miss a SWAPDB
// on Redis.
func Copy(ctx context.Context, dst, src *store.Store, o CopyOptions) error {
	from, releaseFrom := openSide(src, "source")
	defer releaseFrom()
	to, releaseTo := openSide(dst, "destination")
	defer releaseTo()
	c := &copier{
		CopyOptions: o,
		prefixes:    o.Prefixes,
		from:        from,
		to:          to,
		all:         true,
		changed:     map[string]bool{},
		streams:     map[string][32]byte{},
		busy:        map[string]bool{},
	}
	if err := c.checkEmpty(ctx); err != nil {
		return err
	}
	defer c.close()
	if err := c.listen(ctx); err != nil {
		return err
	}
	if err := c.checkPrefixes(ctx); err != nil {
		return err
	}
	c.logMissingLibraries(ctx)

	// Cutover cannot stop this writer, because a table has no Close method.
	resume := bridge.Handles(src).Reclaimer.Pause()
	defer resume()

	// A cluster's restore verifies its result itself, because it shares the destination with clients.
	if bridge.Merges(ctx) {
		return c.settle(ctx)
	}
	return c.run(ctx)
}

// copier holds the state of one call of Copy.
type copier struct {
	CopyOptions
	prefixes protected.Prefixes
	from, to *copySide

	token     string // the value of the destination's marker, or "" if it has none
	probe     string // a key of the destination that the source reports only if they are one server
	swaps     int64  // how often the servers have run SWAPDB
	evictions int64  // the destination's counter when it was last known to lack no key

	noMemoryUsage bool // the source has refused MEMORY USAGE

	visited     map[string]bool // this round's tables, queues and large keys, by their first new name
	largeGroups int64           // how often the copy of a large group has begun

	obsolete []string // the destination's keys with an old prefix

	mu        sync.Mutex
	all       bool                // every key may have changed
	changed   map[string]bool     // keys of the source that changed after they were copied
	streams   map[string][32]byte // checksums of the copied streams; changes to consumer groups send no invalidation
	busy      map[string]bool     // large groups that have changed during a complete attempt, by their first new name
	leftovers []string            // staged keys that remain to be deleted
	copied    int64
}

// checkEmpty finds the staged keys that an earlier Copy has left. It fails if the destination has data, unless that may
// be replaced.
func (c *copier) checkEmpty(ctx context.Context) error {
	existing, err := c.to.store.Len(ctx)
	if err != nil || existing == 0 {
		return err
	}
	scan := store.ScanOptions{Batch: copyBatch}
	if c.Replace {
		scan.Match = "*" + protected.StagedMarker + "*"
	}
	for name, err := range c.to.store.Scan(ctx, scan) {
		if err != nil {
			return err
		}
		if isStaged(name) {
			c.leftovers = append(c.leftovers, name)
		} else if !c.Replace && name != protected.UnfinishedCopy {
			const remedy = "set CopyOptions.Replace to discard them, including any writes there since an earlier copy"
			return fmt.Errorf("remote: copy: the destination already has %d keys; %s", existing, remedy)
		}
	}
	return nil
}

// listen enables CLIENT TRACKING in broadcast mode on each primary of the source, to be notified of every change.
func (c *copier) listen(ctx context.Context) error {
	return c.from.retry(ctx, policy{}, func(*failure) error {
		c.close()
		return c.from.watch(ctx, func(node string) (*conn, error) {
			return c.from.connect(ctx, endpoint{node, 0, copying}, c.invalidate)
		})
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

// awaitChanges returns when the source has reported all changes that it made before the call.
func (c *copier) awaitChanges(ctx context.Context) error {
	_, err := c.from.askPrimaries(ctx, "PING") // all earlier changes are reported before the reply
	return err
}

// hasChanged reports whether the next round will copy g.
func (c *copier) hasChanged(g copyGroup) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all || slices.ContainsFunc(g, func(k copyKey) bool { return c.changed[k.from] })
}

func (c *copier) markChanged(g copyGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range g {
		c.changed[k.from] = true
	}
}

func (c *copier) forgetChanges(g copyGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range g {
		delete(c.changed, k.from)
	}
}

func (c *copier) close() {
	for _, tracker := range c.from.conns {
		tracker.retire()
	}
	c.from.conns = nil
}

// run copies all keys into a destination that is marked as unfinished meanwhile.
func (c *copier) run(ctx context.Context) (err error) {
	if err := c.checkSource(ctx); err != nil {
		return err
	}
	if err := c.watchDestination(ctx); err != nil {
		return err
	}
	if err := c.mark(ctx); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.markAgain(ctx))
		}
	}()

	// A single server syncs its writes in order, so it suffices to wait for the last one, which deletes the marker.
	bulk := ctx
	if c.token != "" && len(c.to.conns) == 1 && !c.to.watched.cluster {
		bulk = engine.WithoutSync(ctx)
	}

	if c.Cutover != nil {
		if err := c.copyAndVerify(bulk, c.catchUp); err != nil {
			return err
		}
		if err := c.Cutover(ctx); err != nil {
			return err
		}
	}
	if err := c.copyAndVerify(bulk, c.settle); err != nil {
		return err
	}

	// These keys go last, because they are the only copy of their data if the source is a replica of the destination.
	if err := c.to.unlink(bulk, c.obsolete); err != nil {
		return fmt.Errorf("remote: copy: cannot delete the keys with an old prefix: %w", err)
	}
	return c.unmark(ctx)
}

// catchUp copies changed keys in rounds, until few remain or their number stops shrinking.
func (c *copier) catchUp(ctx context.Context) error {
	last := int64(math.MaxInt64)
	for {
		before := c.work()
		all, changed, err := c.takeChanges(ctx)
		if err != nil {
			return err
		}
		if err := c.round(ctx, all, changed); err != nil {
			return err
		}
		n := c.work() - before
		if n <= copyBatch || n >= last {
			return nil
		}
		last = n
	}
}

// maxStall is how long settle continues without gaining on the source.
const maxStall = time.Minute

var errEndless = errors.New("remote: copy: cannot finish, because the source keeps changing; stop all writers in " +
	"CopyOptions.Cutover, including other processes that have a table open")

// settle copies changed keys in rounds, until a round finds that no key was written.
func (c *copier) settle(ctx context.Context) error {
	least := int64(math.MaxInt64)
	var gained time.Time
	for {
		before := c.work()
		all, changed, err := c.takeChanges(ctx)
		if err != nil {
			return err
		}
		written := all
		if !all {
			written, err = c.anyWritten(ctx, changed)
			if err != nil {
				return err
			}
		}
		if !written {
			changed = nil // the destination expires them itself
		}
		if err := c.round(ctx, all, changed); err != nil {
			return err
		}

		n := c.work() - before
		switch {
		case !written && n == 0:
			return nil
		case n < least:
			least = n
			gained = time.Now()
		case time.Since(gained) >= maxStall:
			return errEndless
		}
	}
}

// work returns a measure of the copying so far, in keys. A large group counts as more than a few keys, so that it gets
// another chance to be copied before Cutover stops the writers.
func (c *copier) work() int64 { return c.copied + c.largeGroups*(copyBatch+1) }

const (
	// copyBatch is how many keys are copied between two calls of Progress.
	copyBatch = 1024
	// copyAttempts is how often a group is written before its failure ends the copy.
	copyAttempts = 3
	// maxLargeGroups is how many large groups are copied concurrently.
	maxLargeGroups = 4
)

// takeChanges returns the source's keys that have changed since the last call. all is true if any key may have.
func (c *copier) takeChanges(ctx context.Context) (all bool, changed map[string]bool, err error) {
	// Redis sends no invalidation for SWAPDB, and a second one would return the marker to the destination.
	swaps, err := c.countSwaps(ctx)
	if err != nil {
		return false, nil, err
	}
	swapped := swaps != c.swaps
	c.swaps = swaps
	if err := c.awaitChanges(ctx); err != nil {
		return false, nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.probe != "" && c.changed[c.probe] { // the source is a replica of the destination
		return false, nil, errSameServer
	}
	if swapped {
		clear(c.streams)
	}
	all = c.all || swapped
	changed = c.changed
	c.all = false
	c.changed = map[string]bool{}
	return all, changed, nil
}

// round copies all keys, or else the changed ones and the streams.
func (c *copier) round(ctx context.Context, all bool, changed map[string]bool) error {
	if err := c.to.unlink(ctx, c.leftovers); err != nil {
		return fmt.Errorf("remote: copy: cannot delete temporary keys: %w", err)
	}
	c.leftovers = nil

	c.visited = map[string]bool{}
	if all {
		if !bridge.Merges(ctx) {
			if err := c.to.scanKeys(ctx, nil, c.copyKeys); err != nil {
				return err
			}
		}
		return c.from.scanKeys(ctx, c.prefixes, c.copyKeys)
	}
	names := map[string]bool{}
	for name := range changed {
		names[c.prefixes.Rename(name)] = true
	}
	for name := range c.streams {
		names[name] = true
	}
	for batch := range slices.Chunk(slices.Collect(maps.Keys(names)), copyBatch) {
		if err := c.copyKeys(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// copyKeys makes the named keys of the destination, and the other keys of their groups, equal to those of the source.
func (c *copier) copyKeys(ctx context.Context, names []string) error {
	names = slices.DeleteFunc(names, c.isInternal)
	if len(names) == 0 {
		return nil
	}
	if err := c.checkDestination(ctx); err != nil {
		return err
	}
	groups, obsolete, err := c.plan(ctx, names)
	if err != nil {
		return err
	}
	c.obsolete = append(c.obsolete, obsolete...)

	var small, large []copyGroup
	for _, g := range groups {
		if g.isLarge() {
			large = append(large, g)
			c.visited[g[0].to] = true
		} else {
			small = append(small, g)
		}
	}
	if err := c.copyWhole(ctx, small); err != nil {
		return err
	}
	c.largeGroups += int64(len(large))
	for batch := range slices.Chunk(large, maxLargeGroups) {
		err := inParallel(batch, func(g copyGroup) error { return copyError(g[0].from, c.copyLarge(ctx, g)) })
		if err != nil {
			return err
		}
	}
	if c.Progress != nil {
		c.Progress(c.copied)
	}
	return nil
}

// plan returns the measured groups of the named keys of the destination, except those that this round has copied
// already. obsolete holds the names that no key of the source can get.
func (c *copier) plan(ctx context.Context, names []string) (groups []copyGroup, obsolete []string, err error) {
	var keys []*copyKey
	for _, name := range names {
		g, err := c.groupOf(ctx, name)
		if err != nil {
			return nil, nil, err
		}
		if g == nil {
			obsolete = append(obsolete, name)
			continue
		}
		if c.visited[g[0].to] {
			continue
		}
		if len(g) > 1 {
			c.visited[g[0].to] = true
		}
		groups = append(groups, g)
		for i := range g {
			keys = append(keys, &g[i])
		}
	}
	return groups, obsolete, c.findLarge(ctx, keys)
}

// isInternal reports whether the named key belongs to a Copy and not to the data.
func (c *copier) isInternal(name string) bool {
	isOwnMarker := c.token != "" && name == protected.UnfinishedCopy
	return isOwnMarker || isStaged(name)
}

// lostInFailover reports whether err is that of a write that one of Reside's clusters may not have committed. Such a
// cluster retains all writes that it has acknowledged. After a failover of Redis, earlier keys may be missing too.
func (c *copier) lostInFailover(err error) bool {
	isRaft := c.to.embedded != nil || errors.Is(err, errLeaderLost)
	return isRaft && errors.Is(err, ErrUnknown)
}

// copyError adds the name of a key to err, unless that is nil.
func copyError(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("remote: copy key %q: %w", name, err)
}
