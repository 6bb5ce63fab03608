package footprint

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// errorCode matches the functions that the initializers of error values keep in a program.
var errorCode = regexp.MustCompile(`\.init$|^/arg\.(Err\w+$|.*Error\b)|^\.bareError$`)

// TestUnusedCommandsAreNotLinked checks that the initializers of the command packages refer to no other code.
func TestUnusedCommandsAreNotLinked(t *testing.T) {
	program, _ := link(t, "idle")

	var linked []string
	for _, line := range functions(t, program) {
		name, ok := strings.CutPrefix(strings.Fields(line)[2], module+"internal/command")
		if ok && !errorCode.MatchString(name) {
			linked = append(linked, "command"+name)
		}
	}
	require.Empty(t, linked, "a package-level variable should be initialized with only constants, functions and "+
		"addresses; go build -ldflags=-dumpdep names the reason for each symbol")
}
