package command

import (
	"maps"
	"slices"
	"strings"
)

// Subset returns a table that has only the commands and subcommands for which keep returns true. keep receives a
// copy of each entry and of its Spec, and may change the copy's arity. IDs do not change, so All and Len still include
// the other commands; Find returns nil for them and Enabled returns false.
func (t *Table) Subset(keep func(*Named) bool) *Table {
	subset := &Table{
		names:    map[string]*Named{},
		called:   map[string]*Named{},
		disabled: map[string]bool{},
		list:     slices.Clone(t.list),
	}
	maps.Copy(subset.disabled, t.disabled)
	for id, old := range t.list {
		n := *old
		spec := *old.Spec
		n.Spec = &spec
		subset.list[id] = &n
		if old.Subs != nil {
			n.Subs = map[string]*Named{}
		}
		switch parent, sub, isSub := strings.Cut(n.cmd.Name, "|"); {
		case t.Find(n.cmd.Name) != old || !keep(&n):
			subset.disabled[n.cmd.Name] = true
		case !isSub:
			subset.names[parent] = &n
		case subset.names[parent] != nil:
			subset.names[parent].Subs[sub] = &n
		}
	}
	for name, old := range t.called {
		if n := subset.names[old.cmd.Name]; n != nil {
			subset.called[name] = n
		}
	}
	return subset
}
