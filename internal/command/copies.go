package command

import (
	"context"
	"iter"
	"slices"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/sharding"
)

// Copies is the Remote of a cluster node's local store. Read-only calls run on the node's copies of the shards. Other
// calls, and reads of a shard of which the node has no copy at the moment, go to the embedded Remote.
type Copies struct {
	Remote
	client  *engine.Engine // the empty engine of Remote, which tracks its transactions and is closed with it
	handles []Target       // by shard, for handles of keys; Engine is the copy, so that fast paths read it
	shards  []*Target      // by shard, for calls on all of a shard's keys; nil if there is only one shard
}

// NewCopies returns a Remote that reads the copies of n, and otherwise calls client, a target whose Remote routes by
// the views of n.
func NewCopies(client *Target, n sharding.Node) *Copies {
	c := &Copies{Remote: client.Remote, client: client.Engine}
	for leader := range client.Remote.Shards(context.Background()) { //nolint:errcheck // a node knows its shards
		e := n.Copy(len(c.handles))
		c.handles = append(c.handles, Target{Engine: e, Handles: client.Handles, Remote: c})
		one := &Copies{Remote: leader, client: c.client, handles: []Target{{Engine: e}}}
		c.shards = append(c.shards, &Target{Engine: c.client, Handles: client.Handles, Remote: one})
	}
	if len(c.shards) == 1 {
		c.shards = nil
	}
	return c
}

// Shards implements [Remote].
func (c *Copies) Shards(context.Context) iter.Seq2[Remote, error] {
	return func(yield func(Remote, error) bool) {
		if c.shards == nil {
			yield(c, nil)
		}
		for _, t := range c.shards {
			if !yield(t.Remote, nil) {
				return
			}
		}
	}
}

// Engines returns the copies, indexed by shard.
func (c *Copies) Engines() (all []*engine.Engine) {
	for _, t := range c.handles {
		all = append(all, t.Engine)
	}
	return all
}

func (c *Copies) forKey(key []byte) *Target { return &c.handles[sharding.OfKey(key, len(c.handles))] }

// ForKey returns the target for a handle of the key. That is t, except in a cluster node's local store.
func (t *Target) ForKey(key string) *Target {
	if t.Remote == nil {
		return t
	}
	return t.copyFor(key)
}

func (t *Target) copyFor(key string) *Target {
	if c, ok := t.Remote.(*Copies); ok && t.DB == 0 {
		return c.forKey(bytesOf(key))
	}
	return t
}

// Client returns the engine that is closed with t's store and tracks its transactions, and the Remote that sends t's
// calls to servers. They are t's own, except in a cluster node's local store.
func (t *Target) Client() (*engine.Engine, Remote) {
	if c, ok := t.Remote.(*Copies); ok {
		return c.client, c.Remote
	}
	return t.Engine, t.Remote
}

// LocalShards returns a target for each shard if t is a cluster node's local store with several shards, and otherwise
// nil. A read of the whole keyspace can use the node's copies only if it is run on each of them.
func (t *Target) LocalShards() []*Target {
	if c, ok := t.Remote.(*Copies); ok && t.DB == 0 {
		return c.shards
	}
	return nil
}

// SpansCopies reports whether t is a cluster node's local store that has copies of all keys, but cannot read them in
// one call.
func (t *Target) SpansCopies(keys []engine.Key) bool {
	c, ok := t.Remote.(*Copies)
	return ok && c.engineOf(keys) == nil &&
		!slices.ContainsFunc(keys, func(k engine.Key) bool { return c.forKey(k.B).Engine.Partial() })
}

// engineOf returns the copy that holds keys, or nil if a call may not combine them.
func (c *Copies) engineOf(keys []engine.Key) *engine.Engine {
	switch {
	case len(c.handles) == 1:
		return c.handles[0].Engine
	case len(keys) == 0:
		return nil
	}
	for _, k := range keys[1:] {
		if hashslot.KeySlot(k.B) != hashslot.KeySlot(keys[0].B) {
			return nil
		}
	}
	return c.forKey(keys[0].B).Engine
}

// serves reports whether the command may run on a copy.
func (c *Copies) serves(i *Info) bool {
	switch i.Name {
	case "touch", "object|idletime", "object|freq": // the leader tracks accesses
		return false
	case "sort_ro": // its patterns may name keys of other shards
		return len(c.handles) == 1
	}
	return i.Flags&(ReadOnly|Blocking) == ReadOnly
}

// CopyOf returns the copy that holds keys, or nil if the node has none at the moment. The copy may be deleted while a
// reader waits for its locks, so the reader must check Partial once it has them.
func (c *Copies) CopyOf(keys []engine.Key) *engine.Engine {
	e := c.engineOf(keys)
	if e == nil || e.Partial() {
		return nil
	}
	return e
}

// read calls work, which must only read, on the copy that holds keys. done is false if the call has to be sent to the
// leader instead.
func (c *Copies) read(ctx context.Context, needs runner.Needs, keys []engine.Key, work runner.Work) (done bool, err error) {
	e := c.CopyOf(keys)
	if e == nil {
		return false, nil
	}
	if err := runner.Check(ctx, e); err != nil {
		return true, err
	}
	ifComplete := func(tx *engine.Tx) error {
		if e.Partial() { // the copy was deleted while the call waited for its locks
			return engine.ErrKeyNotReplicated
		}
		return work(tx)
	}
	if len(keys) == 1 {
		_, err = runner.RunKey(ctx, e, needs, keys[0], ifComplete)
	} else {
		_, err = runner.Run(ctx, e, needs, keys, ifComplete)
	}
	return err != engine.ErrKeyNotReplicated, WithKeys(err, keys...)
}

// continuesRemoteScan reports whether args, a pointer to a command's arguments, has a cursor from a server. Such a
// cursor is not valid in a copy.
func continuesRemoteScan(args any) bool {
	a, ok := args.(*ScanArgs)
	return ok && a.Remote != nil && a.Remote.Conn != 0
}
