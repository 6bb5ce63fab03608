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
// whose fields are named as for a [github.com/residedb/reside/types.Stream]. A missing result, nil or false yields the
// zero value, which is nil for a pointer. If T is any, the result is an int64, a string, a []any and so on.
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

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/bridge/scriptrun"
	"github.com/residedb/reside/internal/server"
	"github.com/residedb/reside/store"
)

// A Script is a Lua script whose result is decoded into a T. Create it once and reuse it; it is safe for concurrent
// use.
type Script[T any] struct {
	untyped *scriptrun.Script
}

// New returns a Script for source. The source is compiled on first use, and Run returns any compilation error.
func New[T any](source string) *Script[T] {
	return &Script[T]{scriptrun.NewForUser(source)}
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
// writes have been applied. With store.ErrNotDurable, the result is valid.
//
// Redis: EVAL, EVALSHA
func (s *Script[T]) Run(ctx context.Context, db store.DB, keys []string, args ...any) (result T, err error) {
	err = run(ctx, db, s.untyped, keys, args, func(reply []byte) error { return scriptrun.Decode(reply, &result) })
	return result, err
}

// run runs s with all the commands of a server, and passes its reply to decode.
func run(
	ctx context.Context, db store.DB, s *scriptrun.Script, keys []string, args []any, decode func([]byte) error,
) error {
	err := scriptrun.RunWith(ctx, server.ScriptCaller, db, s, keys, args, decode)
	if e, ok := err.(*scripterr.Error); ok { //nolint:errorlint // an error that wraps e must not be replaced
		return publicError(e)
	}
	return err
}
