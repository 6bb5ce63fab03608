package lint

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadmeStaysShort(t *testing.T) {
	require.LessOrEqual(t, len(strings.Fields(readFile(t, "README.md"))), 2200)
}
