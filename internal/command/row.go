package command

import (
	"context"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/engine/runner"
	"github.com/residedb/reside/internal/wire"
)

// Info is what only a person can know of a command.
type Info struct {
	Name    string // lower case; a subcommand is "container|name"
	Group   string // as COMMAND DOCS has it
	Since   string // the version of Redis that brought it
	Flags   Flags
	ACL     string // categories that do not follow from the flags, separated by commas
	Summary string
}

// Command is a row of the table, whatever its types.
type Command interface {
	Base() *Base
}

// Base is the part of a row that does not depend on the types of its arguments and result.
type Base struct {
	Info
	NewCall func() Call // allocates the space for one client's arguments

	needs runner.Needs
}

// Base returns b, so that a Base is a Command.
func (b *Base) Base() *Base { return b }

// Call is one client's use of a row: its arguments are decoded into a struct that
// is used again for the next call. It is a Keyed or a SessionCall.
type Call interface {
	// Decode fills the arguments from the words behind the command's name.
	Decode(w *arg.Walker, argv [][]byte, db int) error
	// Walk visits the arguments in order, in the walker's current mode.
	Walk(w *arg.Walker)
}

// Keyed is a call of a command on data.
type Keyed interface {
	Call
	// Run calls the op; after success it writes the reply. The error of an op that
	// has to be run again is engine.ErrRestart, of one that could wait engine.ErrEmpty.
	Run(tx *engine.Tx, out *wire.Writer) error
	// RunFast does all that the call needs without a transaction, and writes the reply, which may be
	// shown when the mark is settled. Its key is marked as used in a unix second, unless that is 0. ok is
	// false, and nothing has happened, where all that is not possible.
	RunFast(ctx context.Context, e *engine.Engine, accessTime uint32, out *wire.Writer) (m engine.CommitPoint, ok bool)
	// Wait says how a blocking command waits; nil for every other command.
	Wait() *Wait
}

// Wait is how a blocking command waits when it finds nothing.
type Wait struct {
	Timeout      float64 // seconds, 0 for ever
	Kind         engine.Kind
	Keys         []engine.Key
	ExtraKeys    []engine.Key           // other keys that the op touches
	Null         func(out *wire.Writer) // the reply where waiting is not possible
	Before       func(tx *engine.Tx)    // is called when the wait begins; may be nil
	WakeOnDelete bool                   // a key that goes, or gets another kind of value, ends the wait: the op says with which error
}

// Def is a command with arguments A and result R.
//
// Operations on a row are functions, such as [Do], and not methods. The compiler instantiates every method
// of a generic type for each row, in every package that mentions the row, but a function only where it is called.
type Def[A, R any] struct {
	untyped untypedDef
	op      func(*engine.Tx, A) (R, error)
	reply   *reply.Codec[R]
	replyBy func(*A) *reply.Codec[R] // set instead of reply if the arguments choose the codec
	wait    func(*A) *Wait
}

// Base returns the part of the row that has no type parameters.
func (r *Def[A, R]) Base() *Base { return &r.untyped.Base }

// define makes a row whose reply always has one shape.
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
		codec.Put(out, res)
		return nil
	})
	return r
}

// defineBy makes a row whose arguments choose the shape of the reply.
func defineBy[A, R any](i Info, walk func(*A, *arg.Walker), op func(*engine.Tx, A) (R, error), by func(*A) *reply.Codec[R]) *Def[A, R] {
	r := define(i, walk, op, nil)
	r.replyBy = by
	return r
}

// withBlocking makes the row blocking: when its op finds nothing (engine.ErrEmpty), the
// caller may wait as the function says.
//
//go:noinline
func withBlocking[A, R any](r *Def[A, R], wait func(*A) *Wait) *Def[A, R] {
	r.wait = wait
	r.untyped.wait = func(args anyArgs) *Wait { return wait(args.(*A)) }
	return r
}

// fastFunc is Keyed.RunFast for a row's arguments.
type fastFunc[A any] func(ctx context.Context, e *engine.Engine, a *A, accessTime uint32, out *wire.Writer) (m engine.CommitPoint, ok bool)

// withFastPath gives the row a way that needs no transaction.
//
//go:noinline
func withFastPath[A, R any](r *Def[A, R], q fastFunc[A]) *Def[A, R] {
	r.untyped.fast = func(ctx context.Context, e *engine.Engine, args anyArgs, accessTime uint32, out *wire.Writer) (engine.CommitPoint, bool) {
		return q(ctx, e, args.(*A), accessTime, out)
	}
	return r
}

// replyInt replies with a number, if that is the result.
func replyInt(out *wire.Writer, n int64, ok bool) (m engine.CommitPoint, _ bool) {
	if ok {
		out.Int(n)
	}
	return m, ok
}
