package footprint

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

const module = "github.com/residedb/reside/"

func runGo(t *testing.T, args ...string) string {
	t.Helper()
	testenv.SkipShort(t, "runs the go command")
	var stderr strings.Builder
	cmd := exec.Command("go", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	return strings.TrimSpace(string(out))
}

var textSymbol = regexp.MustCompile(`(?m)^\s*[0-9a-f]+ [Tt] .*$`)

// functions returns one line for each function in a compiled package.
func functions(t *testing.T, archive string) []string {
	t.Helper()
	lines := textSymbol.FindAllString(runGo(t, "tool", "nm", archive), -1)
	require.NotEmpty(t, lines)
	t.Logf("%d functions", len(lines))
	return lines
}

// TestFunctionsInUserPackages limits the code that is compiled again after each edit of a user's package. A function
// costs about a millisecond. The package comment explains how to avoid them.
func TestFunctionsInUserPackages(t *testing.T) {
	commandLayer := regexp.MustCompile(`internal/command\.(Do|Value)\w*\[`)
	for name, limit := range map[string]int{
		"plain":   400,
		"handles": 1450,
		"caller":  1150,
		"others":  1500,
		"cache":   700,
		"jobs":    450,
		"records": 830,
	} {
		t.Run(name, func(t *testing.T) {
			compiled := functions(t, runGo(t, "list", "-export", "-f={{.Export}}", "./testdata/"+name))
			for _, line := range compiled {
				require.NotRegexp(t, commandLayer, line, "a typed method must call the command layer through untyped code")
			}
			require.LessOrEqual(t, len(compiled), limit)
		})
	}
}

// TestFunctionsInTestsOfTypes limits the package that takes longest to compile. Each new type argument of a handle adds
// over a hundred functions to it.
func TestFunctionsInTestsOfTypes(t *testing.T) {
	archive := runGo(t, "list", "-export", "-test", `-f={{if eq .Name "types_test"}}{{.Export}}{{end}}`, module+"types")
	require.LessOrEqual(t, len(functions(t, archive)), 18500)
}

func TestDependencies(t *testing.T) {
	const (
		server = module + "internal/server"
		lua    = module + "internal/lua"
	)
	// Package net brings cgo, and with it dynamic linking.
	for name, forbidden := range map[string][]string{
		"store":         {"net", "runtime/cgo", server, lua},
		"types":         {"net", "runtime/cgo", server, lua},
		"types/table":   {"net", "runtime/cgo", server, lua},
		"types/cache":   {"net", "runtime/cgo", module + "internal/engine"},
		"types/lock":    {"net", "runtime/cgo", server},
		"types/queue":   {"net", "runtime/cgo", server},
		"types/limiter": {server}, // has HTTP middleware
	} {
		t.Run(name, func(t *testing.T) {
			dependencies := strings.Fields(runGo(t, "list", "-deps", module+name))
			for _, path := range forbidden {
				require.NotContains(t, dependencies, path)
			}
		})
	}
}
