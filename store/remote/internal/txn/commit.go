package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// maxScriptArgs is the length of the longest command that the commit script passes to redis.call. Lua's stack holds
// 8,000 values.
const maxScriptArgs = 3002

// Writes returns the write commands that the transaction has queued for its commit.
func (t *Tx) Writes() []Args { return t.queue }

// WantsSync reports whether the commit must be synced: the transaction has writes, and ctx or the context of one of them
// comes from store.WithSync.
func (t *Tx) WantsSync(ctx context.Context) bool {
	return len(t.queue) > 0 && engine.WantsSync(t.session.CommitContext(ctx))
}

// Commit returns the commands that the caller must send between MULTI and EXEC to validate the transaction and
// apply its writes. Pass the reply of EXEC to [Tx.Committed] to learn whether it succeeded. If allowOOM is true,
// any writes are one script, which a full server accepts.
func (t *Tx) Commit(allowOOM bool) ([]Args, error) {
	t.deferExpirations()
	if len(t.queue) == 0 || (len(t.guards) == 0 && !allowOOM) {
		return append(t.Validate(), t.queue...), nil
	}
	variant := commitWhenFullScript
	if !allowOOM && t.MayGrow() {
		variant = commitScript
	}
	script := t.guardedScript("EVAL", variant)
	for _, w := range t.queue {
		pieces, err := split(w)
		if err != nil {
			return nil, err
		}
		for _, piece := range pieces {
			script = append(append(script, formatInt(int64(len(piece)))), piece...)
		}
	}
	return []Args{script}, nil
}

// MayGrow reports whether a full server rejects one of the transaction's writes.
func (t *Tx) MayGrow() bool {
	return slices.ContainsFunc(t.queue, func(w Args) bool {
		named, _ := t.config.Commands().FindCalled(w)
		return named == nil || named.Meta().Flags.Has(command.DenyOOM)
	})
}

// Validate returns the commands, to be sent between MULTI and EXEC, that check the transaction's guards. Unlike
// [Tx.Commit], it omits the transaction's writes.
func (t *Tx) Validate() []Args {
	if len(t.guards) == 0 {
		return nil
	}
	return []Args{t.guardedScript("EVAL_RO", validateScript)}
}

// Committed reports whether exec, the reply of EXEC, shows that the transaction had no conflict with another
// client.
func (t *Tx) Committed(exec reply.Value) bool {
	if !exec.NotNull() || len(t.guards) == 0 {
		return exec.NotNull()
	}
	result := exec.At(0).N
	if failed := -result - 1; failed >= 0 && failed < int64(len(t.guards)) {
		t.changed = t.guards[failed].item
	}
	return result == 1
}

// guardedScript returns the named command for s, a variant of commit.lua, up to its last guard.
func (t *Tx) guardedScript(name string, s *command.Lua) Args {
	if len(t.guards) > maxSeparateGuards {
		t.mergeGuards()
	}
	script := Args{[]byte(name), sourceOf(s), formatInt(int64(len(t.keys)))}
	for _, k := range t.keys {
		script = append(script, k.B)
	}
	script = append(script, formatInt(int64(len(t.guards))))
	for _, g := range t.guards {
		script = append(append(script, formatInt(int64(2+len(g.query))), g.digest, g.key), g.query...)
	}
	return script
}

// split divides the command w into shorter commands with the same effect if it has too many arguments for a Lua
// script to pass to redis.call. It returns an error if such a command cannot be divided.
func split(w Args) (pieces []Args, err error) {
	header := 2
	switch name := nameOf(w); {
	case len(w) <= maxScriptArgs:
		return []Args{w}, nil
	case name == "xack":
		header = 3
	case name == "zadd" || name == "geoadd":
		header = len(w) - len(skipFlags(w[2:]))
	case !slices.Contains([]string{"hset", "hdel", "sadd", "srem", "zrem", "lpush", "rpush", "lpushx", "rpushx", "xdel"}, name):
		return nil, fmt.Errorf("%w: %s has %d arguments, too many for the Lua script that commits a transaction that uses a table or a consumer group, or adds a unique job", command.ErrRemoteUnsupported, w[0], len(w)-1)
	}
	for args := range slices.Chunk(w[header:], maxScriptArgs-2) { // a multiple of 2 and 3 keeps pairs and triples whole
		pieces = append(pieces, slices.Concat(w[:header], args))
	}
	return pieces, nil
}
