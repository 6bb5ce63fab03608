package serve

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
)

// Open may rewrite the log before the server has applied its parameters.
func TestDisabledRewritesApplyToOpen(t *testing.T) {
	for value, want := range map[string]int{"0": -1, "50": 0} {
		args := []string{"--dir", t.TempDir(), "--auto-aof-rewrite-percentage", value}
		p, err := NewPlan(&console.Console{Out: io.Discard, Err: io.Discard}, args, nil)
		require.NoError(t, err)
		require.Equal(t, want, p.Store.GrowthPercent)
	}
}
