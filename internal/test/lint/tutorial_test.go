//go:build unix

package lint

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

const (
	tutorialPage    = "examples/tutorial/README.md"
	tutorialProgram = "examples/tutorial/shop"
)

var (
	// tutorialBlock matches a code block's language, its file name, and its text.
	tutorialBlock = regexp.MustCompile("(?s)```(\\w+) ?(\\S*)\n(.*?)```")
	// tutorialPort matches the ports that the tutorial uses.
	tutorialPort = regexp.MustCompile(`\b(?:808|738)\d\b`)
	// tutorialCall matches a call of curl and its expected output.
	tutorialCall = regexp.MustCompile(`(?m)curl (.*?) +# (.*)$`)
)

// expectOutput defines the shell function that replaces the tutorial's calls of curl. The page waits with sleep, which
// may be too short on a busy machine, so the function repeats a refused connection and a read of an unshipped order.
const expectOutput = `
expect() {
	local want=$1 got status
	shift
	while true; do
		got=$(curl -s --noproxy '*' "$@") && status=0 || status=$?
		[[ $got != "$want" ]] || return 0
		[[ $status == 7 || ${got/placed/shipped} == "$want" ]] || break
		command sleep 0.1
	done
	echo "curl $*: got \"$got\" and status $status, want \"$want\""
	exit 1
}
sleep() { :; }
`

// TestTutorial follows the tutorial in a new module: it writes each file, runs each command and checks the output.
func TestTutorial(t *testing.T) {
	testenv.SkipShort(t, "runs the go command")
	for _, program := range []string{"bash", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("the tutorial needs", program)
		}
	}
	t.Parallel()
	clone, err := filepath.Abs(root)
	require.NoError(t, err)
	page := withFreePorts(readFile(t, tutorialPage))
	script := "set -e\n" + expectOutput
	readTutorial(t, page, func(name, text string) {
		script += fmt.Sprintf("cat >%s <<'EOF'\n%sEOF\n", name, text)
	}, func(commands string) {
		commands = tutorialCall.ReplaceAllString(commands, "expect '$2' $1")
		script += strings.NewReplacer("/path/to/clone", "'"+clone+"'", " && ", "\n").Replace(commands)
	})
	require.Equal(t, strings.Count(page, "localhost:"), strings.Count(script, "expect '"), "each call of curl needs its output")

	ctx, cancel := context.WithTimeout(t.Context(), 5*testenv.HangTimeout)
	defer cancel()
	dir := t.TempDir()
	output, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	defer func() { _ = output.Close() }()
	shell := exec.CommandContext(ctx, "bash", "-c", script)
	shell.Dir, shell.Stdout, shell.Stderr = dir, output, output
	shell.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-buildvcs=false "+os.Getenv("GOFLAGS"), "PORT=")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, shell.Start())
	err = shell.Wait()
	_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the services of a failed step
	printed, _ := os.ReadFile(output.Name())
	require.NoError(t, err, "%s", printed)
	require.Contains(t, string(printed), "PASS\nok")
}

// TestTutorialProgram checks that the finished program is the result of the tutorial's steps.
func TestTutorialProgram(t *testing.T) {
	want, got := map[string]string{}, map[string]string{}
	readTutorial(t, readFile(t, tutorialPage), func(name, text string) { want[name] = text }, func(string) {})
	if *update {
		for name, text := range want {
			require.NoError(t, os.WriteFile(filepath.Join(root, tutorialProgram, name), []byte(text), 0o600))
		}
	}
	files, err := filepath.Glob(filepath.Join(root, tutorialProgram, "*.go"))
	require.NoError(t, err)
	for _, file := range files {
		got[filepath.Base(file)] = readFile(t, tutorialProgram+"/"+filepath.Base(file))
	}
	delete(got, "orders_test.go") // the page only links to it
	require.Equal(t, want, got, "run this test with -update")
}

// readTutorial goes through the page's code blocks in order. It calls write with the new text of each file that a
// block creates or changes, and run with each block of commands. A diff is one line of context, and lines to add.
func readTutorial(t *testing.T, page string, write func(name, text string), run func(commands string)) {
	files := map[string]string{}
	for _, m := range tutorialBlock.FindAllStringSubmatch(page, -1) {
		language, name, text := m[1], m[2], m[3]
		switch language {
		case "sh":
			run(text)
			continue
		case "diff":
			line, _, _ := strings.Cut(text[1:], "\n")
			require.Equal(t, 1, strings.Count(files[name], line+"\n"), "%s must have the line %q once", name, line)
			text = strings.Replace(files[name], line+"\n", strings.ReplaceAll(text[1:], "\n+", "\n"), 1)
		}
		files[name] = text
		write(name, text)
	}
}

// withFreePorts replaces each of the tutorial's ports in text with an unused one. The ports are below the range from
// which the system assigns ports, so no other test gets one of them while the tutorial is being compiled.
func withFreePorts(text string) string {
	ports, next := map[string]string{}, 20_000+os.Getpid()%1000*10
	return tutorialPort.ReplaceAllStringFunc(text, func(port string) string {
		for ; ports[port] == "" && next < 32_000; next++ {
			if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(next)); err == nil {
				_ = l.Close()
				ports[port] = strconv.Itoa(next)
			}
		}
		return ports[port]
	})
}
