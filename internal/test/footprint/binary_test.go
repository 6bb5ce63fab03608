package footprint

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// link builds a program in testdata, and returns its path and size. It omits the debug information, whose size depends
// on the flags of the test.
func link(t *testing.T, name string) (path string, size int64) {
	t.Helper()
	path = filepath.Join(t.TempDir(), name)
	runGo(t, "build", "-ldflags=-w", "-o", path, "./testdata/"+name)
	info, err := os.Stat(path)
	require.NoError(t, err)
	return path, info.Size()
}

// TestLinkedCode checks that a program links only what it uses, and limits the bytes that it adds to one that uses only
// fmt. The package comment lists the usual causes of a failure.
func TestLinkedCode(t *testing.T) {
	unused := []string{"internal/command.Bind[", "jsonpath.Parse", "regexp.compile"}
	unusedInMemory := slices.Concat(unused, []string{
		"wal.(*Log).", "backup.(*Writer).", "repl.(*Node).", "propagate.(*Writer).", "engine.applyStreamAdd",
	})
	_, baseline := link(t, "emptymain")
	for _, program := range []struct {
		name   string
		limit  int64 // on linux/amd64; debug information adds about a third
		absent []string
	}{
		{"standalonemain", 2_270_000, []string{"internal/engine.", "internal/msgpack.Append"}},
		{"cachemain", 4_220_000, unusedInMemory},
		{"memorymain", 5_060_000, unusedInMemory},
		{"directorymain", 7_900_000, unused},
	} {
		t.Run(program.name, func(t *testing.T) {
			path, size := link(t, program.name)
			for _, line := range functions(t, path) {
				for _, name := range program.absent {
					if strings.Contains(line, name) {
						t.Fatalf("the program should not link %s", line)
					}
				}
			}
			t.Logf("%d bytes added", size-baseline)
			if runtime.GOOS == "linux" && runtime.GOARCH == "amd64" {
				require.LessOrEqual(t, size-baseline, program.limit)
			}
		})
	}
}
