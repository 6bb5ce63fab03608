package command

import (
	"context"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// Info is the metadata of a command that cannot be derived from its arguments.
type Info struct {
	Name    string // lower case; a subcommand is "container|name"
	Group   string // the group in COMMAND DOCS
	Since   string // the Redis version that introduced the command
	Flags   Flags
	Scope   Scope  // the default is ScopeKeys with keys, ScopeRefused for other writes, and otherwise ScopeLocal
	ACL     string // comma-separated ACL categories that the flags do not imply
	Summary string
}

// A Command is a command definition with any argument and result types.
type Command interface {
	Base() *Base
}

// Base is the part of a command definition that does not depend on its argument and result types.
type Base struct {
	Info
	NewCall func() Call // allocates storage for one client's arguments

	needs runner.Needs
}

// Base returns b, so that *Base implements Command.
func (b *Base) Base() *Base { return b }

// A Call holds one client's arguments for a command, and is reused across invocations. Every Call implements either
// Keyed or SessionCall.
type Call interface {
	// Decode decodes argv, the arguments after the command name, for a client that has selected database db.
	Decode(w *arg.Walker, argv [][]byte, db int) error
	// Walk visits the arguments in order, in the walker's current mode.
	Walk(w *arg.Walker)
}

// Keyed is a Call of a data command.
type Keyed interface {
	Call
	// Run calls the op and, on success, writes the reply. It returns engine.ErrRestart if the op must run again
	// with more locks, and engine.ErrEmpty if a blocking command found nothing.
	Run(tx *engine.Tx, out *wire.Writer) error
	// RunFast tries to execute the call without a transaction, and writes the reply. The caller may send the reply
	// once it has awaited the commit point m. Unless it is 0, the Unix time in seconds is recorded as the key's
	// access time. If ok is false, RunFast has had no effect and the caller must use Run.
	RunFast(ctx context.Context, e *engine.Engine, accessTime uint32, out *wire.Writer) (m engine.CommitPoint, ok bool)
	// Wait returns the blocking parameters of the call, or nil if the command never blocks.
	Wait() *Wait
}

// Wait describes how a blocking command waits when its op finds nothing.
type Wait struct {
	Timeout      float64 // in seconds; 0 blocks indefinitely
	Kind         engine.Kind
	Keys         []engine.Key
	ExtraKeys    []engine.Key           // other keys that the op accesses
	Null         func(out *wire.Writer) // writes the reply when the command is not allowed to block
	Before       func(tx *engine.Tx)    // if not nil, called when the wait begins
	WakeOnDelete bool                   // rerun the op when a key is deleted or changes type, so that it can return an error

	WakeOnRedelivery bool                                    // see engine.Waiter
	Condition        engine.WaitCondition                    // see engine.Waiter
	RetryAfter       func(tx *engine.Tx, k engine.Key) int64 // see engine.Waiter
}

// Waiter returns the engine's waiter for a command with the given flags that waits as w describes. try retries it.
func (w *Wait) Waiter(flags Flags, try func(*engine.Tx) error) *engine.Waiter {
	return &engine.Waiter{
		Keys:             w.Keys,
		ExtraKeys:        w.ExtraKeys,
		Kind:             w.Kind,
		WakeOnDelete:     w.WakeOnDelete,
		WakeOnRedelivery: w.WakeOnRedelivery,
		ReadOnly:         flags.Has(ReadOnly),
		Condition:        w.Condition,
		RetryAfter:       w.RetryAfter,
		Try:              try,
	}
}

// A Def is the definition of a command with arguments A and result R.
//
// Operations on a Def are functions, such as [Do], and not methods. The compiler instantiates every method of a
// generic type for each definition, in every package that mentions the definition, but a function only where it is
// called.
type Def[A, R any] struct {
	untyped untypedDef
	op      func(*engine.Tx, A) (R, error)
	fast    fastOp[A, R] // or nil
	reply   *reply.Codec[R]
	replyBy func(*A) *reply.Codec[R] // set instead of reply if the arguments choose the codec
	wait    func(*A) *Wait
}

// Base returns the part of the definition that has no type parameters.
func (r *Def[A, R]) Base() *Base { return &r.untyped.Base }

// define returns the definition of a command whose reply is always written by codec c.
//
//go:noinline
func define[A, R any](i Info, walk func(*A, *arg.Walker), op func(*engine.Tx, A) (R, error), c *reply.Codec[R]) *Def[A, R] {
	r := &Def[A, R]{op: op, reply: c}
	r.untyped.init(&i, argsTypeOf(walk), func(tx *engine.Tx, args anyArgs, out *wire.Writer) error {
		a := args.(*A)
		res, err := op(tx, *a)
		if err != nil {
			return err
		}
		codec := c
		if codec == nil {
			codec = r.replyBy(a)
		}
		out.BeginReply()
		codec.Put(out, res)
		if again := out.EndReply(); again {
			codec.Put(out, res)
		}
		return nil
	})
	return r
}

// defineBy returns the definition of a command whose reply type depends on its arguments. codecFor selects the
// reply codec for a call.
func defineBy[A, R any](i Info, walk func(*A, *arg.Walker), op func(*engine.Tx, A) (R, error), codecFor func(*A) *reply.Codec[R]) *Def[A, R] {
	r := define(i, walk, op, nil)
	r.replyBy = codecFor
	return r
}

// withBlocking makes r a blocking command and returns r. When the op returns engine.ErrEmpty, the caller may block.
// waitSpec returns the parameters of that wait, such as its keys, or nil if the arguments do not ask to block.
//
//go:noinline
func withBlocking[A, R any](r *Def[A, R], waitSpec func(*A) *Wait) *Def[A, R] {
	r.wait = waitSpec
	r.untyped.wait = func(args anyArgs) *Wait { return waitSpec(args.(*A)) }
	return r
}
