package app

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"
)

func TestArgumentsAreNotAltered(t *testing.T) {
	for _, c := range []struct {
		line  []string
		args  []string
		match string
	}{
		{[]string{"-", "out", "--match", "m"}, []string{"-", "out"}, "m"},
		{[]string{"--match", "-", "in", "-"}, []string{"in", "-"}, "-"},
		{[]string{" key", "key\t", " ", "", "last"}, []string{" key", "key\t", " ", "", "last"}, ""},
		{[]string{"--match", " a b ", "x"}, []string{"x"}, " a b "},
		{[]string{"--match=a b ", "x"}, []string{"x"}, "a b "},
		{[]string{"- ", " -", "last"}, []string{"- ", " -", "last"}, ""},
		{[]string{"x", "--", "--match", " y"}, []string{"x", "--match", " y"}, ""},
	} {
		var args []string
		var match string
		get := new(app).command("get [KEY...]", "", func(_ context.Context, given []string) error {
			args = given
			return nil
		}, matchFlag(&match))
		root := &cli.Command{Commands: []*cli.Command{get}}
		require.NoError(t, root.Run(t.Context(), append([]string{"reside", "get"}, c.line...)))
		require.Equal(t, c.args, args, "%q", c.line)
		require.Equal(t, c.match, match, "%q", c.line)
	}
}
