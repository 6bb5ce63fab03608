// Package scriptrun runs Lua scripts for Go code, on an in-process or a remote store. It encodes their arguments and
// decodes their results as package store/script describes.
//
// The package does not import the server. The lock, the limiter and the queue use [Run], which needs none. Package
// store/script passes a server's Caller to [RunWith], so that its scripts can call every command.
package scriptrun

import (
	"context"
	"errors"
	"regexp"
	"sync"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	_ "github.com/residedb/reside/internal/command/replay/eval" // a program that runs scripts also replays those of an AOF
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/command/scripting"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/wire"
)

// A Script is a Lua script. It is safe for concurrent use.
type Script struct {
	compiled func() (*lua.Script, error)
	remote   *command.Lua
}

// New returns a Script for source, which is compiled on first use.
func New(source string) *Script {
	return &Script{
		compiled: sync.OnceValues(func() (*lua.Script, error) { return lua.Compile([]byte(source)) }),
		remote:   command.NewUserLua(source),
	}
}

// earlyEffect matches a source that may have an effect before the refusal of its first write ends it. It can publish,
// continue after the refusal, or call a command whose name is not a literal.
var earlyEffect = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)publish|pcall|\.call\b\s*([^\s(]|\(\s*[^\s'"])`)
})

// NewForUser is like New for a script that is not Reside's own. Those have no effect before their first write, so a remote
// store may run them again if a full server has refused it.
func NewForUser(source string) *Script {
	s := New(source)
	s.remote.Unrepeatable = earlyEffect().MatchString(source)
	return s
}

// NewReadOnly is like New for a script that only reads. In this process it runs as if it had the flag no-writes, so it
// waits neither for a View nor for memory. A remote server receives the source unchanged.
func NewReadOnly(source string) *Script {
	s := New(source)
	s.remote.NoWrites = true
	compile := s.compiled
	s.compiled = sync.OnceValues(func() (*lua.Script, error) {
		compiled, err := compile()
		if err == nil {
			compiled.Flags |= lua.NoWrites
		}
		return compiled, err
	})
	return s
}

// Run runs s on db, which is a store or a transaction, and decodes its result into a T. The script may call only the
// commands of [scripting.DataCaller]. If the script fails, the error is a [*scripterr.Error].
func Run[T any](ctx context.Context, db bridge.DB, s *Script, keys []string, args ...any) (result T, err error) {
	err = RunWith(ctx, scripting.DataCaller, db, s, keys, args, func(b []byte) error { return Decode(b, &result) })
	return result, err
}

// RunRows is like Run for a result that is nil or a list of lists of scalars, but faster. A nil scalar becomes "".
func RunRows[Row ~[]string](
	ctx context.Context, db bridge.DB, s *Script, keys []string, args ...any,
) (rows []Row, err error) {
	err = RunWith(ctx, scripting.DataCaller, db, s, keys, args, func(b []byte) (err error) {
		rows, err = decodeRows[Row](b)
		return err
	})
	return rows, err
}

// RunWith is like Run, but obtains its Caller from callerFor, and passes the script's reply in RESP2 to decode, which
// must not retain it.
func RunWith(
	ctx context.Context, callerFor func(*command.Target) *scripting.Caller,
	db bridge.DB, s *Script, keys []string, args []any, decode func([]byte) error,
) error {
	compiled, err := s.compiled()
	if err != nil {
		return scripterr.New(err.Error(), nil)
	}
	at := bridge.Target(db)
	caller := callerFor(at)
	defer caller.Release()
	if err := encode(caller, at.DB, keys, args); err != nil {
		return err
	}
	if at.Remote != nil {
		if err := at.BeforeRemoteScript(ctx, caller.Keys); err != nil {
			return err
		}
	}
	if at.Remote != nil && at.Tx == nil {
		return runRemote(ctx, at, s, caller, decode)
	}
	call := at.Engine.StartCall()
	b, err := caller.Run(ctx, at, compiled)
	call.StopKeys(caller.Keys)
	if command.Unconfirmed(err) {
		return decodeUnconfirmed(b, decode, err)
	}
	if err == nil {
		err = decode(b)
	}
	if err != nil {
		return wrapError(err, caller)
	}
	return nil
}

// encode sets the keys and arguments of c. The keys are in database db.
func encode(c *scripting.Caller, db int, keys []string, args []any) (err error) {
	for _, name := range keys {
		if len(name) > engine.MaxString {
			return engine.ErrTooLong
		}
		c.Keys = append(c.Keys, engine.StringKey(name).In(db))
	}
	for _, a := range args {
		from := len(c.Text)
		if c.Text, err = marshal.Append(c.Text, a); err != nil {
			return err
		}
		text := c.Text[from:len(c.Text):len(c.Text)]
		if len(text) > engine.MaxString {
			return engine.ErrTooLong
		}
		c.Args = append(c.Args, text)
	}
	return nil
}

// runRemote runs s on a remote server, with the keys and arguments of c. A failed script is not rolled back there.
func runRemote(ctx context.Context, at *command.Target, s *Script, c *scripting.Caller, decode func([]byte) error) error {
	v, err := command.Eval(ctx, at, s.remote, c.Keys, c.Args, command.EvalOptions{})
	if v.Kind == reply.Error {
		return scripterr.New(string(v.Text), err)
	}
	if err != nil && !command.Unconfirmed(err) {
		return err
	}
	w := wire.Writer{Proto: 2}
	v.Put(&w)
	if err != nil {
		return decodeUnconfirmed(w.Buf, decode, err)
	}
	return decode(w.Buf)
}

// decodeUnconfirmed decodes the reply b of a script whose writes are unconfirmed, as err says. Unless that fails, it
// returns err unwrapped, so that callers know that the result is valid.
func decodeUnconfirmed(b []byte, decode func([]byte) error, err error) error {
	if decodeErr := decode(b); decodeErr != nil {
		return errors.Join(err, decodeErr)
	}
	return err
}

// wrapError converts an error from a script run to a *scripterr.Error. If the script failed because a command failed,
// the result wraps that command's Go error, which c has recorded. An error that is neither a *scripterr.Error nor a
// Redis error reply is returned unchanged.
func wrapError(err error, c *scripting.Caller) error {
	var e *scripterr.Error
	var replyErr arg.Error
	if !errors.As(err, &e) {
		if !errors.As(err, &replyErr) {
			return err
		}
		e = scripterr.New(command.ErrorText(err), replyErr.Kind)
	}
	if cause := c.Cause(e.Code + " " + e.Text); cause != nil {
		e.Cause = cause
	}
	return e
}
