package bucket_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist/bucket"
)

var release = flag.String("release", "", "the `commit` for TestUpgradeAndRollback")

// TestUpgradeAndRollback lets this version and a release take turns with one bucket and the same directories.
func TestUpgradeAndRollback(t *testing.T) {
	if *release == "" {
		t.Skip("needs -release")
	}
	root, tree, to := t.TempDir(), t.TempDir(), t.TempDir()
	run := func(args ...string) string {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Env = append(cmd.Environ(), "GOWORK=off")
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		require.NoError(t, err, "%s: %s", cmd, &stderr)
		return string(out)
	}
	archive := filepath.Join(root, "release.tar")
	run("git", "-C", "../..", "archive", "-o", archive, *release)
	run("tar", "-C", tree, "-xf", archive)
	require.NoError(t, os.CopyFS(filepath.Join(tree, "counter"), os.DirFS("testdata/counter")))
	run("go", "-C", tree, "build", "-trimpath", "-o", filepath.Join(root, "old"), "./counter")
	run("go", "build", "-trimpath", "-o", filepath.Join(root, "new"), "./testdata/counter")

	for i, step := range []string{
		"old a", "new a -offset 25h", "old a -offset 50h -crash", "new a -offset 50h -takeover -crash",
		"old a -offset 50h", "new b -offset 8760h", "new b -offset 75h -takeover -crash",
		"old c -offset 100h -takeover -crash", "new d -offset 125h -takeover", "old e -offset 400h",
		"new e -offset 425h", "new e -offset 700h", "old f -offset 700h",
	} {
		words := strings.Fields(step)
		args := []string{filepath.Join(root, words[0]), "-dir", filepath.Join(root, words[1]), "-bucket", to}
		require.Equal(t, fmt.Sprint(i+1), run(append(args, words[2:]...)...), step)
		_, err := bucket.Verify(t.Context(), bucket.Dir(to))
		require.NoError(t, err, step)
	}
}
