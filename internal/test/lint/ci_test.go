//go:build unix

package lint

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// commandOutput runs a command in the repository root and returns its standard output.
func commandOutput(t *testing.T, name string, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skip("the test needs", name)
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOWORK=")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return string(out)
}

// TestRepeatedCompilations limits the packages that go test compiles again. If a package has internal tests, that
// happens to every package through which its external tests import it.
func TestRepeatedCompilations(t *testing.T) {
	testenv.SkipShort(t, "runs the go command")
	limits := map[string]int{
		"internal/engine":      2, // its tests use packages runner and durable
		"internal/persist/vfs": 1, // its tests compare it with package vfstest
	}
	out := commandOutput(t, "go", "list", "-test", "-deps", "-f", "{{if .ForTest}}{{.ForTest}} {{.ImportPath}}{{end}}", "./...")
	require.NotEmpty(t, out)
	repeated := map[string][]string{}
	for line := range strings.Lines(strings.ReplaceAll(out, module+"/", "")) {
		fields := strings.Fields(line)
		tested := fields[0]
		compiled := strings.TrimSuffix(fields[1], "_test")
		if compiled != tested {
			repeated[tested] = append(repeated[tested], compiled)
		}
	}
	for tested, compiled := range repeated {
		if len(compiled) > limits[tested] {
			t.Errorf("the tests of %s compile %v again, and the limit is %d: move its external tests to internal/test",
				tested, compiled, limits[tested])
		}
	}
}

// TestWorkflowRunsEveryPart checks that the workflow takes its jobs from .ci/run, and that the script lists each of
// its parts with all shards.
func TestWorkflowRunsEveryPart(t *testing.T) {
	workflow := readFile(t, ".github/workflows/ci.yml")
	require.Contains(t, workflow, "run: .ci/run $TIER -list")
	require.Contains(t, workflow, "part: ${{ fromJSON(needs.list.outputs.parts) }}")
	require.Contains(t, workflow, "run: .ci/run $TIER ${{ matrix.part }}")

	parts := strings.Fields(commandOutput(t, "bash", "-c", ".ci/run -list && .ci/run -full -list"))
	listed := map[string]bool{"short": true} // only -quick has it
	for _, part := range parts {
		name, argument, _ := strings.Cut(part, ":")
		listed[name] = true
		var shard, shards int
		if _, err := fmt.Sscanf(argument, "%d/%d", &shard, &shards); err == nil {
			next := shard%shards + 1
			require.Contains(t, parts, fmt.Sprintf("%s:%d/%d", name, next, shards))
		}
	}
	defined := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^part_(\w+)\(\)`).FindAllStringSubmatch(readFile(t, ".ci/run"), -1) {
		defined[m[1]] = true
	}
	require.Equal(t, defined, listed)
}

func TestLandingRunsTheReadmeCommand(t *testing.T) {
	command := regexp.MustCompile(`(?m)^go test [^#\n]*`).FindString(readFile(t, "README.md"))
	require.NotEmpty(t, command)
	require.Contains(t, readFile(t, ".ci/run"), "\t"+strings.TrimSpace(command)+" # the README's command")
}

func TestShardsRunEachTestOnce(t *testing.T) {
	const tests = "TestA TestAB TestB TestC FuzzA Example ExampleA"
	// The fake test binary lists its tests, or prints those that -test.run selects.
	const script = `#!/bin/sh
[ "$1" != -test.list ] || shift
printf '%s\n' ` + tests + ` BenchmarkA | grep -E "${1#-test.run=}"
`
	binary := t.TempDir() + "/fake.test"
	require.NoError(t, os.WriteFile(binary, []byte(script), 0o700))
	var all []string
	for _, shard := range []string{"1/3", "2/3", "3/3"} {
		selected := strings.Fields(commandOutput(t, "bash", ".ci/shard", shard, binary))
		require.LessOrEqual(t, len(selected), 3)
		all = append(all, selected...)
	}
	require.ElementsMatch(t, strings.Fields(tests), all)
}
