package remote

import (
	"bytes"
	"context"
	_ "embed" // for the script
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/residedb/reside/internal/base/overcommit"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// This file lets a queue's handlers write to a full server; see package overcommit. A call that the server has refused
// is sent again as a script with the flag allow-oom.

//go:embed full.lua
var commandsSource string

var commandsScript = command.NewLua(commandsSource)

const (
	maxUnpack     = 7900 // the most arguments of a command in a script; Lua's stack holds 8,000 values
	writeOverhead = 100  // about the memory that a write takes beyond its arguments

	// redisSlack is for the memory that Redis counts besides the data: the buffers of each connection, and a latency
	// histogram of 24 KB for each command from its first call.
	redisSlack = 768 << 10
)

// overcommitted counts the bytes that a store has sent to full servers, and that their statistics do not show.
type overcommitted struct {
	inFlight   atomic.Int64
	unmeasured atomic.Int64 // sent to a server that denies its statistics, since it last had room
}

// isFull reports whether err means that a server lacks memory or disk space.
func isFull(err error) bool {
	if errors.Is(err, engine.ErrOversized) || errors.Is(err, ErrUnknown) {
		return false
	}
	return errors.Is(err, store.ErrNoMemory) || errors.Is(err, store.ErrDisk)
}

// run sends a non-blocking request. If the server is full, it uses the allowance of ctx.
func (l attemptConn) run(ctx context.Context, q *command.Request) (reply.Value, error) {
	if ctx.Done() != nil && removes(q) && ctx.Err() == nil {
		ctx = context.WithoutCancel(ctx) // Timeout still limits the wait
	}
	if q.Script != nil && q.Script.Unrepeatable && l.mayOvercommit(ctx) {
		return l.evalOnce(ctx, q)
	}
	v, err := l.sendRequest(ctx, q)
	if err == nil {
		if unmeasured := &l.servers.overcommitted.unmeasured; unmeasured.Load() > 0 && writes(q) {
			if l.checkRoom(ctx, q.Keys) == nil {
				unmeasured.Store(0)
			}
		}
		return v, nil
	}

	// A server checks only a script's first write, so a repeatable script that has raised the error has changed nothing.
	unchanged := failureOf(err).outcome == refused || (q.Script != nil && q.Script.Raised(v.Text))
	if !unchanged || !isFull(err) {
		return v, err
	}
	l.servers.handles.Reclaimer.Start(q.DB)
	if !l.mayOvercommit(ctx) || !fitsScript(q) {
		return v, err
	}

	// Redis 7.0 also refuses reads and deletions after MULTI. They need no allowance.
	if q.Script != nil || q.Info.Flags.Has(command.DenyOOM) {
		done, ok := l.overcommit(ctx, err, q.Commands)
		defer done()
		if !ok {
			return v, err
		}
	}
	if q.Script != nil {
		return l.eval(ctx, allowingOOM(q))
	}
	return l.evalCommands(ctx, q)
}

// mayOvercommit reports whether ctx has an allowance that the server can honor. Redis 6 has no flag allow-oom.
func (c *conn) mayOvercommit(ctx context.Context) bool { return c.old == "" && overcommit.Enabled(ctx) }

// evalOnce is like run for a script that must not run twice. It asks first whether the server is full.
func (l attemptConn) evalOnce(ctx context.Context, q *command.Request) (reply.Value, error) {
	refusal := l.checkRoom(ctx, q.Keys)
	if refusal == nil {
		l.servers.overcommitted.unmeasured.Store(0)
	}
	if !isFull(refusal) {
		return l.eval(ctx, q)
	}
	l.servers.handles.Reclaimer.Start(q.DB)
	done, ok := l.overcommit(ctx, refusal, q.Commands)
	defer done()
	if !ok {
		return l.eval(ctx, q) // it may need no memory
	}
	return l.eval(ctx, allowingOOM(q))
}

// checkRoom returns the error with which the server of keys refuses to add data, or nil.
func (l attemptConn) checkRoom(ctx context.Context, keys []engine.Key) error {
	_, err := l.do(ctx, scriptCommand("EVAL", "#!lua\nreturn 1", keys))
	return err
}

// overcommit reports whether the allowance of ctx covers commands, which the server has refused with the given error.
// The caller must call done when it has their reply, or has not sent them.
func (l attemptConn) overcommit(ctx context.Context, refusal error, commands [][][]byte) (done func(), ok bool) {
	size := int64(writeOverhead)
	for _, args := range commands {
		for _, arg := range args {
			size += int64(len(arg))
		}
	}

	// Without the count of the writes in flight, all workers could pass on the same measurement.
	counts := &l.servers.overcommitted
	others := counts.inFlight.Add(size) - size
	usage, measured := l.memoryUsage(ctx)
	switch {
	case !measured: // the server is taken to have been at its limit, and to have kept every byte since
		usage = overcommit.Usage{Size: counts.unmeasured.Load(), Limit: 1}
	case errors.Is(refusal, store.ErrDisk):
		usage.Limit = 0
	default:
		usage.Slack = redisSlack
	}
	usage.Size += others

	ok = overcommit.Allow(ctx, l.addr, usage)
	if ok && !measured {
		counts.unmeasured.Add(size)
	}
	return func() { counts.inFlight.Add(-size) }, ok
}

// memoryUsage asks the server for its memory use and its limit.
func (c *conn) memoryUsage(ctx context.Context) (u overcommit.Usage, ok bool) {
	l := attemptConn{conn: c}
	info, _ := l.doStrings(ctx, "INFO", "memory") // an error has none of the fields
	if used := infoNumber(info.Text, "used_memory"); used > 0 {
		u.Size = used - infoNumber(info.Text, "mem_not_counted_for_evict")
		u.Limit = infoNumber(info.Text, "maxmemory")
		return u, true
	}

	// The common ACL rule -@dangerous denies INFO, but not this command.
	stats, _ := l.doStrings(ctx, "MEMORY", "STATS")
	u.Size = field(stats, "total.allocated").N
	return u, u.Size > 0
}

// infoNumber returns the value of a field in the reply to INFO, or 0.
func infoNumber(info []byte, name string) int64 {
	_, rest, _ := bytes.Cut(info, []byte("\n"+name+":"))
	value, _, _ := bytes.Cut(rest, []byte("\r"))
	n, _ := strconv.ParseInt(string(value), 10, 64)
	return n
}

// allowingOOM returns a copy of q whose script has the flag allow-oom.
func allowingOOM(q *command.Request) *command.Request {
	script := *q.Script
	rest, hasShebang := strings.CutPrefix(script.Source, "#!lua")
	if !hasShebang {
		rest = ",allow-cross-slot-keys\n" + rest // as for any script without a shebang
	}
	script.Source = "#!lua flags=allow-oom" + rest
	script.SHA = command.NewLua(script.Source).SHA

	args := slices.Clone(q.Commands[0])
	args[1] = []byte(script.SHA)
	return &command.Request{Script: &script, Commands: [][][]byte{args}, FailsOnReplica: q.FailsOnReplica}
}

// fitsScript reports whether q has the same result in a script. BITFIELD does not, because Lua rounds its integers.
func fitsScript(q *command.Request) bool {
	if q.Script != nil {
		return true
	}
	tooLong := slices.ContainsFunc(q.Commands, func(args [][]byte) bool { return len(args) > maxUnpack })
	return len(q.Keys) > 0 && q.Info.Name != "bitfield" && !tooLong
}

// evalCommands is like sendRequest, but runs the commands of q in a script that a full server accepts.
func (l attemptConn) evalCommands(ctx context.Context, q *command.Request) (reply.Value, error) {
	args := scriptCommand("EVALSHA", commandsScript.SHA, q.Keys)
	for _, c := range q.Commands {
		args = append(args, []byte(strconv.Itoa(len(c))))
		args = append(args, c...)
	}
	replies, err := l.eval(ctx, &command.Request{Script: commandsScript, Commands: [][][]byte{args}})
	if err != nil {
		return replies, err
	}

	for i, pair := range replies.Elems {
		v := pair.At(0)
		if isError(v) {
			return v, l.executedFailure(v)
		}
		if digits := pair.At(1); digits.NotNull() {
			v.N, _ = strconv.ParseInt(string(digits.Text), 10, 64) // the server has just stored an integer
		}
		replies.Elems[i] = v
	}
	if len(q.Commands) == 1 {
		return replies.At(0), nil
	}
	return replies, nil
}

// scriptCommand returns the command EVAL or EVALSHA, up to its last key.
func scriptCommand(name, script string, keys []engine.Key) [][]byte {
	args := stringArgs(name, script, strconv.Itoa(len(keys)))
	for _, k := range keys {
		args = append(args, k.B)
	}
	return args
}
