package remote

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/replay"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/store"
)

// An attemptConn is a connection with the settings of one attempt. All errors of its methods are of type *failure.
type attemptConn struct {
	*conn
	asking       bool          // the attempt follows an ASK, so commands are preceded by ASKING
	prefix       [][]byte      // "SHARD n", which send puts before a command without keys, or nil
	blockTimeout time.Duration // how long the server may block before it replies, in addition to Timeout
}

// argBuffer is a pooled buffer that is large enough for the arguments of most commands.
type argBuffer [512]byte

var argBuffers = sync.Pool{New: func() any { return new(argBuffer) }}

// send sends one command and returns its reply, which may be an error reply. It fails if no reply arrives.
func (l attemptConn) send(ctx context.Context, args [][]byte) (reply.Value, error) {
	if l.prefix != nil {
		args = slices.Concat(l.prefix, args)
	}
	if l.asking || l.kind == exclusive {
		replies, err := l.roundTrip(ctx, args)
		return reply.Value{Elems: replies}.At(0), err
	}
	writes, err := l.enter(ctx)
	if err != nil {
		return reply.Value{}, err
	}
	defer l.leave()
	r := argBuffers.Get().(*argBuffer)
	v, err := replyOf(l.client.Do(ctx, l.build(r[:0], args)))
	if err != nil {
		return v, l.lost(ctx, err, writes)
	}
	argBuffers.Put(r) // rueidis is done with the arguments once they have a reply
	l.old.explain(args, &v)
	return v, nil
}

// do sends one command and returns its reply. For an error reply it returns both the reply and a *failure that
// classifies the error.
func (l attemptConn) do(ctx context.Context, args [][]byte) (reply.Value, error) {
	v, err := l.send(ctx, args)
	if err == nil {
		err = l.check(v)
	}
	return v, err
}

// doStrings sends one command, given as strings, and returns its reply. For an error reply it also returns a
// *failure.
func (l attemptConn) doStrings(ctx context.Context, args ...string) (reply.Value, error) {
	return l.do(ctx, stringArgs(args...))
}

// roundTrip sends commands in one pipeline and returns a reply for each. Error replies are returned as values; use
// [conn.check] to classify them. roundTrip fails if a reply is missing. If the connection is not shared with other
// callers, it is closed when ctx is done.
func (l attemptConn) roundTrip(ctx context.Context, commands ...[][]byte) ([]reply.Value, error) {
	writes, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer l.leave()
	built, indexes := l.buildAll(commands)
	limit := ctx
	if l.kind == exclusive {
		limit = context.Background()
		defer l.startWatchdog(ctx)()
	}
	results := l.client.DoMulti(limit, built...)
	replies := make([]reply.Value, len(commands))
	for i, at := range indexes {
		if replies[i], err = replyOf(results[at]); err != nil {
			return nil, l.lost(ctx, err, writes)
		}
		l.old.explain(commands[i], &replies[i])
		if l.kind == exclusive {
			l.trackWatch(commands[i][0], replies[i])
		}
	}
	return replies, nil
}

// startWatchdog arranges for the connection to be closed if ctx is done or the timeout passes. The returned
// function, stop, cancels that. If the watchdog has already fired, stop makes sure that the connection is closed
// before it returns.
func (l attemptConn) startWatchdog(ctx context.Context) (stop func()) {
	canceled := func() { l.close(ctx.Err()) }
	silent := func() { l.close(errTimeout) }
	unhook := context.AfterFunc(ctx, canceled)
	timer := time.AfterFunc(l.servers.opts.Timeout+l.blockTimeout, silent)
	return func() {
		if !unhook() {
			canceled()
		}
		if !timer.Stop() {
			silent()
		}
	}
}

// buildAll converts commands to rueidis commands. If the attempt follows an ASK redirect, it inserts ASKING before
// each command, except inside MULTI, where one ASKING lasts until EXEC. indexes holds the position in built of each
// original command.
func (l attemptConn) buildAll(commands [][][]byte) (built []rueidis.Completed, indexes []int) {
	inMulti := l.inMulti
	for _, args := range commands {
		if l.asking && !inMulti {
			built = append(built, l.client.B().Asking().Build())
		}
		indexes = append(indexes, len(built))
		built = append(built, l.build(nil, args))
		switch name := args[0]; {
		case replay.Is(name, "multi"):
			inMulti = true
		case replay.Is(name, "exec"), replay.Is(name, "discard"):
			inMulti = false
		}
	}
	if l.kind == exclusive {
		l.inMulti = inMulti
	}
	return built, indexes
}

// trackWatch records whether the connection watches keys after a command.
func (c *conn) trackWatch(name []byte, v reply.Value) {
	switch {
	case v.Kind == reply.Error:
	case replay.Is(name, "watch"):
		c.watching = true
	case replay.Is(name, "exec"), replay.Is(name, "unwatch"), replay.Is(name, "discard"):
		c.watching = false
	}
}

// abortedBecause precedes the error with which a server refuses EXEC itself, such as BUSY.
var abortedBecause = []byte("EXECABORT Transaction discarded because of: ")

var multi, exec = stringArgs("MULTI"), stringArgs("EXEC")

// exec runs commands between MULTI and EXEC, and returns their replies as an array, or null if a watched key has
// changed. If there are error replies, it returns the first, along with a *failure that says whether the server
// discarded the transaction or ran it.
func (l attemptConn) exec(ctx context.Context, commands [][][]byte) (reply.Value, error) {
	if v := l.old.refuse(commands); isError(v) {
		return v, &failure{outcome: refused, err: command.ParseError(string(v.Text))}
	}
	replies, err := l.roundTrip(ctx, slices.Concat([][][]byte{multi}, commands, [][][]byte{exec})...)
	if err != nil {
		return reply.Value{}, err
	}
	queued := replies[1 : len(replies)-1]
	v := replies[len(replies)-1]
	if isUnknown(v) || slices.ContainsFunc(v.Elems, isUnknown) {
		return reply.Value{}, leaderLost()
	}
	if replies[0].Kind == reply.Error && slices.ContainsFunc(queued, func(v reply.Value) bool { return !isError(v) }) {
		err := errors.Join(errors.New("remote: transaction was not atomic: the server rejected MULTI and ran the commands individually"), command.ParseError(string(replies[0].Text)))
		return replies[0], &failure{outcome: uncertain, err: err}
	}
	if isError(v) {
		v = replies[slices.IndexFunc(replies, isError)]
		v.Text = bytes.TrimPrefix(v.Text, abortedBecause)
		f := failureOf(l.check(v))
		f.outcome = refused
		return v, f
	}
	if i := slices.IndexFunc(v.Elems, isError); i >= 0 {
		l.old.explain(commands[i], &v.Elems[i])
		return v.Elems[i], l.executedFailure(v.Elems[i])
	}
	return v, nil
}

func isError(v reply.Value) bool { return v.Kind == reply.Error }

// sendSource sends args, which calls script by its SHA1, and then the source if the server does not have it.
func sendSource(ctx context.Context, send sender, script *command.Lua, args [][]byte) (reply.Value, error) {
	v, err := send(ctx, args)
	if isError(v) && bytes.HasPrefix(v.Text, []byte("NOSCRIPT")) && !script.Raised(v.Text) {
		name := "EVAL"
		if script.ReadOnly {
			name = "EVAL_RO"
		}
		return send(ctx, append(stringArgs(name, script.Source), args[2:]...))
	}
	return v, err
}

// eval runs the script of a request.
func (l attemptConn) eval(ctx context.Context, q *command.Request) (reply.Value, error) {
	script := q.Script
	v, err := l.sendScript(ctx, l.send, script, q.Commands[0])
	if !isError(v) {
		return v, err
	}
	if q.FailsOnReplica && bytes.HasPrefix(v.Text, []byte("READONLY ")) {
		return v, &failure{outcome: refused, err: store.ErrReplica}
	}
	if text, ok := script.Returned(v.Text); ok {
		v.Text = text
		return v, &failure{outcome: executed, err: command.ParseError(string(text))}
	}
	if script.Raised(v.Text) {
		return v, l.executedFailure(v)
	}

	// A server without scripts echoes the arguments, and the caller builds its error from the reply.
	v.Text, _, _ = bytes.Cut(v.Text, []byte(", with args beginning with: "))
	err = l.check(v)
	if isUnknown(v) || (l.servers.embedded != nil && failureOf(err).transient) {
		return reply.Value{}, err // the cluster has failed, not the script
	}
	return v, err
}
