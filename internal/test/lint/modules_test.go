package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// required matches a module that a go.mod asks for itself.
var required = regexp.MustCompile(`(?m)^(?:require )?\t?([^\s/]+\.[^\s]+) v\S+$`)

// language matches the Go version that importers need, which is the one of the whole
// repository. A patch version would force them up for nothing.
var language = regexp.MustCompile(`(?m)^go (1\.\d+)\.0$`)

// pseudoVersion matches the version of a commit that has no tag before it.
const pseudoVersion = `v0\.0\.0-\d{14}-[0-9a-f]{12}`

// TestRequirements keeps the library's go.mod small: everything else lives in the
// modules below it.
func TestRequirements(t *testing.T) {
	text := readFile(t, "go.mod")
	allowed := []string{
		"github.com/google/btree", "github.com/cespare/xxhash/v2", "github.com/vmihailenco/msgpack/v5", "github.com/klauspost/compress",
		"github.com/urfave/cli/v3", "golang.org/x/text", // the program reside
		"github.com/stretchr/testify", "github.com/anishathalye/porcupine", "go.uber.org/goleak", // tests
	}
	all := required.FindAllStringSubmatch(text, -1)
	require.NotEmpty(t, all)
	for _, m := range all {
		require.Contains(t, allowed, m[1])
	}
}

// TestModules holds the modules together: each is in go.work, takes the library from
// this tree or, if users import it, from a commit, and needs the Go that the library needs and the README names.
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
		require.Contains(t, text, version[0], name)
		require.Contains(t, work, "\t./"+path.Dir(name)+"\n")
		if !strings.HasPrefix(name, "internal/") && !strings.HasPrefix(name, "examples/") { // users import it
			require.Regexp(t, module+` `+pseudoVersion+`\n`, text, "%s: run .ci/pin", name)
			require.NotContains(t, text, "\nreplace", "%s: go get ignores replace directives", name)
			return
		}
		up := strings.Repeat("../", strings.Count(name, "/"))
		require.Contains(t, text, "\nreplace "+module+" => "+up+"\n", name)
	})
}
