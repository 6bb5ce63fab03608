package lint

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestManualStaysShort limits the words of the README, and of all documents together.
func TestManualStaysShort(t *testing.T) {
	total := 0
	documents(t, func(_, text string) { total += len(strings.Fields(text)) })
	require.LessOrEqual(t, total, 54_000, "expected new text to replace old text")
	require.LessOrEqual(t, len(strings.Fields(readFile(t, "README.md"))), 2200)
}
