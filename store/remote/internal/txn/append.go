package txn

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// A notice is a message to publish after the commit.
type notice struct {
	channel string
	command int // the index in Tx.queue of the command whose reply decides whether the message is needed
}

// Append implements [command.Appender].
func (t *Tx) Append(ctx context.Context, a command.Appends) (existing []byte, err error) {
	if err := t.checkTypes(ctx, a.DB, a.Types); err != nil {
		return nil, err
	}
	if a.UniqueKey != "" {
		if existing, err := t.expectNoField(ctx, []byte(a.UniqueKey), []byte(a.UniqueField)); existing != nil || err != nil {
			return existing, err
		}
	}
	if err := t.refreshClock(ctx); err != nil {
		return nil, err
	}
	t.notices = append(t.notices, notice{a.Channel, len(t.queue)})
	t.queue = append(t.queue, a.Commands(t.local.clock.now.UnixMilli())...)
	return nil, nil
}

// checkTypes returns an error if a key exists with another type than the given one. It does not watch the keys, and
// asks the server about each only once.
func (t *Tx) checkTypes(ctx context.Context, db int, types map[string]string) error {
	var keys []*key
	var commands []Args
	for _, name := range slices.Sorted(maps.Keys(types)) {
		k, err := t.lookup(engine.StringKey(name).In(db))
		if err != nil {
			return err
		}
		if !k.typeChecked {
			keys = append(keys, k)
			commands = append(commands, cmd("TYPE", k.B))
		}
	}
	if len(keys) == 0 {
		return t.err
	}
	replies, err := t.introduce(ctx, keys, commands)
	if err == nil {
		err = firstError(replies)
	}
	for i := 0; i < len(keys) && err == nil; i++ {
		if kind := string(replies[i].Text); kind != "none" && kind != types[string(keys[i].B)] {
			err = engine.ErrWrongType
		}
		keys[i].typeChecked = err == nil
	}
	return err
}

// expectNoField returns the value of a hash field that exists on the server, or that a queued HSET will set.
// Otherwise it returns nil, and makes the commit fail if the field exists by then.
func (t *Tx) expectNoField(ctx context.Context, key, field []byte) ([]byte, error) {
	for _, w := range t.queue {
		if len(w) == 4 && bytes.Equal(w[2], field) && bytes.Equal(w[1], key) && nameOf(w) == "hset" {
			return w[3], nil
		}
	}
	query := Args{[]byte("HGET"), field}
	v, err := t.readOne(ctx, observeCommand(key, query))
	if err != nil || v.At(1).NotNull() {
		return v.At(1).Text, err
	}
	t.guards = append(t.guards, guard{key, query, v.At(0).Text})
	return nil, nil
}

// Notices returns the PUBLISH commands to send after the commit, given the reply of EXEC.
func (t *Tx) Notices(exec reply.Value) (commands []Args) {
	sent := map[string]bool{}
	for _, n := range t.notices {
		if !sent[n.channel] && (len(t.guards) > 0 || exec.At(n.command).N <= 1) { // a script has no reply per command
			commands = append(commands, stringArgs("PUBLISH", n.channel, ""))
			sent[n.channel] = true
		}
	}
	return commands
}
