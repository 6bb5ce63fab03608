package lint

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// runnerExceptions returns the path prefixes that may begin transactions directly: the engine, the runner, and code
// that replaces or replicates a whole store.
func runnerExceptions() []string {
	return []string{"internal/engine", "internal/engine/runner", "internal/repl/changefeed", "internal/persist/durable",
		"internal/repl/replinfo.go", // its last record is written after the engine is closed
		"store/import_aof.go",       // uses a private engine
		"store/redistest/dump.go",   // must read a fake in any state
	}
}

// runnerRule requires transactions to begin through package runner, which decides whether a call may start.
var runnerRule = each(func(f *file) (findings []string) {
	if f.isTest() || slices.ContainsFunc(runnerExceptions(), func(p string) bool { return strings.HasPrefix(f.path, p) }) {
		return nil
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		s, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			return true
		}

		// Other types have a method Begin too.
		name := s.Sel.Name
		takesPlan := len(call.Args) == 1 && strings.HasPrefix(types.ExprString(call.Args[0]), "engine.Plan")
		if (name == "Begin" && takesPlan) || slices.Contains([]string{"BeginKeyCtx", "BeginCtx", "ReadKeyCtx", "Lease"}, name) {
			findings = append(findings, f.at(n.Pos(), "direct call of %s: begin transactions through package runner", name))
		}
		return true
	})
	return findings
})
