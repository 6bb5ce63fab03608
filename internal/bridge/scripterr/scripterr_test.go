package scripterr_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

const (
	position = " script: 0123abcd, on @user_script:3."
	denial   = "User app has no permissions to run the 'time' command"
)

func TestOnlyTheScriptPositionIsRemoved(t *testing.T) {
	for text, want := range map[string]string{
		"ACL failure in script: " + denial:   "NOPERM " + denial,
		"bad script: it is too long, on top": "bad script: it is too long, on top",
		"plain":                              "plain",
	} {
		for _, suffix := range []string{"", position, " script: on @user_script:2."} {
			raised := &scripterr.Error{Code: "ERR", Text: text + suffix}
			require.EqualError(t, scripterr.Reword(raised, ""), "reside: "+want)
			require.EqualError(t, command.ParseError("ERR "+text+suffix), text)
		}
	}
}

func TestForLogDescribesWithoutData(t *testing.T) {
	const denied = "the server's ACL denies a command, a key or a channel; see ACL LOG"
	for _, c := range []struct {
		err  error
		want string
	}{
		{&scripterr.Error{Code: "ERR", Text: "ACL failure in script: " + denial + position}, denied},
		{&scripterr.Error{Code: "ERR", Text: "The user executing the script can't run this command"}, denied},
		{command.ParseError("NOPERM no permissions to access the 'secret' key"), denied},
		{command.ParseError("LOADING secret"), "error reply LOADING (text withheld)"},
		{&scripterr.Error{Code: "secret"}, "error reply ERR (text withheld)"},
		{scripterr.Reword(engine.ErrFrozen, "secret"), engine.ErrFrozen.Error()},
		{scripterr.Reword(store.ErrWrongType, "secret"), store.ErrWrongType.Error()},
	} {
		require.Equal(t, c.want, asynclog.Cause(scripterr.ForLog(c.err)))
	}
}
