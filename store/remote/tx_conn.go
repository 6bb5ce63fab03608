package remote

import (
	"context"
	"regexp"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// txConn is the connection of one attempt of a transaction. It connects to the primary of the first key that the
// transaction uses.
type txConn struct {
	*servers
	db    int
	prev  *failure      // of the previous attempt, or nil
	hook  commitHook    // may be nil
	full  error         // with which a full server has refused a write, if the commit must use an allowance; otherwise nil
	turns command.Turns // nil if the transaction is not retried

	isFinal bool // the attempt belongs to a Watch, whose function cannot run again

	tx    *txn.Tx    // nil before the attempt
	conn  *dedicated // nil before the first round trip
	keys  []engine.Key
	known map[string]bool // the names of keys
}

// dirty matches the CLIENT INFO of a connection whose watched keys have changed.
var dirty = regexp.MustCompile(` flags=\w*d`)

var clientInfo = stringArgs("CLIENT", "INFO")

// Read sends commands for the transaction in one round trip and returns their replies. It implements [txn.Conn]. It
// appends CLIENT INFO, which shows whether a watched key has changed, so that the user's transaction function never
// sees inconsistent values. If the server rejects CLIENT INFO, the commit still detects the conflict.
func (c *txConn) Read(ctx context.Context, keys []engine.Key, commands []txn.Args) ([]reply.Value, error) {
	replies, err := c.read(ctx, keys, commands)
	if err != nil && ctx.Err() != nil { // it may be a context of the function's own, so another attempt would not help
		return nil, ctx.Err()
	}
	return replies, err
}

func (c *txConn) read(ctx context.Context, keys []engine.Key, commands []txn.Args) ([]reply.Value, error) {
	if err := c.use(ctx, keys); err != nil {
		return nil, err
	}
	if len(commands) == 0 && !c.conn.asking {
		return nil, nil
	}
	all := slices.Clip(commands)
	if c.conn.asking {
		// A node that imports a slot takes any single key for its own, even one that the owner still has.
		// It answers a command on several keys with TRYAGAIN unless it has them all.
		all = append(all, keyCommand("EXISTS", c.keys))
	}
	replies, err := c.conn.readBySHA(ctx, append(all, clientInfo))
	if err != nil {
		return nil, err
	}
	for _, v := range replies {
		err := c.conn.check(v)
		if err == nil {
			continue
		}
		if failureOf(err).transient {
			return nil, err
		}
		if err := asSlotsError(err, c.keys); err != nil {
			return nil, err
		}
	}
	if dirty.Match(replies[len(all)].Text) {
		return nil, store.ErrChanged
	}
	return replies[:len(commands)], nil
}

// Eval implements [txn.Conn].
func (c *txConn) Eval(ctx context.Context, script *command.Lua, args txn.Args) (reply.Value, error) {
	send := func(ctx context.Context, args [][]byte) (reply.Value, error) {
		replies, err := c.Read(ctx, nil, []txn.Args{args})
		return reply.Value{Elems: replies}.At(0), err
	}
	return c.conn.sendScript(ctx, send, script, args)
}

// AwaitTurn implements [txn.Conn].
func (c *txConn) AwaitTurn(ctx context.Context, items []command.Item) {
	if c.turns != nil {
		c.turns.Await(ctx, items...)
	}
}

// TimeByScript implements [txn.Conn].
func (c *txConn) TimeByScript(ctx context.Context) (reply.Value, error) {
	// The script declares a key of the transaction. During a migration, the temporary key alone would redirect the
	// transaction to a node that does not have its keys yet.
	q := timeByScript(c.keys[0])
	return c.Eval(ctx, q.Script, q.Commands[0])
}

// use records that the transaction uses keys, and acquires its connection if it has none yet. On a cluster it fails
// unless all of the transaction's keys are in one slot.
func (c *txConn) use(ctx context.Context, keys []engine.Key) error {
	if c.known == nil {
		keys = slices.Concat(c.keys, keys)
		c.keys = nil
		c.known = map[string]bool{}
	}
	first := len(c.keys)
	for _, k := range keys {
		if !c.known[string(k.B)] {
			c.keys = append(c.keys, k)
			c.known[string(k.B)] = true
		}
	}
	if err := c.connect(ctx); err != nil || !c.conn.cluster || first == len(c.keys) {
		return err
	}
	return inOneSlot(slices.Concat(c.keys[:1], c.keys[first:]))
}

// connect acquires the transaction's connection, and checks that it is permitted to run MULTI. The check matters
// because a server that rejected MULTI at the commit would run the following commands one by one, even if a watched
// key had changed.
func (c *txConn) connect(ctx context.Context) (err error) {
	if c.conn != nil {
		return nil
	}
	c.conn, err = c.acquire(ctx, c.db, c.keys, c.prev)
	if err != nil || c.conn.mayTransact {
		return err
	}
	replies, err := c.conn.roundTrip(ctx, multi, exec)
	for i := 0; i < len(replies) && err == nil; i++ {
		err = c.conn.check(replies[i])
	}
	if err != nil {
		c.release()
		c.conn = nil
		return unsent(err)
	}
	c.conn.mayTransact = true
	return nil
}

func (c *txConn) release() {
	if c.conn != nil {
		c.conn.release()
	}
}

func keyCommand(name string, keys []engine.Key) [][]byte {
	args := stringArgs(name)
	for _, k := range keys {
		args = append(args, k.B)
	}
	return args
}
