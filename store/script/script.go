// Package script runs scripts of Lua, as Redis's EVAL does, in the program that has the store: without a
// server, with Go values for arguments and for the result.
//
// In Go a function is the better script. The compiler checks it, it can be debugged, and it takes a fraction of the
// time. This one gives a lock back, if it is still held by who has the token:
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
// A script is right where the same text also runs elsewhere: for clients of a store/resp server, or on a
// Redis that other programs use.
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
// An argument is given to the script as a handle of its type would store it: text, numbers and bytes as they are, a
// bool as 1 or 0, other types by their encoding.BinaryMarshaler or as msgpack. So a script can compare it
// with what is stored, and store it.
//
// The result is turned into a T. A bool is true for a number other than 0 and for a status such as OK.
// A list becomes a slice; a list of names and values, as of HGETALL, a map or a struct, whose fields are named as those of
// a types.Stream. What is missing, nil or false, is the zero value, or a nil pointer where T is one. With any for T
// it is what the script has returned: an int64, a string, a []any and so on.
//
// # Transactions
//
// A script is one transaction. One that fails has changed nothing, other than for clients of Redis, where
// the first half of it stays. Within [store.Store.Update], run it on the *store.Tx; what it did before
// it failed is undone with that transaction, so return the error. When ctx ends, the script ends, however
// it loops.
//
// While a script runs, calls on its keys, and on the other keys of their lock stripes, wait until it ends or their
// context does. SCRIPT KILL does not end it. Its memory is limited by store.Options.MaxScriptMemory.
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

// Script is a script whose result is a T. It is made once, and run from any number of goroutines.
type Script[T any] struct {
	compiled func() (*lua.Script, error)
	remote   *command.Lua
}

// New makes a script. It is compiled when it runs first, and Run returns what is wrong with it.
func New[T any](source string) *Script[T] {
	return &Script[T]{sync.OnceValues(func() (*lua.Script, error) { return lua.Compile([]byte(source)) }), command.NewUserLua(source)}
}

// Handle is any handle of package types that has a key.
type Handle interface {
	// Key is the name of the handle's key.
	Key() string
}

// Keys are the names of the handles' keys.
func Keys(handles ...Handle) []string {
	names := make([]string, len(handles))
	for i, h := range handles {
		names[i] = h.Key()
	}
	return names
}

// Run runs the script on a store, or in a transaction. keys are the script's KEYS: all that it uses should be among
// them, or else it may have to begin again. args are its ARGV.
//
// An error of the script is an [Error]; errors.Is finds what has caused it, such as store.ErrWrongType or
// context.Canceled. A result that is no T is a types.ErrDecode: then the script has done its work.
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
	reply, err := caller.Run(ctx, at, compiled)
	if err == nil {
		err = decode(reply, &result)
	}
	if err != nil {
		err = wrapError(err, caller)
	}
	return result, err
}

// runRemote is Run on another server, where an error undoes nothing.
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
