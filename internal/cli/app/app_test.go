package app

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
)

func TestManualHasAllCommandsAndFlags(t *testing.T) {
	manual, err := os.ReadFile("../../../store/cmd/reside/README.md")
	require.NoError(t, err)
	for _, c := range (&app{Console: new(console.Console)}).root().Commands {
		require.False(t, c.Hidden, c.Name)
		require.Contains(t, string(manual), "| `"+c.Name)
		for _, f := range c.Flags {
			require.Contains(t, string(manual), "--"+f.Names()[0])
		}
	}
}
