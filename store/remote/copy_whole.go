package remote

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// This file copies keys that are not large, with DUMP and RESTORE.

// A typedDump is a dump with the key's reply to TYPE.
type typedDump struct {
	keyDump
	kind string
}

// copyWhole copies groups that have no large key.
func (c *copier) copyWhole(ctx context.Context, groups []copyGroup) error {
	errs := make([]error, len(groups))
	indexes := make([]int, len(groups))
	for i := range indexes {
		indexes[i] = i
	}
	var writes sync.WaitGroup
	err := inParallel(indexes, func(i int) error {
		g := groups[i]
		dumps, err := c.dump(ctx, g)
		if err != nil || !c.markCopied(g, dumps) {
			return copyError(g[0].from, err)
		}
		write := func() error { return copyError(g[0].from, c.restoreGroup(ctx, g, dumps)) }

		// A Raft cluster is fast only if many writes share each round, so a worker does not wait for a tiny one. With
		// Options.Wait, each of them would need a connection.
		const tiny = 1 << 10
		if len(g) > 1 || len(dumps[0].payload) > tiny || c.to.opts.Wait > 0 {
			return write()
		}
		writes.Go(func() { errs[i] = write() })
		return nil
	})
	writes.Wait()
	return cmp.Or(err, cmp.Or(errs...))
}

// dump reads the keys of g from the source atomically.
func (c *copier) dump(ctx context.Context, g copyGroup) ([]typedDump, error) {
	if bridge.Target(c.from.store).Remote == nil {
		return dumpInProcess(ctx, c.from.store, g)
	}
	q := c.from.request(&primaryRead, nil)
	for _, k := range g {
		key := c.from.key(k.from)
		q.Keys = append(q.Keys, key)
		q.Commands = append(q.Commands, dumpCommands(key)...)
		q.Commands = append(q.Commands, stringArgs("TYPE", k.from))
	}
	v, err := c.from.Do(ctx, q)
	if err != nil {
		return nil, err
	}
	var dumps []typedDump
	for replies := range slices.Chunk(v.Elems, len(q.Commands)/len(g)) {
		v := reply.Value{Elems: replies}
		dumps = append(dumps, typedDump{parseDump(v), string(v.At(2).Text)})
	}
	return dumps, nil
}

// dumpInProcess is like dump for an in-process store. Its private server would double the cost of a small key.
func dumpInProcess(ctx context.Context, s *store.Store, g copyGroup) ([]typedDump, error) {
	var names []string
	for _, k := range g {
		names = append(names, k.from)
	}
	dumps := make([]typedDump, len(names))
	err := s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
		for i, name := range names {
			payload, _, dumpErr := tx.DumpKey(ctx, name)
			deadline, expires, deadlineErr := tx.ExpireTime(ctx, name)
			kind, typeErr := tx.Type(ctx, name)
			if err := cmp.Or(dumpErr, deadlineErr, typeErr); err != nil {
				return err
			}
			dumps[i] = typedDump{keyDump{payload: payload}, string(kind)}
			if expires {
				dumps[i].deadline = deadline.UnixMilli()
			}
		}
		return nil
	}, names...)
	return dumps, err
}

// restoreGroup writes the dumps of g to the destination. That is idempotent, so a failover need not end the copy.
func (c *copier) restoreGroup(ctx context.Context, g copyGroup, dumps []typedDump) (err error) {
	var names []string
	for _, k := range g {
		names = append(names, k.to)
	}
	for range copyAttempts {
		err = c.restore(ctx, names, dumps)
		if !c.lostInFailover(err) {
			break
		}
	}
	return err
}

// restore writes dumps to the named keys of the destination atomically.
func (c *copier) restore(ctx context.Context, names []string, dumps []typedDump) error {
	q := c.to.request(&transaction, names)
	for i, d := range dumps {
		q.Commands = append(q.Commands, d.restoreCommand(q.Keys[i]))
	}
	_, err := c.to.Do(ctx, q)
	if !errors.Is(err, store.ErrPayload) && !errors.Is(err, store.ErrBadPayload) {
		return err
	}

	// The server may be older than the payloads.
	q.Commands = nil
	for i, d := range dumps {
		if d.payload == nil {
			q.Commands = append(q.Commands, d.restoreCommand(q.Keys[i]))
			continue
		}
		commands, err := txn.Rebuild(q.Keys[i], d.payload, d.deadline)
		if err != nil {
			_, cause := rdb.ReadPayload(d.payload)
			if u, ok := errors.AsType[*rdb.UnsupportedError](cause); ok {
				err = fmt.Errorf("it is %s (%w), so change or delete it in the source: %w", u.What, rdb.ErrUnsupported, err)
			}
			return fmt.Errorf("the destination cannot load its value of type %s: %w", d.kind, err)
		}
		q.Commands = append(q.Commands, commands...)
	}
	_, err = c.to.Do(ctx, q)
	return err
}

// markCopied reports whether dumps, the values of g, need to be written to the destination. If so, it counts their
// keys as copied.
//
// The result is false only for a stream whose dump is the same as when it was last copied. Streams need this check
// because every round of the copy dumps them again, whether or not they have changed.
func (c *copier) markCopied(g copyGroup, dumps []typedDump) bool {
	stream := slices.ContainsFunc(dumps, func(d typedDump) bool { return d.kind == "stream" })
	var sum [sha256.Size]byte
	var existing int64
	for _, d := range dumps {
		if stream {
			sum = sha256.Sum256(fmt.Append(slices.Concat(sum[:], d.payload), d.deadline))
		}
		if d.payload != nil {
			existing++
		}
	}

	name := g[0].to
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
	c.copied += max(existing, 1) // a deletion counts too
	return true
}
