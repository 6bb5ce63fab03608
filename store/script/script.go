// Package script runs Lua scripts on an in-process store, as Redis's EVAL does. It needs no server, and the
// arguments and the result are Go values.
//
// Prefer a Go function to a script where possible: it is type-checked, can be debugged, and is several times
// faster. This function releases a lock if the owner of the token still holds it:
//
//	func release(ctx context.Context, s *store.Store, lock types.String[string], token string) (released bool, err error) {
//		err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
//			holder, _, err := lock.In(tx).Get(ctx)
//			if err == nil && holder == token {
//				released, err = lock.In(tx).Delete(ctx)
//			}
//			return err
//		}, lock.Key())
//		return released, err
//	}
//
// Use a script when the same source must also run elsewhere, such as in clients of a store/resp server or on a
// Redis shared with other programs.
//
//	var release = script.New[bool](`
//		if redis.call("GET", KEYS[1]) == ARGV[1] then
//			return redis.call("DEL", KEYS[1])
//		end
//		return 0`)
//
//	released, err := release.Run(ctx, s, script.Keys(lock), token)
//
// # Arguments and results
//
// Each argument is encoded as a handle of its type would store it: strings, numbers and byte slices as they are, a
// bool as 1 or 0, and other types with encoding.BinaryMarshaler or as MessagePack. A script can therefore store an
// argument or compare it with a stored value.
//
// The result is decoded into a T. A bool is true for a nonzero number and for a status reply such as OK. An array
// decodes into a slice. An array of names and values, as returned by HGETALL, also decodes into a map or a struct,
// whose fields are named as for a [types.Stream]. A missing result, nil or false yields the zero value, which is nil
// for a pointer. If T is any, the result is an int64, a string, a []any and so on.
//
// The values of a map or struct are decoded as a handle would decode them, so a pointer or an interface must be
// MessagePack, and the text "5" would be read as 53. For text, use map[string]string or fields of concrete types.
//
// # Transactions
//
// A script is one transaction. If it fails, its writes are rolled back. (A script sent by a Redis client keeps the
// writes made before the error.) Inside [store.Store.Update], run the script on the [*store.Tx] and return its error:
// the partial writes are undone only when that transaction is rolled back. When ctx is done, the script is aborted,
// even in an infinite loop.
//
// While a script runs, calls on its keys, and on other keys in the same lock stripes, block until it finishes or
// their context is done. SCRIPT KILL does not stop it. Its memory is limited by [store.Options.MaxScriptMemory].
package script

import (
	"context"
	"errors"
	"sync"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/bridge/codec"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/store"
)

// A Script is a Lua script whose result is decoded into a T. Create it once and reuse it; it is safe for concurrent
// use.
type Script[T any] struct {
	compiled func() (*lua.Script, error)
	remote   *command.Lua
}

// New returns a Script for source. The source is compiled on first use, and Run returns any compilation error.
func New[T any](source string) *Script[T] {
	return &Script[T]{sync.OnceValues(func() (*lua.Script, error) { return lua.Compile([]byte(source)) }), command.NewUserLua(source)}
}

// A Handle is any handle from package types that has a key.
type Handle interface {
	// Key returns the name of the handle's key.
	Key() string
}

// Keys returns the key names of handles, for use as the keys argument of [Script.Run].
func Keys(handles ...Handle) []string {
	names := make([]string, len(handles))
	for i, h := range handles {
		names[i] = h.Key()
	}
	return names
}

// Run runs the script on db, which is a store or a transaction. keys becomes the script's KEYS and args its ARGV.
// keys should include every key that the script accesses; otherwise the script may have to be restarted.
//
// A script failure is returned as an [*Error], which wraps its cause, such as store.ErrWrongType or
// context.Canceled. If the result cannot be decoded into a T, the error wraps types.ErrDecode, and the script's
// writes have been applied.
//
// Redis: EVAL, EVALSHA
func (s *Script[T]) Run(ctx context.Context, db store.DB, keys []string, args ...any) (result T, err error) {
	compiled, err := s.compiled()
	if err != nil {
		return result, newError(err.Error())
	}
	at := bridge.Target(db)
	caller := server.ScriptCaller(at.Engine)
	defer caller.Release()
	for _, name := range keys {
		if len(name) > engine.MaxString {
			return result, store.ErrTooLong
		}
		caller.Keys = append(caller.Keys, engine.StringKey(name).In(at.DB))
	}
	for _, a := range args {
		from := len(caller.Text)
		if caller.Text, err = codec.Append(caller.Text, a); err != nil {
			return result, err
		}
		text := caller.Text[from:len(caller.Text):len(caller.Text)]
		if len(text) > engine.MaxString {
			return result, store.ErrTooLong
		}
		caller.Args = append(caller.Args, text)
	}
	if at.Remote != nil && at.Tx == nil {
		return s.runRemote(ctx, at, caller.Keys, caller.Args)
	}
	call := at.Engine.StartCall()
	reply, err := caller.Run(ctx, at, compiled)
	call.StopKeys(caller.Keys)
	if err == nil {
		err = decode(reply, &result)
	}
	if err != nil {
		err = wrapError(err, caller)
	}
	return result, err
}

// runRemote runs the script on a remote server and decodes its result. A failed script is not rolled back there.
func (s *Script[T]) runRemote(ctx context.Context, at *command.Target, keys []engine.Key, args [][]byte) (result T, err error) {
	v, err := command.Eval(ctx, at, s.remote, keys, args)
	if v.Kind == reply.Error {
		e := newError(string(v.Text))
		e.cause = err
		return result, e
	}
	if err != nil && !command.Unconfirmed(err) {
		return result, err
	}
	w := wire.Writer{Proto: 2}
	v.Put(&w)
	decodeErr := decode(w.Buf, &result)
	if err == nil {
		return result, decodeErr
	}
	return result, errors.Join(err, decodeErr)
}
