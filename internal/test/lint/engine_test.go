package lint

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// engineSource returns the code of package engine, without its tests and comments.
func engineSource(t *testing.T) string {
	var all strings.Builder
	walkTree(t, func(name string) {
		base, ok := strings.CutPrefix(name, "internal/engine/")
		if ok && !strings.Contains(base, "/") && !strings.HasSuffix(base, "_test.go") {
			all.WriteString(readFile(t, name))
		}
	})
	return regexp.MustCompile(`//.*`).ReplaceAllString(all.String(), "")
}

// TestEngineMethods keeps the engine from becoming the home of its users' state, which belongs in package handles.
func TestEngineMethods(t *testing.T) {
	methods := regexp.MustCompile(`(?m)^func \(\w+ \*Engine\) [A-Z]`).FindAllString(engineSource(t), -1)
	require.NotEmpty(t, methods)
	require.LessOrEqual(t, len(methods), 161, "expected no more exported methods of Engine")
}

func TestEngineCallsOnlyRulesOfProtectedKeys(t *testing.T) {
	rules := readFile(t, "internal/engine/protected/rules.go")
	calls := regexp.MustCompile(`\bprotected\.([\w.]+\()`).FindAllStringSubmatch(engineSource(t), -1)
	require.NotEmpty(t, calls)
	for _, call := range calls {
		require.True(t, strings.Contains(rules, "\nfunc "+call[1]), "expected %s) to be declared in rules.go", call[0])
	}
}
