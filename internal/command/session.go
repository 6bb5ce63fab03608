package command

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// A SessionCall is a Call of a command that acts on a connection of type S.
type SessionCall[S any] interface {
	Call
	// Serve calls the op and, on success, writes the reply.
	Serve(s S, out *wire.Writer) error
}

// DefineSession defines a command that acts on a connection of type S instead of on data, such as CLIENT, CONFIG or
// MULTI. A server defines these commands and adds them to the same table as the data commands.
//
//go:noinline
func DefineSession[S, A, R any](i Info, walk func(*A, *arg.Walker), op func(S, A) (R, error), c *reply.Codec[R]) Command {
	return newSessionDef(&i, argsTypeOf(walk), func(s S, args anyArgs, out *wire.Writer) error {
		res, err := op(s, *args.(*A))
		if err == nil {
			c.Put(out, res)
		}
		return err
	})
}

//go:noinline
func newSessionDef[S any](i *Info, t argsType, serve func(S, anyArgs, *wire.Writer) error) Command {
	return Command{Info: *i, NewCall: func() Call { return &sessionCall[S]{call{&t, t.alloc()}, &serve} }}
}

// sessionCall implements SessionCall.
type sessionCall[S any] struct {
	call
	serve *func(S, anyArgs, *wire.Writer) error
}

func (c *sessionCall[S]) Serve(s S, out *wire.Writer) error { return (*c.serve)(s, c.args, out) }
