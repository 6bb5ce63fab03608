package remote

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote/internal/txn"
)

// ErrTooLarge is wrapped by the error of a call in a transaction that needs all of a key larger than
// [Options.MaxTxKeySize]. The error names the key.
var ErrTooLarge = txn.ErrTooLarge

const (
	// smallKey is the size up to which downloading a key costs less than the round trips for its elements.
	smallKey = 4 << 10
	// defaultMaxTxKeySize is the default of Options.MaxTxKeySize.
	defaultMaxTxKeySize = 8 << 20
)

// configureTransactions initializes s.txConfig, used by Store.Update, and s.watchConfig, used by Watch.Update. They
// differ only in that the latter by default has no limit on the size of a downloaded key.
func (s *servers) configureTransactions() {
	limit := cmp.Or(s.opts.MaxTxKeySize, defaultMaxTxKeySize)
	s.txConfig = txn.Config{
		Server: s, Small: min(smallKey, limit), Limit: limit,
		Commands: sync.OnceValue(func() *command.Table { return command.NewTable(command.Defs()) }),
	}
	s.watchConfig = s.txConfig
	s.watchConfig.Limit = cmp.Or(s.opts.MaxTxKeySize, math.MaxInt64)
}

// A commitHook runs commit, which applies the writes of q. A shadow uses it to repeat them.
type commitHook func(q *command.Request, commit func() error) error

// transaction describes the writes of a transaction to a commitHook.
var transaction = command.Info{Name: "exec", Flags: command.Write}

// attempt runs the transaction function p.Func once. It then commits the writes or, if the function failed or was
// read-only, checks that the keys it read are unchanged. result is the function's own error, and is meaningful only
// if err is nil. err is [store.ErrChanged] after a conflict. After a connection or server error it is a *failure,
// which says whether another attempt could succeed.
func (c *txConn) attempt(ctx context.Context, config txn.Config, p command.RemoteTx) (result, err error) {
	t := txn.New(config, c, c.db, p.ReadOnly)
	defer t.Close()
	c.tx = t
	c.AwaitTurn(ctx, nil)
	if err := t.Load(ctx, p.Watched, p.Keys); err != nil {
		return nil, cmp.Or(t.Err(), err)
	}
	result = p.Func(t.Target())
	if err := cmp.Or(t.Err(), c.stopReason(ctx)); err != nil {
		if f := failureOf(err); err != store.ErrChanged && !f.retryable(false) && errors.Is(result, f.err) {
			return result, nil // the same failure, with the function's context
		}
		return nil, err
	}
	if result != nil || (p.ReadOnly && len(t.Writes()) == 0) {
		return result, c.finish(ctx, t, t.Validate(), false)
	}
	return nil, c.commit(ctx, t, p.ReadOnly)
}

// commit applies the writes of t on the server, and then waits as store.WithSync and Options.Wait require. If
// readOnly is true it does not wait, because a read-only transaction changes no keys: at most it publishes
// messages.
func (c *txConn) commit(ctx context.Context, t *txn.Tx, readOnly bool) error {
	if c.full != nil && c.conn != nil {
		if !c.conn.mayOvercommit(ctx) {
			return c.full
		}
		if t.MayGrow() {
			done, ok := c.conn.overcommit(ctx, c.full, t.Writes())
			defer done()
			if !ok {
				return c.full
			}
		}
		if err := c.replaceWatch(ctx, t); err != nil {
			return err
		}
	}
	commands, err := t.Commit(c.full != nil)
	if err != nil {
		return err
	}
	if c.near != nil && len(c.keys) > 0 {
		c.near.drop(c.keys)
		defer c.near.drop(c.keys)
	}
	sync := t.WantsSync(ctx)
	if !readOnly && c.conn != nil && len(c.keys) > 0 {
		if err := c.conn.checkConfirm(ctx, sync); err != nil {
			return err
		}
	}
	commit := func() error {
		if err := c.finish(ctx, t, commands, len(t.Writes()) > 0); err != nil || readOnly || len(c.keys) == 0 {
			return err
		}
		if err := c.conn.confirm(ctx, c.keys, sync); err != nil {
			return failureOf(err).public(true)
		}
		return nil
	}
	if c.hook == nil {
		return commit()
	}
	return c.hook(&command.Request{Info: &transaction, DB: c.db, Keys: c.keys, Commands: t.Writes()}, commit)
}

// replaceWatch replaces the watch of t with guards if it can, so that the commit needs no MULTI.
func (c *txConn) replaceWatch(ctx context.Context, t *txn.Tx) error {
	if !c.conn.watching {
		return nil
	}
	if ok, err := t.GuardWatchedKeys(ctx); !ok {
		return err
	}
	unchanged, err := c.conn.exec(ctx, nil)
	if err == nil && !unchanged.NotNull() {
		return store.ErrChanged
	}
	return err
}

// finish ends the transaction t by sending commands between MULTI and EXEC. It returns store.ErrChanged after a
// conflict. If it fails when the commands include writes that may have run, the error wraps ErrUnknown and must not
// be retried.
func (c *txConn) finish(ctx context.Context, t *txn.Tx, commands []txn.Args, writes bool) error {
	if c.conn == nil && len(commands) == 0 { // the function used no key
		return nil
	}
	if err := c.connect(ctx); err != nil {
		return err
	}
	if writes {
		if err := c.conn.gate.admit(ctx, c.conn.shard); err != nil {
			return err
		}
	}
	sent := c.conn.gate.begin()
	v, err := c.exec(ctx, t, commands, writes)
	c.conn.gate.end(sent, writes, err)
	if err == nil {
		if !t.Committed(v) {
			return store.ErrChanged
		}
		if notices := t.Notices(v); writes && len(notices) > 0 {
			_, _ = c.conn.roundTrip(ctx, notices...) // the transaction has committed, and subscribers also poll
		}
		return nil
	}
	f := failureOf(err)
	partlyRan := f.outcome == executed && len(commands) > 1
	if writes && (f.outcome == uncertain || partlyRan) {
		return unknown(f.err) // after an error inside EXEC, the other commands have run
	}
	return err
}

// exec runs the commands that end t, and returns the reply of EXEC or its equivalent.
//
// A full Redis 7.0 rejects every command after MULTI, but a table must still allow reads and removals, and a queue's
// handlers must still write. The commands of such a transaction are a single script, so it is sent alone where that is
// as good.
func (c *txConn) exec(ctx context.Context, t *txn.Tx, commands []txn.Args, writes bool) (reply.Value, error) {
	isScript := t.UsesTable() || (c.full != nil && writes)
	if !isScript || (writes && c.conn.watching) {
		if c.isFinal { // NOSCRIPT would end the watch
			return c.conn.exec(ctx, commands)
		}
		return c.conn.execBySHA(ctx, commands)
	}
	v, err := c.conn.doBySHA(ctx, commands[0])
	if err == nil && c.conn.watching {
		// If the watched keys are unchanged now, they were so when the script checked its guards.
		if unchanged, err := c.conn.exec(ctx, nil); err != nil || !unchanged.NotNull() {
			return unchanged, err
		}
	}
	return reply.Value{Kind: reply.Array, Elems: []reply.Value{v}}, err
}

// redirectedKeys returns the keys that the transaction's next attempt must access first. f is the failure of the
// last attempt. The result is nil unless f is an ASK redirect, and is then the keys that this attempt used.
//
// ASK means that the slot is migrating. These keys have left the old node, but other keys of the slot may not have,
// so the redirect to the new node is valid only for these keys.
func (c *txConn) redirectedKeys(f *failure) []engine.Key {
	if c == nil || f == nil || !f.asking {
		return nil
	}
	return c.keys
}
