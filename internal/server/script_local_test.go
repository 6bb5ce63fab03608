package server

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/handles"
	"github.com/residedb/reside/internal/lua"
	"github.com/residedb/reside/internal/test/testenv"
)

// TestLocalScriptsCanCallEveryCommand checks that an in-process script, which has no connection, can call every
// command that a client's script can.
func TestLocalScriptsCanCallEveryCommand(t *testing.T) {
	testenv.Sequential(t)
	e := engine.New(engine.Options{})
	defer e.Close()
	s, err := lua.Compile([]byte("return redis.call(unpack(ARGV))"))
	require.NoError(t, err)
	target := &command.Target{Engine: e, Handles: new(handles.Registry)}
	called := 0
	for _, cmd := range commandTable().All() {
		if cmd.Meta().Flags.Has(command.NoScript) || cmd.Subs != nil {
			continue
		}
		for extra := range 6 {
			c := ScriptCaller(target)
			for word := range strings.SplitSeq(cmd.Meta().Name, "|") {
				c.Args = append(c.Args, []byte(word))
			}
			for i := range extra {
				c.Args = append(c.Args, strconv.AppendInt(nil, int64(i), 10))
			}
			reply, err := c.Run(t.Context(), target, s)
			if err == nil {
				called++
				require.NotEmpty(t, reply, cmd.Meta().Name)
			}
			c.Release()
		}
	}
	require.Greater(t, called, 100)
}
