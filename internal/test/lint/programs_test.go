package lint

import (
	"fmt"
	"go/format"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
)

var (
	// goCode matches a Go code block in a document.
	goCode = regexp.MustCompile("(?s)```go\n(.*?)```")
	// printed matches the expected output in the comment after a fmt.Print call.
	printed = regexp.MustCompile(`(?m)^\s*fmt\.Print.*?\) +// (.*)$`)
)

const maxExampleLines = 48

// documents calls fn for every Markdown file of the repository.
func documents(t *testing.T, fn func(name, text string)) {
	t.Helper()
	n := 0
	walkTree(t, func(name string) {
		if path.Ext(name) == ".md" {
			n++
			fn(name, readFile(t, name))
		}
	})
	require.Greater(t, n, 5, "this is not the repository")
}

// TestPrograms runs the Go code blocks of all documents, which must be complete programs or tests that fit on a
// screen. A program must print the text in the comments after its Print calls, and a test must pass.
func TestPrograms(t *testing.T) {
	programs := 0
	documents(t, func(name, text string) {
		for i, m := range goCode.FindAllStringSubmatch(text, -1) {
			source := m[1]
			programs++
			t.Run(fmt.Sprint(name, i), func(t *testing.T) {
				formatted, err := format.Source([]byte(source))
				require.NoError(t, err)
				require.Equal(t, string(formatted), source, "by gofmt")
				require.LessOrEqual(t, strings.Count(source, "\n"), maxExampleLines)
				testenv.SkipShort(t, "runs the go command")
				t.Parallel()
				if strings.HasPrefix(source, "package main\n") {
					runProgram(t, source)
				} else {
					runTests(t, source)
				}
			})
		}
	})
	require.Greater(t, programs, 4)
}

// expectedOutput returns the text in the comments after the program's Print calls.
func expectedOutput(t *testing.T, source string) (want string) {
	for _, line := range printed.FindAllStringSubmatch(source, -1) {
		want += line[1] + "\n"
	}
	require.NotEmpty(t, want)
	return want
}

func runProgram(t *testing.T, source string) {
	want := expectedOutput(t, source)
	// The program runs in an empty directory, and its environment names an empty server.
	addr := startServer(t)
	wrapper := fmt.Sprintf(`env REDIS_ADDR=%s REDIS_URL=redis://%[1]s sh -c 'cd "$0" && exec "$@"' %q`, addr, t.TempDir())
	require.Equal(t, want, goTool(t, source, "main.go", "run", "-exec", wrapper))
}

// startServer serves an empty store until the test ends, and returns the address.
func startServer(t *testing.T) string {
	listener, err := resp.Listen("127.0.0.1:0")
	require.NoError(t, err)
	s := store.New(store.Options{})
	srv := resp.NewServer(s, resp.Options{})
	go func() { _ = srv.Serve(listener) }()
	t.Cleanup(func() { _, _ = srv.Close(), s.Close() })
	return listener.Addr().String()
}

func runTests(t *testing.T, source string) {
	require.Contains(t, goTool(t, source, "document_test.go", "test", "-v"), "--- PASS: Test")
}

// goTool runs a go subcommand on source and returns the output. An overlay places the file in the repository root
// under a fixed name, so that the build cache is reused for unchanged programs.
func goTool(t *testing.T, source, name, command string, flags ...string) string {
	t.Helper()
	here, err := filepath.Abs(root)
	require.NoError(t, err)
	dir := t.TempDir()
	file, overlay := filepath.Join(dir, name), filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	require.NoError(t, os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, filepath.Join(here, name), file), 0o600))
	run := exec.Command("go", testenv.GoArgs(command, append(flags, "-overlay", overlay, name)...)...)
	run.Dir = root
	out, err := run.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return regexp.MustCompile(`(?m)^go: downloading .*\n`).ReplaceAllString(string(out), "")
}
