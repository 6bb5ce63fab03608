package acl

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/command"
)

// The tests of package server compare rules and checks with a real Redis.

var table = command.NewTable(command.Defs())

// FuzzRules checks that invalid rules change nothing, and that a user survives both file formats.
func FuzzRules(f *testing.F) {
	for _, rules := range []string{
		"on >a ~k* %R~r* &c +@all -get +get|k", "(+get ~a) (&* +@pubsub) nopass", `~it's &"q" (~a\b "~x)" +set)`, "(~a", "+@nope", `("~a\"b")`, "~\xff\u00a0 (~\xff)",
	} {
		f.Add("user", rules)
	}
	f.Add(`"quoted`, "on")
	f.Fuzz(func(t *testing.T, name, rules string) {
		g := NewRegistry(table)
		list := func(g *Registry) (lines []string) {
			for _, u := range g.All() {
				lines = append(lines, u.String())
			}
			return lines
		}
		if g.Set(name, strings.Split(rules, " ")...) != nil {
			require.Equal(t, list(NewRegistry(table)), list(g))
			return
		}
		loaded := NewRegistry(table)
		for _, line := range g.Directives("") {
			d, ok := redisconf.Parse(line)
			require.True(t, ok, line)
			require.NoError(t, loaded.Define(d.Args[0], d.Args[1:]...), line)
		}
		require.Equal(t, list(g), list(loaded))
		if text, err := g.File(); name != "" {
			require.NoError(t, err)
			loaded = NewRegistry(table)
			require.NoError(t, loaded.Load("f", text, ""), text)
			require.Equal(t, list(g), list(loaded))
		}
	})
}

func TestLogGroupsAndLimitsEntries(t *testing.T) {
	var l Log
	a, b := Denial{Object: "a"}, Denial{Object: "b"}
	l.Add(a, "first", 0, 3)
	l.Add(b, "first", 1, 3)
	l.Add(a, "second", groupMillis, 3)
	require.Equal(t, []Entry{{a, 0, 2, "second", 0, groupMillis}, {b, 1, 1, "first", 1, 1}}, l.Newest(10))
	l.Add(b, "late", groupMillis+2, 2)
	require.Equal(t, []Entry{{b, 2, 1, "late", groupMillis + 2, groupMillis + 2}, {a, 0, 2, "second", 0, groupMillis}}, l.Newest(10))
}
