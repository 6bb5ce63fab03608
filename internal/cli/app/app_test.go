package app

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/cli/console"
)

func TestManualHasAllCommands(t *testing.T) {
	manual, err := os.ReadFile("../../../store/cmd/reside/README.md")
	require.NoError(t, err)
	for _, c := range (&app{Console: new(console.Console)}).root().Commands {
		require.False(t, c.Hidden, c.Name)
		require.Contains(t, string(manual), "| `"+c.Name)
	}
}
