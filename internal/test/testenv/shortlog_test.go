package testenv

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func anonymousSubtest(*testing.T) { Short(0, 0) }

func TestShortLogNamesTheCaller(t *testing.T) {
	short := flag.Lookup("test.short").Value
	defer func(was string) { _ = short.Set(was) }(short.String())
	require.NoError(t, short.Set("true"))
	path := filepath.Join(t.TempDir(), "log")
	t.Setenv("RESIDE_SHORT_LOG", path)

	Short(0, 0)
	t.Run("closure", func(t *testing.T) { SkipShort(t, "tests skipping") })
	t.Run("function", anonymousSubtest)
	log, err := os.ReadFile(path)
	require.NoError(t, err)
	named := packageDir + "\t" + t.Name() + "\n"
	require.Equal(t, named+named+packageDir+"\t*\n", string(log))
}
