package command

import (
	"cmp"
	"context"
	"slices"

	"github.com/residedb/reside/internal/base/registry"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
)

// A cursor reads a list or a sorted set in batches, and holds no lock in between. A write can move elements past it
// meanwhile, which would make a loop skip or repeat them (the Halloween problem). So while more batches follow, a cursor
// is notified of writes. It then corrects its position, or saves the unread elements that the write affects.
//
// In this process, the cursor keeps reading the value in which it began; see [engine.LoopCursor]. The engine reports
// every write to that value exactly, under the key's lock, which also guards the cursor. The cursors of a sorted set share
// these reports; see zsetVersions. On a remote store, the cursor is notified before this process sends a write, and reads
// what it needs from the server.
type cursor struct {
	ctx    context.Context
	target *Target
	key    engine.Key
	kind   engine.Kind
	batch  int      // the largest number of elements in a batch
	self   adjuster // the ListCursor or ZSetCursor that embeds the cursor

	registered bool

	// detached is true if all unread elements have been saved, so that the collection no longer matters.
	detached bool

	local *engine.LoopCursor // nil unless the cursor is registered in this process

	// Only on a remote store.
	turn  chan struct{} // a mutex that is held during round trips, so its waiters honor their contexts
	err   error         // why the cursor could not prepare for a write
	pacer Pacer
}

// An adjuster is the part of a cursor that depends on the type of the collection.
type adjuster interface {
	// register subscribes to the writes to value, which is in this process.
	register(tx *engine.Tx, value engine.Collection) *engine.LoopCursor

	// unregister reverts register.
	unregister()

	// beforeRemote prepares the cursor for a write to its key on a server.
	beforeRemote(ctx context.Context, w *remoteWrite) error
}

// step calls read to read the next batch in this process, while no write can adjust the cursor. value is nil if the key
// does not exist. read must call beginRead before it changes the cursor.
func (c *cursor) step(read func(tx *engine.Tx, value engine.Collection) error) error {
	if len(c.key.B) > engine.MaxString {
		return engine.ErrTooLong
	}

	call := c.target.Engine.StartCall()
	defer call.Stop(&c.key)
	for {
		key := &c.key
		needs := ReadOnly.Needs()
		if c.registered {
			key = c.local.Key()
			needs |= runner.SharedRead
		}

		renamed := false
		err := c.target.runKey(c.ctx, needs, key, func(tx *engine.Tx) error {
			renamed = c.registered && key != c.local.Key()
			if renamed {
				return nil
			}
			value, err := c.lookup(tx, key)
			if err != nil {
				return err
			}
			return read(tx, value)
		})
		if err != nil || !renamed {
			return err
		}
	}
}

// lookup returns the collection of c, which key guards. It returns nil if the key is missing when the loop begins.
func (c *cursor) lookup(tx *engine.Tx, key *engine.Key) (engine.Collection, error) {
	if c.registered {
		_, err := tx.LookupNoEffects(*key) // only to obtain the key
		return c.local.Value(), err
	}
	e, err := tx.LookupAs(*key, c.kind)
	if e == nil {
		return nil, err
	}
	return e.Collection(), nil
}

// beginRead announces that the batch has n elements of value, and registers c if more batches follow. It may unlock
// the stripe or return ErrRestart; see [engine.Tx.BeginRead].
func (c *cursor) beginRead(tx *engine.Tx, value engine.Collection, n int, more bool) error {
	if more && !c.registered {
		c.local = c.self.register(tx, tx.Unpack(c.key).Collection()) // value may be a temporary copy
		c.registered = true
	}
	return tx.BeginRead(value, n)
}

// maxBytes returns the size at which a batch ends.
func (c *cursor) maxBytes() int { return c.batch * engine.ElementBytes }

// A Pacer chooses how many elements to request from a server, whose commands limit only their number. It assumes that
// they are as large as those of the last reply. The zero value is ready for the first request.
type Pacer struct{ count, size int }

// firstRemoteBatch is the number of elements that a loop requests while it knows nothing about their size.
const firstRemoteBatch = 16

// Next returns the length of the next batch, which is at most limit.
func (p *Pacer) Next(limit int) int {
	if p.count == 0 {
		return min(limit, firstRemoteBatch)
	}
	return int(engine.BatchLen(int64(limit), p.count, int64(p.size)))
}

// Record notes that a reply had count elements, with size bytes in total.
func (p *Pacer) Record(count, size int) { *p = Pacer{count, size} }

// Close ends the notifications of the cursor. Further calls do nothing.
func (c *cursor) Close() {
	switch {
	case !c.registered:
	case c.target.Remote == nil:
		c.self.unregister()
	default:
		remoteCursorsOf(c.key).Remove(c)
	}
	c.registered = false
}

// stepRemotely is like step for a remote store.
func (c *cursor) stepRemotely(read func() error) error {
	if c.turn == nil {
		// Until the first batch has been read, the loop has no body that could write.
		c.turn = make(chan struct{}, 1)
		if err := read(); err != nil {
			return err
		}
		remoteCursorsOf(c.key).Add(c)
		c.registered = true
		return nil
	}

	if err := c.lock(c.ctx); err != nil {
		return err
	}
	defer c.unlock()
	if err := cmp.Or(c.ctx.Err(), c.err); err != nil {
		return err
	}
	return read()
}

func (c *cursor) lock(ctx context.Context) error {
	select {
	case c.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *cursor) unlock() { <-c.turn }

// maxSavedAtOnce is the largest number of elements that one request reads when a remote cursor saves the unread ones.
const maxSavedAtOnce = 4096

// remoteCursors holds the running cursors on remote stores, by the hashes of their keys.
var remoteCursors [256]registry.Set[*cursor]

func remoteCursorsOf(k engine.Key) *registry.Set[*cursor] {
	return &remoteCursors[k.Hash%uint64(len(remoteCursors))]
}

// affectedCursors returns the cursors that can see a write to k at t.
func (t *Target) affectedCursors(k engine.Key) (found []*cursor) {
	remoteCursorsOf(k).Each(func(c *cursor) {
		if c.key.DB == k.DB && string(c.key.B) == string(k.B) && c.target.Sees(t) {
			found = append(found, c)
		}
	})
	return found
}

// Sees reports whether reads at t are known to see the writes at other, once they are committed. It ignores their
// databases. A transaction sees only its own writes.
func (t *Target) Sees(other *Target) bool {
	if t.Tx != nil {
		return t.Tx == other.Tx
	}
	return t.SameData(other)
}

// A remoteWrite is a write that is about to be sent to a server.
type remoteWrite struct {
	name    string   // of the command
	members [][]byte // those whose scores it sets
	index   int64    // of LSET
}

func describeWrite(name string, args any) *remoteWrite {
	w := &remoteWrite{name: name}
	switch a := args.(type) {
	case *ZAddArgs:
		for _, m := range a.Members {
			w.members = append(w.members, slices.Clone(m.Member))
		}
	case *GeoAddArgs:
		for _, m := range a.Members {
			w.members = append(w.members, slices.Clone(m.Member))
		}
	case *ZIncrByArgs:
		w.members = append(w.members, slices.Clone(a.Member))
	case *LSetArgs:
		w.index = a.Index
	case *PushCappedArgs: // unlike a plain push, it can remove unread elements
		w.name = "ltrim"
	}
	return w
}

// BeforeRemoteScript must be called before a user's script runs on keys of a remote store.
func (t *Target) BeforeRemoteScript(ctx context.Context, keys []engine.Key) error {
	return t.beforeRemoteWrite(ctx, evalInfo.Name, keys, nil)
}

// beforeRemoteWrite notifies the cursors of keys of a command. args points to its arguments. The only error is that of
// ctx, after which the command must not be sent.
func (t *Target) beforeRemoteWrite(ctx context.Context, name string, keys []engine.Key, args any) error {
	for _, k := range keys {
		if remoteCursorsOf(k).IsEmpty() {
			continue
		}
		switch name {
		case "expire", "pexpire", "expireat", "pexpireat", "persist":
			return nil
		}
		for _, c := range t.affectedCursors(k) {
			if err := c.notify(ctx, describeWrite(name, args)); err != nil {
				return err
			}
		}
	}
	return nil
}

// notify prepares c for w. writer is the context of that write.
func (c *cursor) notify(writer context.Context, w *remoteWrite) error {
	if err := c.lock(writer); err != nil {
		return err
	}
	defer c.unlock()
	if c.detached || c.err != nil {
		return nil
	}

	// The reads need the loop's context, because the writer's may belong to a transaction that the loop is not in.
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	stop := context.AfterFunc(writer, cancel)
	defer stop()

	err := c.self.beforeRemote(ctx, w)
	if err != nil && writer.Err() != nil {
		return writer.Err()
	}

	// A read of the loop has failed, which is no reason to refuse the write.
	c.err = err
	return nil
}
