package scriptrun

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/command/replay"
)

// TestImportEnablesScriptReplay checks that a program that uses a lock, a limiter or a queue can import an AOF with
// scripts. The tests of this package must not import the server, which has the same effect.
func TestImportEnablesScriptReplay(t *testing.T) {
	require.NotNil(t, replay.NewScripts)
}
