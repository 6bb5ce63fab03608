package command

import (
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
)

// KeyArgs are the arguments of a command that takes only a key.
type KeyArgs struct{ Key engine.Key }

func (a *KeyArgs) read(w *arg.Walker)  { w.Key(&a.Key, arg.RO|arg.Access) }
func (a *KeyArgs) probe(w *arg.Walker) { w.Key(&a.Key, arg.RO) }
func (a *KeyArgs) take(w *arg.Walker)  { w.Key(&a.Key, arg.RW|arg.Access|arg.Delete) }

// KeysArgs are the arguments of a command that takes one or more keys.
type KeysArgs struct{ Keys []engine.Key }

func (a *KeysArgs) read(w *arg.Walker)  { w.KeyList(&a.Keys, arg.RO|arg.Access, 0) }
func (a *KeysArgs) probe(w *arg.Walker) { w.KeyList(&a.Keys, arg.RO, 0) }
func (a *KeysArgs) del(w *arg.Walker)   { w.KeyList(&a.Keys, arg.RM|arg.Delete, 0) }

// NoArgs is the argument struct of a command without arguments.
type NoArgs struct{}

// Walk does nothing, because the command takes no arguments.
func (*NoArgs) Walk(*arg.Walker) {}

// RestArgs accepts and ignores any arguments, as QUIT does.
type RestArgs struct {
	has  bool
	args [][]byte
}

// Walk decodes or encodes zero or more arguments.
func (a *RestArgs) Walk(w *arg.Walker) {
	if w.Maybe(&a.has) {
		w.List("ignored", &a.args)
	}
}

// ContainerArgs are the arguments of a container command such as OBJECT. Only its subcommands are ever executed.
type ContainerArgs struct{ args [][]byte }

// Walk decodes or encodes the subcommand and its arguments.
func (a *ContainerArgs) Walk(w *arg.Walker) { w.List("subcommand", &a.args) }

// container is the op of a container command.
func container(*engine.Tx, ContainerArgs) (reply.None, error) { return reply.None{}, arg.ErrSyntax }
