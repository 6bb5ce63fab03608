package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// required matches a direct requirement in a go.mod file.
var required = regexp.MustCompile(`(?m)^(?:require )?\t?([^\s/]+\.[^\s]+) v\S+$`)

// language matches the go directive, which must be the same in all modules. A nonzero patch version would force
// importers to upgrade needlessly.
var language = regexp.MustCompile(`(?m)^go (1\.\d+)\.0$`)

// pin matches a version that users can fetch: the pseudo-version of a commit with no earlier tag, or a version above
// v0.0.0, which is a tag or the pseudo-version of a later commit.
const pin = `v(0\.0\.0-\d{14}-[0-9a-f]{12}|(0\.0\.[1-9]\d*|0\.[1-9]\d*\.\d+|1\.\d+\.\d+)(-[\w.-]+)?)`

func TestPinPattern(t *testing.T) {
	const commit = "20261231153532-342697c69f73"
	for _, version := range []string{"v0.0.0-" + commit, "v0.1.0", "v0.1.1-0." + commit, "v1.0.0-rc.1.0." + commit} {
		require.Regexp(t, "^"+pin+"$", version)
	}
	for _, version := range []string{"v0.0.0", "v0.1", "v2.0.0", "main"} {
		require.NotRegexp(t, "^"+pin+"$", version)
	}
}

// TestRequirements checks that the library's go.mod requires only the allowed modules. Other dependencies belong in
// nested modules.
func TestRequirements(t *testing.T) {
	text := readFile(t, "go.mod")
	allowed := []string{
		"github.com/google/btree", "github.com/cespare/xxhash/v2", "github.com/vmihailenco/msgpack/v5", "github.com/klauspost/compress",
		"golang.org/x/text",                             // byte order marks in configuration files and fixtures
		"github.com/urfave/cli/v3", "golang.org/x/term", // the program reside
		"github.com/stretchr/testify", "github.com/anishathalye/porcupine", "go.uber.org/goleak", // tests
	}
	all := required.FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, all)
	for _, m := range all {
		require.Contains(t, allowed, m[1])
	}
}

// sqliteModule has SQLite's drivers. It is outside the workspace, so that only the comparison with SQLite downloads and
// compiles them.
const sqliteModule = "internal/bench/sqlite"

// TestModules checks that each other nested module is in go.work and uses the Go version of the library and the README.
// Modules that users import must pin the library to a commit or tag; the others must replace it with this tree.
func TestModules(t *testing.T) {
	version := language.FindStringSubmatch(readFile(t, "go.mod"))
	require.NotNil(t, version)
	require.Contains(t, readFile(t, "README.md"), "Go "+version[1]+" or newer")
	work := readFile(t, "go.work")
	require.Contains(t, work, version[0])
	walkTree(t, func(name string) {
		if path.Base(name) != "go.mod" || name == "go.mod" {
			return
		}
		text := readFile(t, name)
		if path.Dir(name) == sqliteModule {
			require.NotContains(t, work, sqliteModule)
		} else {
			require.Contains(t, text, version[0], name)
			require.Contains(t, work, "\t./"+path.Dir(name)+"\n")
			require.NotContains(t, text, "sqlite", "%s: SQLite's drivers belong in %s", name, sqliteModule)
		}
		if !strings.HasPrefix(name, "internal/") && !strings.HasPrefix(name, "examples/") { // users import it
			require.Regexp(t, module+` `+pin+`\n`, text, "%s: run .ci/pin", name)
			require.NotContains(t, text, "\nreplace", "%s: go get ignores replace directives", name)
			return
		}
		up := strings.Repeat("../", strings.Count(name, "/"))
		require.Contains(t, text, "\nreplace "+module+" => "+up+"\n", name)
	})
}
