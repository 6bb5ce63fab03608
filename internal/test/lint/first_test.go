package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// shellCode matches a block of commands in a document.
var shellCode = regexp.MustCompile("(?s)```sh\n(.*?)```")

// TestFirstProgram follows the README's instructions: it creates a module that uses a local clone of the library,
// and runs the first program.
func TestFirstProgram(t *testing.T) {
	text := readFile(t, "README.md")
	source := goCode.FindStringSubmatch(text)[1]
	run := userDirectory(t, "main.go", source)
	_, installation, _ := strings.Cut(text, "\n## Installation\n")
	want := expectedOutput(t, source)
	require.Equal(t, want, run(shellCode.FindStringSubmatch(installation)[1]))
	require.NotEqual(t, want, run("go run ."), "expected the first run's data to persist")
}

// TestFirstProgramContinued adds the README's indented lines of code to its first program, and runs that.
func TestFirstProgramContinued(t *testing.T) {
	testenv.SkipShort(t, "runs the go command")
	text := readFile(t, "README.md")
	lines := regexp.MustCompile(`(?m)^    .*\n`).FindAllString(text, -1)
	require.NotEmpty(t, lines)

	first := goCode.FindStringSubmatch(text)[1]
	first = strings.Replace(first, "import (\n", `import (
	"github.com/redis/go-redis/v9"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types/cache"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
`, 1)
	runProgram(t, strings.TrimSuffix(first, "}\n")+strings.Join(lines, "")+"}\n")
}

// TestReplaceMiniredis follows the instructions of store/miniredis in a module that requires the original. The
// module's test uses a command that the original lacks.
func TestReplaceMiniredis(t *testing.T) {
	run := userDirectory(t, "user_test.go", readFile(t, "internal/test/interop/dropin/testdata/user_test.go"))
	run("go mod init example.com/user")
	run("go mod edit -require github.com/alicebob/miniredis/v2@v2.41.0")
	run(shellCode.FindStringSubmatch(readFile(t, "store/miniredis/README.md"))[1])
	require.Contains(t, run("go test -v"), "--- PASS: TestUser")
}

// userDirectory creates a directory with one file outside the workspace. The result runs one go command per line in
// that directory, with this repository as the clone, and returns the output of the last.
func userDirectory(t *testing.T, name, source string) (run func(commands string) string) {
	testenv.SkipShort(t, "runs the go command")
	clone, err := filepath.Abs(root)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(source), 0o600))
	run = func(commands string) string {
		var out []byte
		for line := range strings.Lines(commands) {
			words := strings.Fields(line)
			require.Equal(t, "go", words[0])
			for i, word := range words {
				words[i] = strings.ReplaceAll(word, "/path/to/clone", clone)
			}
			var stderr strings.Builder
			tool := exec.Command("go", words[1:]...)
			tool.Dir, tool.Stderr = dir, &stderr
			tool.Env = append(os.Environ(), "GOWORK=off")
			out, err = tool.Output()
			require.NoError(t, err, "%s: %s%s", line, out, &stderr)
		}
		return string(out)
	}
	return run
}
