package buildid

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGetFindsTheIDOfTheGoCommand(t *testing.T) {
	require.Regexp(t, `^([\w-]{20}/){3}[\w-]{20}\n`, Get())
}

func TestExecutableWithoutIDIsHashed(t *testing.T) {
	head := "\xff Go build ID: \"redacted\"" + strings.Repeat("x", headSize)
	first, err := read(strings.NewReader(head + "1"))
	require.NoError(t, err)
	second, err := read(strings.NewReader(head + "2"))
	require.NoError(t, err)
	require.NotEqual(t, first, second)
}
