package command

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/wire"
)

// SessionCall is a call of a command about a connection.
type SessionCall[S any] interface {
	Call
	// Serve calls the op and writes its reply or its error.
	Serve(s S, out *wire.Writer) error
}

// DefineSession makes a row about a connection of type S instead of data, such as CLIENT, CONFIG or MULTI.
// A server defines its own and puts them in the same table.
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
	return &Base{Info: *i, NewCall: func() Call { return &sessionCall[S]{call{&t, t.alloc()}, &serve} }}
}

// sessionCall implements SessionCall.
type sessionCall[S any] struct {
	call
	serve *func(S, anyArgs, *wire.Writer) error
}

func (c *sessionCall[S]) Serve(s S, out *wire.Writer) error { return (*c.serve)(s, c.args, out) }
