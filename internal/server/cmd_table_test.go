package server

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/arg"
	"github.com/residedb/reside/internal/test/oracle"
)

// scriptLines returns the commands of all test scripts.
func scriptLines(t *testing.T) (lines [][]string) {
	paths, err := filepath.Glob("../command/testdata/*.script")
	require.NoError(t, err)
	own, err := filepath.Glob("testdata/*.script")
	require.NoError(t, err)
	for _, path := range append(paths, own...) {
		f, err := oracle.Parse(path)
		require.NoError(t, err)
		for _, c := range f.Cases {
			for _, s := range c.Steps {
				if len(s.Send) > 0 {
					lines = append(lines, s.Send)
				}
			}
		}
	}
	return lines
}

// findCommand returns the command that line calls and the arguments after its name. It returns nil if the command
// is unknown or the arity is wrong.
func findCommand(table *command.Table, line []string) (n *command.Named, rest [][]byte) {
	words := make([][]byte, len(line))
	for i, w := range line {
		words[i] = []byte(w)
	}
	n, name := table.FindCalled(words)
	if n == nil || !n.Spec.CheckArity(len(words)) {
		return nil, nil
	}
	return n, words[name:]
}

// TestScriptsCoverEveryCommand checks that some test script calls each command. A call counts even if its reply is
// an error, because the order of validation is part of a command's behavior.
func TestScriptsCoverEveryCommand(t *testing.T) {
	called := map[string]bool{}
	for _, line := range scriptLines(t) {
		called[strings.ToLower(line[0])] = true
		if len(line) > 1 {
			called[strings.ToLower(line[0]+"|"+line[1])] = true
		}
	}
	for _, n := range newTable().All() {
		assert.True(t, called[n.Meta().Name], "no test script calls %s", n.Meta().Name)
	}
}

// TestSessionDecodeEncodeDecode checks that the arguments of session commands survive a round trip through Encode
// and Decode. Package command has the same test for data commands.
func TestSessionDecodeEncodeDecode(t *testing.T) {
	table, decoded := newTable(), 0
	for _, line := range scriptLines(t) {
		n, words := findCommand(table, line)
		if n == nil {
			continue
		}
		first, second := n.NewCall(), n.NewCall()
		if _, keyed := first.(command.Keyed); keyed || first.Decode(new(arg.Walker), words, 0) != nil || hasArgErr(first) {
			continue
		}
		again := command.Encode(new(arg.Walker), first)
		require.NoError(t, second.Decode(new(arg.Walker), again, 0), "%q was re-encoded as %q", line, again)
		require.Equal(t, first, second, "%q was re-encoded as %q", line, again)
		decoded++
	}
	require.NotZero(t, decoded)
}

// hasArgErr reports whether the arguments of c contain a deferred error for the op to return.
func hasArgErr(c command.Call) bool {
	argErr := reflect.ValueOf(c).Elem().FieldByName("args").Elem().Elem().FieldByName("argErr")
	return argErr.IsValid() && !argErr.IsNil()
}
