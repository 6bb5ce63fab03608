package server

import (
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/wire"
)

// Errors of COMMAND GETKEYS, with Redis's texts.
var (
	errNoCommand = arg.Errf("Invalid command specified")
	errNoKeys    = arg.Errf("The command has no key arguments")
	errKeysArity = arg.Errf("Invalid number of arguments specified for command")
	errKeysArgs  = arg.Errf("Invalid arguments specified for command")
)

// commandKeys returns the COMMAND GETKEYS reply for argv, or the GETKEYSANDFLAGS reply if flags is true.
func (c *conn) commandKeys(argv [][]byte, flags bool) (replyFunc, error) {
	n, _ := c.srv.table.FindCalled(argv)
	switch {
	case n == nil:
		return nil, errNoCommand
	case !n.HasKeys():
		return nil, errNoKeys
	case !n.Spec.CheckArity(len(argv)):
		return nil, errKeysArity
	}
	keys := n.AppendExactKeys(nil, argv)
	if len(keys) == 0 && !n.Meta().Flags.Has(command.NoMandatoryKeys) {
		return nil, errKeysArgs
	}
	return func(w *wire.Writer) {
		w.Array(len(keys))
		for _, k := range keys {
			if flags {
				w.Array(2)
			}
			w.Bulk(argv[k.At])
			if flags {
				putWords(w, (k.Flags &^ arg.Incomplete).AppendNames(nil), "")
			}
		}
	}, nil
}
