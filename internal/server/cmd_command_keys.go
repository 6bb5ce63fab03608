package server

import (
	"bytes"
	"slices"
	"strings"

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

// usedKey is the index of a key among a command's arguments, with its access flags.
type usedKey struct {
	at    int
	flags arg.KeyFlags
}

// commandKeys returns the COMMAND GETKEYS reply for argv, or the GETKEYSANDFLAGS reply if flags is true.
func (c *conn) commandKeys(argv [][]byte, flags bool) (replyFunc, error) {
	n, _ := c.srv.table.FindCalled(argv)
	switch {
	case n == nil:
		return nil, errNoCommand
	case len(n.Spec.Keys) == 0 || n.Spec.Keys[0].Flags == arg.NotKey:
		return nil, errNoKeys
	case !n.Spec.CheckArity(len(argv)):
		return nil, errKeysArity
	}
	keys := c.keysIn(n, argv)
	if len(keys) == 0 && !n.Meta().Flags.Has(command.NoMandatoryKeys) {
		return nil, errKeysArgs
	}
	return func(w *wire.Writer) {
		w.Array(len(keys))
		for _, k := range keys {
			if flags {
				w.Array(2)
			}
			w.Bulk(argv[k.at])
			if flags {
				putWords(w, k.flags.AppendNames(nil), "")
			}
		}
	}, nil
}

// keysIn returns the positions and flags of the keys in argv, according to the key specs of the command n. A spec
// of type "unknown" stands for the key that follows an option, such as SORT's STORE; if the option is repeated, its
// last occurrence counts. Keys that depend on stored data, as with SORT's BY, are omitted.
func (c *conn) keysIn(n *command.Named, argv [][]byte) []usedKey {
	if n.Meta().Name == "migrate" {
		return migratedKeys(n.Spec.Keys[0].Flags, argv)
	}
	var keys []usedKey
	for i := range n.Spec.Keys {
		k := &n.Spec.Keys[i]
		if k.Flags == arg.NotKey {
			continue
		}
		if k.Unknown {
			if at := n.Spec.KeyOfOption(i, argv); at > 0 {
				keys = append(keys, usedKey{at, k.Flags})
			}
			continue
		}
		at, ok := k.Find(argv)
		if !ok {
			return nil
		}
		for _, p := range at {
			keys = append(keys, usedKey{p, usedFlags(n, k.Flags, argv)})
		}
	}
	return keys
}

// usedFlags returns the key flags f with variable_flags resolved for the arguments argv.
func usedFlags(n *command.Named, f arg.KeyFlags, argv [][]byte) arg.KeyFlags {
	switch {
	case f&arg.VariableFlags == 0:
		return f
	case n.Meta().Name == "bitfield":
		return fieldFlags(argv[2:])
	case n.Meta().Name == "delex" && slices.ContainsFunc(argv[2:], isComparison):
		return arg.RW | arg.Delete
	case n.Meta().Name == "delex":
		return arg.RM | arg.Delete
	}
	f = arg.OW | arg.Update
	for _, a := range argv[3:] { // SET returns the old value only with GET
		if bytes.EqualFold(a, []byte("GET")) {
			return arg.RW | arg.Access | arg.Update
		}
		if isComparison(a) {
			f = arg.RW | arg.Update
		}
	}
	return f
}

func isComparison(token []byte) bool { return command.Comparison(token) != command.Always }

// fieldFlags returns the key flags of a BITFIELD with the given operations. It is read-only if all of them are
// GETs.
func fieldFlags(argv [][]byte) arg.KeyFlags {
	for len(argv) > 0 {
		word := strings.ToLower(string(argv[0]))
		rest := argv[1:]
		switch {
		case word == "get" && len(rest) >= 2:
			argv = rest[2:]
		case word == "overflow" && len(rest) >= 1:
			argv = rest[1:]
		default:
			return arg.RW | arg.Access | arg.Update
		}
	}
	return arg.RO | arg.Access
}
