package replica

import (
	"context"
	"errors"
	"strconv"

	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/propagate"
	"github.com/residedb/reside/persist/aof"
)

// follow applies the primary's command stream until an error occurs. It sends an acknowledgement every second and
// on request.
func (c *follower) follow(sess *session) error {
	// The first acknowledgement is sent at once, because after a diskless sync the primary holds back the stream until
	// then. Acknowledgements may wait for the disk, so they have their own goroutine.
	asked := make(chan struct{}, 1)
	asked <- struct{}{}
	sess.everySecond(sess.ctx, asked, func() error { return c.acknowledge(sess) })

	c.in = sess.in
	c.run.Select(c.link.ReplInfo().DB)
	c.unverified = unverifiedKeys{}
	c.filters = filterSource{verified: map[givenParams]verifiedSettings{}}
	c.logged = map[string]bool{}
	c.checkUntracked(sess.ctx)

	// Commands were skipped on an assumption that only the rest of this stream could confirm. A new connection does
	// not know those keys, so it must not resume.
	defer func() {
		if len(c.unverified.queue) > 0 {
			c.link.MarkDiverged()
		}
	}()
	defer c.tally.flush()

	for {
		asks, err := c.step(sess.ctx)
		if err != nil {
			return err
		}

		// The request is passed on after step, so that the answer includes the GETACK itself. Only this goroutine
		// sends on the channel, so the send cannot block.
		if asks && len(asked) == 0 {
			asked <- struct{}{}
		}

		// Ending with unverified keys would cause another full sync.
		if sess.temporary && c.in.drained() && len(c.unverified.queue) == 0 {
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
	// The retained bytes are added to the offset, so those of the previous step must be dropped first.
	c.in.discard()
	argv, multi, err := c.read()

	// AdmitRecord may block, so it runs before any key is locked.
	if err == nil {
		err = c.eng.AdmitRecord(ctx)
	}
	if err != nil {
		return false, err
	}

	// Applying a block reuses the memory of argv, and may select another database. Both are read first.
	asks = isCommand(argv, "replconf") && isCommand(argv[1:], "getack")
	c.tally.begin(c.in, argv)
	db := c.run.DB()
	c.filters.found = nil
	err = c.applyBuffered(ctx, argv, multi)
	if err != nil && errors.Is(err, errNewFilter) {
		// The failed attempt has changed nothing. No other commit may forward its bytes while the primary is asked.
		c.begun = false
		c.link.EndApply(false)
		c.askForFilters(ctx, db)
		c.run.Select(db)
		err = c.applyBuffered(ctx, c.in.command(0), multi)
	}

	// EndApply is needed after an error too, because the link must not retain bytes that the next read overwrites.
	c.begun = false
	c.link.EndApply(err == nil)
	if err == nil {
		c.tally.end(c.in)
	}

	// This follows EndApply, which may advance the offset.
	if len(c.unverified.queue) > 0 {
		c.unverified.reach(c.link.ReplInfo().Offset)
	}
	return asks, err
}

// read reads one command or, if multi is true, one MULTI/EXEC block. It returns the last command.
func (c *follower) read() (argv [][]byte, multi bool, err error) {
	if len(c.in.ahead) == 0 {
		c.in.parseAhead()
		c.prefetch()
	}
	if len(c.in.ahead) > 0 && !isCommand(c.in.ahead[0].argv, "multi") {
		return c.in.takeAhead(), false, nil
	}
	c.in.ahead = nil

	// A whole block is read before any of it is applied. A disconnect then cannot leave half a transaction, and no key
	// is locked while the replica waits for the network.
	argv, err = c.in.next()
	multi = isCommand(argv, "multi")
	for multi && err == nil && !isCommand(argv, "exec") {
		argv, err = c.in.next()
	}
	return argv, multi, err
}

// prefetch loads the keys of the commands that have been parsed ahead into the CPU cache, so that their cache misses
// overlap. It assumes that a command's first argument is a key in the selected database, which is nearly always true
// and harmless otherwise.
func (c *follower) prefetch() {
	if len(c.in.ahead) < 2 {
		return
	}
	hashes := make([]uint64, 0, engine.MaxPrefetch)
	for _, command := range c.in.ahead {
		hashes = append(hashes, engine.HashOf(command.argv[1]))
	}
	c.eng.Prefetch(c.run.DB(), hashes)
}

// applyBuffered applies the buffered commands: a MULTI/EXEC block if multi is true, and otherwise argv.
func (c *follower) applyBuffered(ctx context.Context, argv [][]byte, multi bool) (err error) {
	db := c.run.DB()
	done := false
	if !multi && c.link.Part.Whole() {
		done, err = c.run.DoFrequent(ctx, argv)
	}
	switch {
	case done:
		err = c.commandError(ctx, argv, nil, err)
	case multi || c.needsTx(argv):
		err = c.applyTx(ctx, nil)
	default:
		err = c.applyOne(ctx, nil, argv)
	}

	// A command such as PING or SELECT begins no transaction, but its bytes count toward the offset.
	if err == nil && !c.begun {
		err = c.beginApply()
	}

	// The failed attempt has changed nothing, so the commands can be applied again.
	if err != nil && !c.link.Part.Whole() && errors.Is(err, aof.ErrUnknown) {
		err = c.applyUnknown(ctx, db)
	}
	return err
}

// needsTx reports whether the single command argv must be applied with applyTx.
func (c *follower) needsTx(argv [][]byte) bool {
	if isCommand(argv, "eval") || isCommand(argv, "function") || replay.Expands(argv) {
		return true
	}
	return c.link.Part.Skip && c.omitted.Affects(argv)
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
		// This function runs again if the transaction restarts to lock more keys, so it first undoes any SELECT of the
		// previous run, and its changes to the omitted keys.
		c.run.Select(db)
		c.omitted.Rollback()
		tx.SetReplaying()
		failed = nil
		for i := 0; i < len(c.in.ends) && failed == nil; i++ {
			if keys, skip := skipped[i]; skip {
				skipErr := c.omitted.Skip(tx, keys)
				failed = c.commandError(ctx, c.in.command(i), nil, skipErr)
			} else {
				failed = c.applyOne(ctx, tx, c.in.command(i))
			}
		}

		// beginApply comes last, because it records the database that is selected after the commands. If the link has
		// ended, it fails, and the changes are rolled back.
		if failed == nil {
			failed = c.beginApply()
		}
		if failed == nil || failed == engine.ErrRestart {
			return failed
		}

		// Part of a block must not be committed, because no offset describes that state. ErrParked tells the runner
		// that the transaction has already ended.
		tx.Rollback()
		return runner.ErrParked
	})
	if err == nil {
		c.omitted.Commit()
	}
	c.omitted.Rollback()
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
	// A CommandError causes a full sync, and would hide ErrRestart from the runner.
	switch {
	case err == nil, err == engine.ErrRestart, errors.Is(err, engine.ErrClosed), err == repl.ErrDiverged, ctx.Err() != nil:
		return err
	}
	return &CommandError{Name: c.run.Name(argv), Key: string(key), Offset: c.link.ReplInfo().Offset, Err: err}
}

// apply runs the command argv, restricted to the keys that the link replicates. With engine.ErrKeyNotReplicated it
// also returns the key whose new value depends on keys that are not replicated.
func (c *follower) apply(ctx context.Context, tx *engine.Tx, argv [][]byte) (key []byte, err error) {
	// A wrapped command looks like a PING, so it is unwrapped before changesNothing can discard it.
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
		c.filters.inScript = true
		defer func() { c.filters.inScript = false }()
		return nil, c.scripts.Eval(ctx, tx, own)
	case c.link.Part.Skip && tx != nil && c.omitted.Affects(own):
		if err := c.omitted.Do(ctx, c.run, tx, own); err != omit.ErrSkipped {
			return nil, err
		}
		c.reportSkipped(c.run.Name(own))
		return nil, nil
	case replay.Blesses(own):
		c.logSkippedCommand(c.run.Name(own))
	}
	return nil, c.run.Do(ctx, tx, own)
}

// changesNothing reports whether argv is a control command that does not change data. That includes SCRIPT: Redis 6
// propagates SCRIPT LOAD, but then sends the script's effects.
func changesNothing(argv [][]byte) bool {
	return len(argv) == 0 || isCommand(argv, "ping") || isCommand(argv, "replconf") ||
		isCommand(argv, "multi") || isCommand(argv, "exec") || isCommand(argv, "script")
}
