package replica

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/command/replay/omit"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/persist/aof"
	"github.com/residedb/reside/persist/rdb"
)

// This file lets a partial replica skip commands that Reside does not know. The primary must confirm that such a
// command has keys, and each key must either be outside the selection or, with repl.Part.Skip, be omitted. A key is
// omitted if the store does not have it and the command does not give it a supported type. For the commands of
// omit.Writes that is known. For any other command the primary is asked for the key's type; see unverifiedKeys.

// maxOmitted is the number of omitted keys whose names a replica remembers.
const maxOmitted = 1 << 20

// forgetOmitted makes the replica suspect every missing key of being omitted.
func (c *follower) forgetOmitted() {
	c.omitted = omit.Keys{Limit: maxOmitted, Untracked: true}
	c.omitted.AddAll()
}

// checkUntracked spares the replica a full sync at the next new set, if the primary is too old to have sets with member
// TTLs or Roaring bitmaps. Redis 8.12 added both.
func (c *follower) checkUntracked(ctx context.Context) {
	if c.link.Part.Skip && c.omitted.Untracked {
		info, err := c.inquiry.info(ctx, []byte("saddex"))
		c.omitted.Untracked = err != nil || info.first > 0
	}
}

// applyUnknown applies the buffered commands, of which at least one is unknown, and skips the unknown ones if that is
// safe. db is the database that was selected before them. It asks the primary before it locks any key.
func (c *follower) applyUnknown(ctx context.Context, db int) error {
	skipped := map[int][]engine.Key{}

	// Whether a key is replicated depends on its database, so this pass follows the SELECTs from the start of the
	// block. The failed attempt may have left another database selected.
	c.run.Select(db)
	for i := range c.in.ends {
		argv := c.in.command(i)
		var err error
		switch {
		case changesNothing(argv):
		case isCommand(argv, "select"):
			err = c.run.Do(ctx, nil, argv)
		default:
			if _, _, unknown := filterCommand(&c.link.Part, c.run, argv); unknown == aof.ErrUnknown {
				skipped[i], err = c.omittedBy(ctx, argv)
			}
		}
		if err != nil {
			return c.commandError(ctx, argv, nil, err)
		}
	}

	// The pass above has moved the selection, and applyTx starts from the current one.
	c.run.Select(db)
	err := c.applyTx(ctx, skipped)
	for i, keys := range skipped {
		if err == nil && len(keys) > 0 {
			c.reportSkipped(c.run.Name(c.in.command(i)))
		}
	}
	return err
}

// omittedBy returns the selected keys of the unknown command argv. The command may be skipped if the store has none
// of them. An error wraps aof.ErrUnknown.
func (c *follower) omittedBy(ctx context.Context, argv [][]byte) (selected []engine.Key, err error) {
	part := &c.link.Part
	if omit.DefinesIndex(argv) { // a full sync would skip the index too
		c.reportSkipped(c.run.Name(argv))
		return nil, nil
	}
	db := c.run.DB()
	names, generic, err := c.inquiry.keys(ctx, argv)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", aof.ErrUnknown, err)
	}

	for _, name := range names {
		if part.Has(db, name) {
			selected = append(selected, engine.KeyOf(name).In(db))
		}
	}
	switch {
	case generic && len(part.Databases) > 0, len(selected) > 0 && !part.Skip:
		// The command may write to a database that its keys do not show, or to a key that the replica must have.
		return nil, aof.ErrUnknown
	case omit.Writes(argv):
		return selected, nil
	}

	for _, k := range selected {
		if err := c.checkType(ctx, k); err != nil {
			return nil, fmt.Errorf("%w: %w", aof.ErrUnknown, err)
		}
	}
	return selected, nil
}

// checkType returns an error unless the key k is now missing on the primary or has an unsupported type.
func (c *follower) checkType(ctx context.Context, k engine.Key) error {
	kind, offset, err := c.inquiry.typeOf(ctx, c.link.ReplInfo().ID, k.DB, k.B)
	switch {
	case err != nil:
		return err
	case isSupported(kind):
		return asynclog.Errorf("it writes a %s", kind)
	}

	// The answer describes the key at the primary's offset, and not at this command, so it is only provisional.
	return c.unverified.add(string(k.B), offset)
}

// isSupported reports whether a full sync loads the values of a type, which is named as by TYPE.
func isSupported(name string) bool {
	const maxKinds = 64
	for kind := range rdb.Kind(maxKinds) {
		if kind.String() == name {
			return true
		}
	}
	return false
}

// reportSkipped counts and logs a skipped command.
func (c *follower) reportSkipped(name string) {
	c.link.Update(func(s *repl.LinkState) { s.Skipped++ })
	c.logSkippedCommand(name)
}

// logSkippedCommand logs the first occurrence of each name in a session.
func (c *follower) logSkippedCommand(name string) {
	if !c.logged[name] && len(c.logged) < maxCommands {
		c.logged[name] = true
		c.eng.Log().Emit("skip", slog.LevelWarn, "unsupported command skipped", "primary", c.address, "command", name)
	}
}

// unverifiedKeys holds the keys that were omitted because of the type that the primary reported for them. The primary
// is ahead of the replica, so that type is certain only at a later offset. Until the replica reaches that offset, the
// key may have a supported type on the primary. That is harmless unless a command uses its value, or the stream ends
// first. Both cause a full sync.
type unverifiedKeys struct {
	queue []unverifiedKey // in order of offset
	count map[string]int  // occurrences in queue, by name
}

type unverifiedKey struct {
	name   string
	offset int64
}

// maxUnverified is the maximum length of unverifiedKeys.queue.
const maxUnverified = 1 << 16

var errUnverified = asynclog.Errorf("the replica is too far behind to verify the type of its key")

// add records that the type of the named key is certain at offset.
func (u *unverifiedKeys) add(name string, offset int64) error {
	if len(u.queue) == maxUnverified {
		return errUnverified
	}
	if u.count == nil {
		u.count = map[string]int{}
	}
	u.queue = append(u.queue, unverifiedKey{name, offset})
	u.count[name]++
	return nil
}

// reach removes the keys whose types are certain at offset.
func (u *unverifiedKeys) reach(offset int64) {
	for len(u.queue) > 0 && u.queue[0].offset <= offset {
		name := u.queue[0].name
		u.queue = u.queue[1:]
		u.count[name]--
		if u.count[name] == 0 {
			delete(u.count, name)
		}
	}
}

// checkOmitted returns omit.ErrOmitted if the known command argv may use or move the value of an unverified key, or
// if it is a script that may read an omitted key. tx is nil unless needsTx is true.
func (c *follower) checkOmitted(tx *engine.Tx, argv [][]byte) error {
	unverified := len(c.unverified.queue) > 0
	needsCheck := unverified || isCommand(argv, "eval")
	if !needsCheck || appliesToAllParts(argv) {
		return nil
	}

	name, keys, err := keysOf(c.run, argv)
	switch {
	case !unverified:
		return cmp.Or(err, c.omitted.Check(tx, keys...))
	case name == "del", name == "unlink", name == "pexpireat", name == "persist":
		// These commands cannot carry a value to another key.
	case err != nil, name == "swapdb", name == "sort", name == "eval",
		slices.ContainsFunc(keys, func(k engine.Key) bool { return c.unverified.count[string(k.B)] > 0 }):
		return omit.ErrOmitted
	}
	return nil
}
