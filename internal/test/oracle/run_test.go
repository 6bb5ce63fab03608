package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRunRepeatsCaseAfterWrongIdleTime checks that even a fast case is repeated if a new second can explain a reply.
func TestRunRepeatsCaseAfterWrongIdleTime(t *testing.T) {
	addr := StartRedis(t)

	// The key is one second old in the first run, and new in the others.
	restore := []string{"RESTORE", "k", "0", "\x00\x05hello\n\x00cr\xdfve4 \n", "IDLETIME", "1"}
	steps := []Step{
		{Send: restore, Text: "RESTORE", Want2: "+OK"},
		{Send: []string{"OBJECT", "IDLETIME", "k"}, Text: "OBJECT IDLETIME k", Want2: ":0"},
	}
	runs := 0
	Run(t, &File{Cases: []Case{{Name: "idle", Steps: steps}}}, addr, 2, func(*testing.T) {
		restore[len(restore)-1] = "0"
		runs++
	})
	require.Greater(t, runs, 1)
}
