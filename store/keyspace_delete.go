package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/protected"
)

// deleteBatch is the number of keys that deleteAll examines or deletes at a time. A larger batch would need fewer
// syncs and round trips, but would delay other calls for longer.
const deleteBatch = 512

// DeletePrefix deletes the keys of the database that begin with prefix, and returns their number. The prefix is
// literal, so it may contain a user's text: *, ?, [ and \ are ordinary bytes. An empty prefix causes [ErrOptions].
// O(n) in the number of all keys of the database.
//
// It spares the keys of tables, queues and locks, including held locks and their fencing tokens, and the temporary
// keys of remote.Copy and of remote transactions. A key of your own is spared only if it has the name and the type of
// such a key, or the value and the TTL of a held lock. The keys of limiters are not spared. If it has spared a table
// or a queue, it deletes all other keys, and then returns their number with [ErrSpared]. The keys of a table or a queue
// begin with its Options.Prefix, not with its name, so one that is merely named like prefix is neither deleted nor
// reported.
//
// DeletePrefix is not atomic. It works in batches of a few hundred keys, and holds no lock between them. A key that is
// added during the call may or may not be deleted. After an error, such as the end of ctx, deleted is the number of
// keys deleted so far, and the call can be repeated. With remote.ErrUnknown, one more batch may have been deleted.
//
// On a remote store it runs a script. In a cluster it covers all shards.
//
// Redis: SCAN, UNLINK
func (s *Store) DeletePrefix(ctx context.Context, prefix string) (deleted int64, err error) {
	if prefix == "" {
		return 0, fmt.Errorf(`%w: DeletePrefix: the prefix is empty; to delete all keys, use Flush`, ErrOptions)
	}
	return s.deleteAll(ctx, ScanOptions{Prefix: prefix, Batch: deleteBatch})
}

// DeleteMatching is like [Store.DeletePrefix] for the keys that match a glob pattern, as for Keys. It spares the same
// keys, even with the pattern "*". Do not build the pattern from a name or other text, which may contain wildcards. An
// empty pattern causes [ErrOptions]. O(n) in the number of all keys of the database.
//
// Redis: SCAN, UNLINK
func (s *Store) DeleteMatching(ctx context.Context, pattern string) (deleted int64, err error) {
	if pattern == "" {
		return 0, fmt.Errorf(`%w: DeleteMatching: the pattern is empty; use "*" to match all keys`, ErrOptions)
	}
	return s.deleteAll(ctx, ScanOptions{Match: pattern, Batch: deleteBatch})
}

// deleteAll deletes the unprotected keys that o selects.
func (s *Store) deleteAll(ctx context.Context, o ScanOptions) (deleted int64, err error) {
	// The copies of a cluster node may lack recent keys, so the scan must go to the leaders.
	at := *s.target()
	at.Engine, at.Remote = at.Client()
	if at.Engine.InTx(ctx) {
		return 0, engine.ErrCannotJoin
	}

	var batch []engine.Key
	size := 0 // of the names in batch
	flush := func() error {
		n, err := command.UnlinkUnprotected(ctx, &at, batch)
		deleted += n
		batch = batch[:0]
		size = 0
		return err
	}

	// The empty batch makes a store that rejects writes fail before the scan, and even if no key matches.
	if err := flush(); err != nil {
		return 0, err
	}
	var spared sparedList
	keys := keyspaceOf(&at)
	for name, err := range keys.Scan(ctx, o) {
		if err != nil {
			return deleted, err
		}
		if err := spared.check(ctx, keys, name); err != nil {
			return deleted, err
		}
		batch = append(batch, s.key(name))
		size += len(name)
		if len(batch) < deleteBatch && size < deleteBatch*engine.ElementBytes {
			continue
		}
		if err := flush(); err != nil {
			return deleted, err
		}
	}
	if err := flush(); err != nil {
		return deleted, err
	}
	return deleted, spared.err()
}

// maxSpared is the number of tables and queues that an error names.
const maxSpared = 10

// A sparedList describes the tables and queues that a deletion spares. It ends at maxSpared+1 elements.
type sparedList []string

// check adds the table or queue that has the named key, if there is one.
func (l *sparedList) check(ctx context.Context, keys keyspace, name string) error {
	if len(*l) > maxSpared {
		return nil
	}
	owner, kind, ok := describeOwner(name)
	if !ok || slices.Contains(*l, owner) {
		return nil
	}

	// A key with another type is the program's own, and is deleted.
	stored, err := keys.Type(ctx, name)
	if stored == kind {
		*l = append(*l, owner)
	}
	return err
}

// describeOwner describes the table or queue that would have the named key, and returns the type that it would have.
func describeOwner(key string) (owner string, kind Type, ok bool) {
	if _, ok := protected.PrefixOf(key); !ok {
		return "", "", false
	}
	noun := "table"
	parsed, isTable := protected.Table.Parse([]byte(key))
	if !isTable {
		noun = "queue"
		parsed, _ = protected.Queue.Parse([]byte(key))
	}
	name, _ := protected.ParseTag(string(parsed.Tag))
	owner = fmt.Sprintf("%s %.100q", noun, name)
	if len(parsed.Prefix) > 0 {
		owner += fmt.Sprintf(" with the prefix %.100q", parsed.Prefix)
	}
	return owner, Type(engine.Kind(parsed.Kind).String()), true
}

// err returns the ErrSpared that names the elements of l, or nil if there are none.
func (l sparedList) err() error {
	if len(l) == 0 {
		return nil
	}
	slices.Sort(l)
	if len(l) > maxSpared {
		l[maxSpared] = "and others"
	}
	return fmt.Errorf("%w: %s; to remove a table, call its Drop method; to remove a queue, stop its workers, and pass "+
		"its keys from Scan to Delete", ErrSpared, strings.Join(l, ", "))
}
