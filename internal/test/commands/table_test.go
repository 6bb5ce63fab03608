package commands

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
)

// TestFind checks the lookup of commands and subcommands by name and by argument list.
func TestFind(t *testing.T) {
	table := command.NewTable(command.Defs())
	for _, c := range []struct {
		line, name string // "" for none
		words      int
	}{
		{"GeT k", "get", 1},
		{"object EnCoding k", "object|encoding", 2},
		{"OBJECT", "object", 1},
		{"OBJECT NOSUCH k", "", 2},
		{"OBJECT|ENCODING k", "", 1},
		{"NOSUCH k", "", 1},
		{"GET object", "get", 1},
		{"a-name-that-is-longer-than-any-command k", "", 1},
	} {
		n, words := table.FindCalled(bytes.Fields([]byte(c.line)))
		require.Equal(t, c.words, words, c.line)
		if c.name == "" {
			require.Nil(t, n, c.line)
			continue
		}
		require.Equal(t, c.name, n.Meta().Name, c.line)
		require.Same(t, n, table.Find(c.name))
	}
	for _, none := range []string{"nosuch", "GET", "get|k", "object|nosuch", "nosuch|encoding", ""} {
		require.Nil(t, table.Find(none), none)
	}
}
