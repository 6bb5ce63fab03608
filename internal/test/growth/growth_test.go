package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/invariants"
	"github.com/residedb/reside/internal/test/testenv"
)

const root = "../../.."

// counted lists the packages whose basic blocks are counted. The program needs its own package for the coverage hooks.
var counted = []string{
	"./internal/test/growth", "./internal/ds/...", "./internal/engine/...", "./internal/command/...", "./types/cache",
	"./types", "./store", "github.com/google/btree",
}

func TestGrowth(t *testing.T) {
	testenv.Sequential(t)
	if invariants.Enabled || testenv.Race(true, false) {
		t.Skip("this build allocates for its checks")
	}
	if testing.Short() && os.Getenv("RESIDE_SLOW") != "1" {
		c := checker{selected: regexp.MustCompile(""), scenarios: []*scenario{allExpired, besideLoops}, log: io.Discard}
		require.Empty(t, c.run(root))
		return
	}

	dir := t.TempDir()
	program := filepath.Join(dir, "growth.exe")
	build := exec.Command("go", testenv.GoArgs("build", "-o", program,
		"-cover", "-covermode=atomic", "-coverpkg="+strings.Join(counted, ","), "./internal/test/growth")...)
	build.Dir = root
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	run := exec.Command(program)
	run.Dir = root
	run.Env = append(os.Environ(), "GOCOVERDIR="+dir)
	output, err = run.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

func TestComplexityComesFromTheComment(t *testing.T) {
	calls, _ := listCalls(root)
	linear := map[string]bool{}
	for _, c := range calls {
		linear[c.name] = c.isLinear()
	}
	for name, want := range map[string]bool{
		"Hash.Set": false, "Hash.Remove": false, "Hash.Entries": true, "List.Range": false, "List.IndexOf": true,
		"Set.Sample": false, "Set.Union": true, "ZSet.Rank": false, "ZSet.Backward": true, "Store.Rename": false,
		"Store.CopyOver": true, "types.GetMany": false,
	} {
		require.Contains(t, linear, name)
		require.Equal(t, want, linear[name], name)
	}
}
