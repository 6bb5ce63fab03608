package commands

import (
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestDecodeEncodeDecode checks that arguments survive an Encode and Decode round trip, for the commands in the
// scripts and for random ones.
func TestDecodeEncodeDecode(t *testing.T) {
	testenv.Sequential(t)
	table := command.NewTable(command.Defs())
	decoded := map[string]int{}
	try := func(line []string) {
		n, words := findCommand(table, line)
		if n != nil && n.Spec.CheckArity(len(line)) && checkRoundTrip(t, n, words) {
			decoded[n.Meta().Name]++
		}
	}
	paths, err := filepath.Glob("../../command/testdata/*.script")
	require.NoError(t, err)
	for _, path := range paths {
		f, err := oracle.Parse(path)
		require.NoError(t, err)
		for _, c := range f.Cases {
			for _, s := range c.Steps {
				try(s.Send)
			}
		}
	}
	l := commandGen{Rand: rand.New(rand.NewPCG(1, 2))}
	for _, n := range table.All() {
		for range 300 {
			try(l.make(n))
		}
	}
	for _, n := range table.All() {
		require.True(t, n.Subs != nil || decoded[n.Meta().Name] > 0, "no test line decodes as %s", n.Meta().Name)
	}
}

// findCommand returns the definition of the command in line and the arguments after its name.
func findCommand(table *command.Table, line []string) (*command.Named, [][]byte) {
	if len(line) == 0 {
		return nil, nil
	}
	n, at := table.Find(strings.ToLower(line[0])), 1
	if n != nil && n.Subs != nil && len(line) > 1 {
		n, at = n.Subs[strings.ToLower(line[1])], 2
	}
	if n == nil {
		return nil, nil
	}
	var words [][]byte
	for _, w := range line[at:] {
		words = append(words, []byte(w))
	}
	return n, words
}

// checkRoundTrip decodes words, encodes and decodes them again, and compares the results. It reports whether the
// arguments were valid.
func checkRoundTrip(t *testing.T, n *command.Named, words [][]byte) bool {
	first, second := n.NewCall(), n.NewCall()
	if first.Decode(new(arg.Walker), words, 0) != nil || hasArgErr(first) {
		return false
	}
	again := command.Encode(new(arg.Walker), first)
	require.NoError(t, second.Decode(new(arg.Walker), again, 0), "%s %q was re-encoded as %q", n.Meta().Name, words, again)
	require.Equal(t, first, second, "%s %q was re-encoded as %q", n.Meta().Name, words, again)
	return true
}

// hasArgErr reports whether c's arguments hold a deferred error for the op to return.
func hasArgErr(c command.Call) bool {
	bad := reflect.ValueOf(c).Elem().FieldByName("args").Elem().Elem().FieldByName("argErr")
	return bad.IsValid() && !bad.IsNil()
}
