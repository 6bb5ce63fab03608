package command

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine/runner"
)

// A Table is a command table. It looks up commands by name.
type Table struct {
	names    map[string]*Named // by original name
	called   map[string]*Named // by the name that clients use
	disabled map[string]bool   // by original name
	list     []*Named
}

// Named is an entry of a Table.
type Named struct {
	ID    int // index in the table
	Needs runner.Needs
	Scope Scope // Info.Scope, or its default
	Spec  *arg.Spec
	Subs  map[string]*Named // subcommands by name; nil unless this is a container command
	cmd   *Command

	Categories []string // ACL categories

	parsers *sync.Pool // of *keyParser
}

// Meta returns the command's metadata.
func (n *Named) Meta() *Info { return &n.cmd.Info }

// NewCall allocates a Call that holds one client's arguments for the command.
func (n *Named) NewCall() Call { return n.cmd.NewCall() }

// Defs returns the definitions of all data commands. A server adds its own connection commands.
func Defs() []Command {
	var all []Command
	for _, family := range [][]Command{stringDefs(), bitmapDefs(), hyperLogLogDefs(), hashDefs(), listDefs(), setDefs(), zsetDefs(), geoDefs(), streamDefs(), jsonDefs(), bloomDefs(), keyDefs(), pubSubDefs()} {
		all = append(all, family...)
	}
	return all
}

// NewTable returns a table of defs. A container command must precede its subcommands.
func NewTable(defs []Command) *Table {
	t := &Table{names: make(map[string]*Named, len(defs))}
	for _, cmd := range defs {
		n := &Named{
			ID:         len(t.list),
			Needs:      cmd.Flags.Needs(),
			Spec:       arg.Describe(cmd.NameLen(), cmd.NewCall().Walk),
			cmd:        &cmd,
			Categories: cmd.Categories(),
			parsers:    new(sync.Pool),
		}
		n.Scope = cmp.Or(cmd.Scope, n.defaultScope())
		t.list = append(t.list, n)
		parent, sub, ok := strings.Cut(cmd.Name, "|")
		if !ok {
			t.names[parent] = n
			continue
		}
		if t.names[parent].Subs == nil {
			t.names[parent].Subs = map[string]*Named{}
		}
		t.names[parent].Subs[sub] = n
	}
	t.called = t.names
	return t
}

// Renamed returns a table in which FindCalled knows each command that is a key of renames only by its new name, or
// not at all if that name is empty (Redis: rename-command). The error does not contain a new name.
func (t *Table) Renamed(renames map[string]string) (*Table, error) {
	if len(renames) == 0 {
		return t, nil
	}
	disabled := map[string]bool{}
	called := maps.Clone(t.names)
	old := slices.Sorted(maps.Keys(renames))
	for _, name := range old {
		if called[lowerString(name)] == nil {
			return nil, fmt.Errorf("cannot rename %q: no such command", name)
		}
		delete(called, lowerString(name))
	}
	for _, name := range old {
		switch to := lowerString(renames[name]); {
		case called[to] != nil:
			return nil, fmt.Errorf("cannot rename %q: the new name already exists", name)
		case len(to) > maxNameLen:
			return nil, fmt.Errorf("cannot rename %q: the new name is longer than %d bytes", name, maxNameLen)
		case to == "":
			disabled[lowerString(name)] = true
		default:
			called[to] = t.names[lowerString(name)]
		}
	}
	return &Table{names: t.names, called: called, disabled: disabled, list: t.list}, nil
}

func lowerString(s string) string {
	b := []byte(s)
	for i, c := range b {
		b[i] = lowerByte(c)
	}
	return string(b)
}

// Len returns the number of commands and subcommands.
func (t *Table) Len() int { return len(t.list) }

// All returns the commands and subcommands in definition order.
func (t *Table) All() []*Named { return t.list }

// Top returns the top-level commands that clients can call, in definition order.
func (t *Table) Top() []*Named {
	list := slices.AppendSeq(make([]*Named, 0, len(t.called)), maps.Values(t.called))
	slices.SortFunc(list, func(a, b *Named) int { return a.ID - b.ID })
	return list
}

// TopLen returns the number of commands that Top returns.
func (t *Table) TopLen() int { return len(t.called) }

// Enabled reports whether n is a command that clients can call under some name, or a subcommand of one. n may be nil.
func (t *Table) Enabled(n *Named) bool {
	if n == nil {
		return false
	}
	parent, _, _ := strings.Cut(n.cmd.Name, "|")
	return !t.disabled[parent] && !t.disabled[n.cmd.Name]
}

// Subcommands returns the subcommands of n, sorted by name.
func (n *Named) Subcommands() []*Named {
	list := slices.AppendSeq(make([]*Named, 0, len(n.Subs)), maps.Values(n.Subs))
	slices.SortFunc(list, func(a, b *Named) int { return strings.Compare(a.Meta().Name, b.Meta().Name) })
	return list
}

// Find returns the command with the given lower-case name, such as "get" or "config|get", or nil if there is none.
// It ignores renaming.
func (t *Table) Find(name string) *Named {
	parent, sub, isSub := strings.Cut(name, "|")
	n := t.names[parent]
	if n != nil && isSub {
		return n.Subs[sub]
	}
	return n
}

// FindCalled returns the command or subcommand that argv invokes, ignoring case, or nil if there is none. nameLen
// is the number of arguments that form the name. It does not allocate.
func (t *Table) FindCalled(argv [][]byte) (n *Named, nameLen int) {
	n = findFold(t.called, argv[0])
	if n == nil || n.Subs == nil || len(argv) == 1 {
		return n, 1
	}
	return findFold(n.Subs, argv[1]), 2
}

// Is reports whether token equals the command's full name, ignoring case.
func (n *Named) Is(token []byte) bool {
	name := n.cmd.Name
	if len(token) != len(name) {
		return false
	}
	for i, c := range token {
		if c != name[i] && lowerByte(c) != name[i] {
			return false
		}
	}
	return true
}

func lowerByte(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

// maxNameLen is the length of the longest name that a command can be given.
const maxNameLen = 1024

func findFold(m map[string]*Named, b []byte) *Named {
	var low [32]byte
	switch {
	case len(b) > maxNameLen:
		return nil
	case len(b) > len(low):
		return m[lowerString(string(b))]
	}
	for i, c := range b {
		low[i] = lowerByte(c)
	}
	return m[string(low[:len(b)])]
}
