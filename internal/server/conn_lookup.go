package server

import (
	"math"
	"strings"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
)

// find looks up the command in argv and checks its arity. rest holds the arguments after the command name. If the
// arity is wrong, find returns both the command and an error.
func (c *conn) find(argv [][]byte) (cmd *command.Named, rest [][]byte, err error) {
	n := 1
	cmd = c.last
	if cmd == nil || !cmd.Is(argv[0]) {
		cmd, n = c.table.FindCalled(argv)
		switch {
		case cmd == nil && n == 1:
			return nil, nil, unknownCommand(argv)
		case cmd == nil:
			return nil, nil, arg.Errf("unknown subcommand '%s'. Try %s HELP.", arg.CString(argv[1], 128), strings.ToUpper(string(argv[0])))
		case cmd.Subs == nil && n == 1 && cmd.Is(argv[0]): // not a renamed command
			c.last = cmd
		}
	}
	if !cmd.Spec.CheckArity(len(argv)) {
		return cmd, nil, arg.ErrArity(cmd.Meta().Name)
	}
	return cmd, argv[n:], nil
}

// unknownCommand returns Redis's error for an unknown command, which quotes the name and the first arguments.
func unknownCommand(argv [][]byte) error {
	var args []byte
	for _, a := range argv[1:] {
		if len(args) >= 128 {
			break
		}
		args = append(args, '\'')
		args = append(args, arg.CString(a, 128-len(args)+1)...)
		args = append(args, "' "...)
	}
	return arg.Errf("unknown command '%s', with args beginning with: %s", arg.CString(argv[0], 128), args)
}

// calls caches one command.Call for each command that a client has used. They are created on first use, because
// most clients use few commands.
type calls struct {
	index []uint8 // 1-based index into made, by command ID
	made  []*call
	wrap  func(*command.Named, command.Call) command.Call // if not nil, applied to each new call
}

// call is a connection's reusable command.Call for one command, into which the arguments are decoded. Either keyed
// or session is the same Call, which saves a type assertion for each command.
type call struct {
	command.Call
	keyed   command.Keyed
	session command.SessionCall[*conn]
}

// get returns the call for cmd.
func (c *calls) get(cmd *command.Named) *call {
	if c.index[cmd.ID] == 0 {
		c.add(cmd)
	}
	return c.made[c.index[cmd.ID]-1]
}

func (c *calls) add(cmd *command.Named) {
	if len(c.made) == math.MaxUint8 {
		c.reset()
	}
	made := &call{Call: cmd.NewCall()}
	if c.wrap != nil {
		made.Call = c.wrap(cmd, made.Call)
	}
	made.keyed, _ = made.Call.(command.Keyed)
	made.session, _ = made.Call.(command.SessionCall[*conn])
	if invariants.Enabled {
		made.verifyKeys(cmd)
	}
	c.made = append(c.made, made)
	c.index[cmd.ID] = uint8(len(c.made))
}

// reset drops the connection's reusable command.Call values, and with them the arguments that they hold.
func (c *calls) reset() {
	clear(c.index)
	c.made = nil
}
