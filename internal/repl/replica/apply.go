package replica

import (
	"context"
	"errors"
	"strconv"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist/aof"
)

// follow applies the primary's command stream until an error occurs. It sends an acknowledgement every second and
// on request.
func (c *follower) follow(s *session) error {
	asked := make(chan struct{}, 1)
	asked <- struct{}{}
	s.everySecond(s.ctx, asked, func() error { return c.acknowledge(s) })
	c.in = s.in
	c.run.Select(c.link.ReplInfo().DB)
	c.unverified = unverifiedKeys{}
	c.logged = map[string]bool{}
	defer func() {
		if len(c.unverified.queue) > 0 {
			c.link.MarkDiverged()
		}
	}()
	for {
		asks, err := c.step(s.ctx)
		if err != nil {
			return err
		}
		if asks && len(asked) == 0 {
			asked <- struct{}{}
		}
		if s.temporary && c.in.drained() && len(c.unverified.queue) == 0 {
			return errCaughtUp
		}
	}
}

// acknowledge sends REPLCONF ACK with the store's offset. A replica of only some of the keys reports offset 0, so
// that WAIT does not count it. So does a replica on a full disk that has its latest changes only in memory.
func (c *follower) acknowledge(s *session) error {
	if !c.link.Part.Whole() {
		return s.send("REPLCONF", "ACK", "0")
	}
	offset, synced, err := c.link.Progress(s.ctx)
	if err != nil && !vfs.IsFull(err) {
		return err
	}
	words := []string{"REPLCONF", "ACK", strconv.FormatInt(offset, 10)}
	if synced > 0 {
		words = append(words, "FACK", strconv.FormatInt(synced, 10))
	}
	return s.send(words...)
}

// step reads and applies one command, or one MULTI/EXEC block. It reports whether the primary requested an
// acknowledgement.
func (c *follower) step(ctx context.Context) (asks bool, err error) {
	c.in.discard()
	argv, err := c.in.next()
	multi := isCommand(argv, "multi")
	for multi && err == nil && !isCommand(argv, "exec") {
		argv, err = c.in.next()
	}
	if err == nil {
		err = c.eng.AdmitRecord(ctx)
	}
	if err != nil {
		return false, err
	}
	asks = isCommand(argv, "replconf") && isCommand(argv[1:], "getack")
	c.tally.begin(c.in)
	db := c.run.DB()
	if multi || c.needsTx(argv) {
		err = c.applyTx(ctx, nil)
	} else if err = c.applyOne(ctx, nil, argv); err == nil && !c.begun {
		err = c.beginApply()
	}
	if err != nil && !c.link.Part.Whole() && errors.Is(err, aof.ErrUnknown) {
		err = c.applyUnknown(ctx, db)
	}
	c.begun = false
	c.link.EndApply(err == nil)
	if err == nil {
		c.tally.end(c.in)
	}
	if len(c.unverified.queue) > 0 {
		c.unverified.reach(c.link.ReplInfo().Offset)
	}
	return asks, err
}

// needsTx reports whether the single command argv must be applied with applyTx.
func (c *follower) needsTx(argv [][]byte) bool {
	return isCommand(argv, "eval") || isCommand(argv, "function") || replay.Expands(argv) || c.link.Part.Skip && c.omitted.Affects(argv)
}

func isCommand(argv [][]byte, name string) bool { return len(argv) > 0 && replay.Is(argv[0], name) }

// beginApply associates the commands just read with the current transaction, so that its commit advances the
// replication offset.
func (c *follower) beginApply() error {
	c.begun = true
	return c.link.BeginApply(c.in.bytes(), c.run.DB())
}

// applyTx applies all buffered commands in one transaction, which it rolls back if a command fails. The map
// skipped holds the indexes of unknown commands to skip, each with the keys that the store must not have.
func (c *follower) applyTx(ctx context.Context, skipped map[int][]engine.Key) (failed error) {
	db := c.run.DB()
	_, err := runner.Run(ctx, c.eng, runner.Undo, c.firstKeys(), func(tx *engine.Tx) error {
		c.run.Select(db)
		tx.SetReplaying()
		failed = nil
		for i := 0; i < len(c.in.ends) && failed == nil; i++ {
			if keys, skip := skipped[i]; skip {
				failed = c.commandError(ctx, c.in.command(i), nil, c.omitted.Skip(tx, keys))
			} else {
				failed = c.applyOne(ctx, tx, c.in.command(i))
			}
		}
		if failed == nil {
			failed = c.beginApply()
		}
		if failed == nil || failed == engine.ErrRestart {
			return failed
		}
		tx.Rollback()
		return runner.ErrParked
	})
	if err == runner.ErrParked {
		return failed
	}
	return err
}

// firstKeys returns the first argument of each buffered command, as a guess at the keys that the transaction must
// lock.
func (c *follower) firstKeys() (keys []engine.Key) {
	for i := range c.in.ends {
		if argv := c.in.command(i); len(argv) > 1 {
			keys = append(keys, engine.KeyOf(argv[1]))
		}
	}
	return keys
}

// applyOne applies one command, inside tx if tx is not nil. It wraps a failure of the command in a CommandError.
func (c *follower) applyOne(ctx context.Context, tx *engine.Tx, argv [][]byte) error {
	key, err := c.apply(ctx, tx, argv)
	return c.commandError(ctx, argv, key, err)
}

// commandError wraps err, the result of the command argv, in a CommandError if the command is at fault.
func (c *follower) commandError(ctx context.Context, argv [][]byte, key []byte, err error) error {
	switch {
	case err == nil, err == engine.ErrRestart, errors.Is(err, engine.ErrClosed), err == repl.ErrDiverged, ctx.Err() != nil:
		return err
	}
	return &CommandError{Name: c.run.Name(argv), Key: string(key), Offset: c.link.ReplInfo().Offset, Err: err}
}

// apply runs the command argv, restricted to the keys that the link replicates. With engine.ErrKeyNotReplicated it
// also returns the key whose new value depends on keys that are not replicated.
func (c *follower) apply(ctx context.Context, tx *engine.Tx, argv [][]byte) (key []byte, err error) {
	if wrapped, ok := propagate.Unwrap(argv); ok {
		argv = wrapped
	}
	if changesNothing(argv) {
		return nil, nil
	}
	own, key, err := filterCommand(&c.link.Part, c.run, argv)
	if err == nil && own != nil && c.link.Part.Skip {
		err = c.checkOmitted(tx, own)
	}
	switch {
	case err != nil, own == nil:
		return key, err
	case isCommand(own, "eval"):
		return nil, c.scripts.Eval(ctx, tx, own)
	case c.link.Part.Skip && tx != nil && c.omitted.Affects(own):
		return nil, c.omitted.Do(c.run, tx, own)
	}
	return nil, c.run.Do(tx, own)
}

// changesNothing reports whether argv is a control command that does not change data. That includes SCRIPT: Redis 6
// propagates SCRIPT LOAD, but then sends the script's effects.
func changesNothing(argv [][]byte) bool {
	return len(argv) == 0 || isCommand(argv, "ping") || isCommand(argv, "replconf") || isCommand(argv, "multi") || isCommand(argv, "exec") || isCommand(argv, "script")
}
