package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// TestFirstProgram follows the README's instructions: it creates a module that uses a local clone of the library,
// and runs the first program.
func TestFirstProgram(t *testing.T) {
	testenv.SkipShort(t, "runs the go command")
	text := readFile(t, "README.md")
	clone, err := filepath.Abs(root)
	require.NoError(t, err)
	_, commands, ok := strings.Cut(text, "```sh\ngo mod edit -replace")
	require.True(t, ok)
	commands, _, _ = strings.Cut("go mod edit -replace"+commands, "```")
	require.Contains(t, commands, "/path/to/clone\n")

	dir := t.TempDir()
	tool := func(line string) string {
		words := strings.Fields(strings.ReplaceAll(line, "/path/to/clone", clone))
		require.Equal(t, "go", words[0])
		run := exec.Command("go", words[1:]...)
		run.Dir = dir
		run.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=")
		out, err := run.Output()
		require.NoError(t, err, "%s: %s", line, out)
		return string(out)
	}
	tool("go mod init example.com/first")
	program := goCode.FindStringSubmatch(text)[1]
	require.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(program), 0o600))
	for line := range strings.Lines(commands) {
		tool(line)
	}
	require.Equal(t, "{Ada} true <nil>\n1 <nil>\n", tool("go run ."))
}
