package command

import (
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/engine/runner"
)

// Table finds commands by name.
type Table struct {
	names map[string]*Named
	list  []*Named
}

// Named is a command in a table.
type Named struct {
	ID    int // its place in the table
	Needs runner.Needs
	Spec  *arg.Spec
	Subs  map[string]*Named // of a container
	base  *Base
}

// Meta returns what was declared.
func (n *Named) Meta() *Info { return &n.base.Info }

// NewCall allocates the space for one client's arguments.
func (n *Named) NewCall() Call { return n.base.NewCall() }

// Defs are all commands on data. A server adds its own about connections.
func Defs() []Command {
	var all []Command
	for _, family := range [][]Command{stringDefs(), bitmapDefs(), hyperLogLogDefs(), hashDefs(), listDefs(), setDefs(), zsetDefs(), geoDefs(), streamDefs(), keyDefs(), pubSubDefs()} {
		all = append(all, family...)
	}
	return all
}

// NewTable describes the rows and makes them ready to be found.
func NewTable(defs []Command) *Table {
	t := &Table{names: make(map[string]*Named, len(defs))}
	for _, r := range defs {
		b := r.Base()
		n := &Named{ID: len(t.list), Needs: b.Flags.Needs(), Spec: arg.Describe(b.NameLen(), b.NewCall().Walk), base: b}
		t.list = append(t.list, n)
		parent, sub, ok := strings.Cut(b.Name, "|")
		if !ok {
			t.names[parent] = n
			continue
		}
		if t.names[parent].Subs == nil {
			t.names[parent].Subs = map[string]*Named{}
		}
		t.names[parent].Subs[sub] = n
	}
	return t
}

// Len is how many commands and subcommands there are.
func (t *Table) Len() int { return len(t.list) }

// All are the commands and subcommands in the order of the rows.
func (t *Table) All() []*Named { return t.list }

// Top are the commands without their subcommands, in the order of the rows.
func (t *Table) Top() []*Named {
	var top []*Named
	for _, n := range t.list {
		if n.Meta().NameLen() == 1 {
			top = append(top, n)
		}
	}
	return top
}

// Subcommands are the subcommands in the order of their names.
func (n *Named) Subcommands() []*Named {
	list := slices.Collect(maps.Values(n.Subs))
	slices.SortFunc(list, func(a, b *Named) int { return strings.Compare(a.Meta().Name, b.Meta().Name) })
	return list
}

// Find looks a command up by its name in lower case, as "get" or "config|get".
func (t *Table) Find(name string) *Named {
	parent, sub, isSub := strings.Cut(name, "|")
	n := t.names[parent]
	if n != nil && isSub {
		return n.Subs[sub]
	}
	return n
}

// FindCalled finds the command or subcommand that a line of words calls, in any case and
// without allocating: nil if there is none. So many words are its name.
func (t *Table) FindCalled(argv [][]byte) (n *Named, nameLen int) {
	n = findFold(t.names, argv[0])
	if n == nil || n.Subs == nil || len(argv) == 1 {
		return n, 1
	}
	return findFold(n.Subs, argv[1]), 2
}

// Is reports whether the word, in any case, is the command's whole name.
func (n *Named) Is(token []byte) bool {
	name := n.base.Name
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

func findFold(m map[string]*Named, b []byte) *Named {
	var low [32]byte
	if len(b) > len(low) {
		return nil
	}
	for i, c := range b {
		low[i] = lowerByte(c)
	}
	return m[string(low[:len(b)])]
}
