package store

import (
	"context"
	"fmt"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
)

// deleteBatch is the number of keys that DeleteMatching examines or deletes at a time. A larger batch would need fewer
// syncs and round trips, but would delay other calls for longer.
const deleteBatch = 512

// DeleteMatching deletes the keys of the database that match a glob pattern, as for Keys, and returns their number. To
// delete by prefix, use a pattern such as "user:*". An empty pattern causes [ErrOptions]. O(n) in the number of all keys
// of the database.
//
// Even with the pattern "*", it spares the keys of tables, queues and locks, including held locks and their fencing
// tokens, and the temporary keys of remote.Copy and of remote transactions. A key of your own is spared only if it has
// the name and the type of such a key, or the value and the TTL of a held lock. The keys of limiters are not spared.
//
// DeleteMatching is not atomic. It works in batches of a few hundred keys, and holds no lock between them. A key that
// is added during the call may or may not be deleted. After an error, such as the end of ctx, deleted is the number of
// keys deleted so far, and the call can be repeated. With remote.ErrUnknown, one more batch may have been deleted.
//
// On a remote store it runs a script. In a cluster it covers all shards.
//
// Redis: SCAN, UNLINK
func (s *Store) DeleteMatching(ctx context.Context, pattern string) (deleted int64, err error) {
	if pattern == "" {
		return 0, fmt.Errorf(`%w: DeleteMatching: the pattern is empty; use "*" to match all keys`, ErrOptions)
	}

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
	for name, err := range keyspaceOf(&at).Scan(ctx, ScanOptions{Match: pattern, Batch: deleteBatch}) {
		if err != nil {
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
	err = flush()
	return deleted, err
}
