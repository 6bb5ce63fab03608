package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/residedb/reside"

// file is a parsed Go file of any of the project's modules.
type file struct {
	path string // slash-separated, relative to the repository root
	text string
	ast  *ast.File
	fset *token.FileSet
}

func (f *file) dir() string  { return path.Dir(f.path) }
func (f *file) isTest() bool { return strings.HasSuffix(f.path, "_test.go") }

// at formats a finding, prefixed with the file and line of p.
func (f *file) at(p token.Pos, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s", f.path, f.fset.Position(p).Line, fmt.Sprintf(format, args...))
}

// root is the repository root, relative to this package.
const root = "../../.."

// walkTree calls fn for every file in the repository, except those in .git.
func walkTree(t *testing.T, fn func(name string)) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == ".git":
			return filepath.SkipDir
		case d.Name() == ".git": // a file in a linked worktree
			return nil
		case !d.IsDir():
			name, err := filepath.Rel(root, p)
			if err != nil {
				return err
			}
			fn(filepath.ToSlash(name))
		}
		return nil
	}))
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	require.NoError(t, err)
	return string(b)
}

// load parses every Go file of the repository, except the samples of a user's code.
func load(t *testing.T) (all []*file) {
	t.Helper()
	fset := token.NewFileSet()
	walkTree(t, func(name string) {
		if path.Ext(name) == ".go" && !strings.HasPrefix(name, "internal/test/footprint/testdata/") {
			all = append(all, parse(t, fset, name, readFile(t, name)))
		}
	})
	require.Greater(t, len(all), 100, "this is not the repository")
	return all
}

func parse(t *testing.T, fset *token.FileSet, name, text string) *file {
	t.Helper()
	tree, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	require.NoError(t, err)
	return &file{name, text, tree, fset}
}

// A rule inspects all files and returns its violations.
type rule func(all []*file) (findings []string)

// each returns a rule that applies look to every file.
func each(look func(f *file) []string) rule {
	return func(all []*file) (findings []string) {
		for _, f := range all {
			findings = append(findings, look(f)...)
		}
		return findings
	}
}

// TestRules applies every rule to the whole repository.
func TestRules(t *testing.T) {
	all := load(t)
	for name, r := range map[string]rule{"imports": importsRule, "clock": clockRule, "docs": docsRule, "door": runnerRule,
		"words": memberDocsRule, "seeds": seedRule, "time": wallTimeRule, "hidden": hiddenMembersRule,
		"headers": headerRule, "examples": examplesRule, "race": sequentialRule, "deprecated": deprecatedRule} {
		t.Run(name, func(t *testing.T) {
			for _, finding := range r(all) {
				t.Error(finding)
			}
		})
	}
}

// TestRulesFind checks that each rule reports violations and accepts similar valid code.
func TestRulesFind(t *testing.T) {
	for _, c := range append(brokenRules(), brokenExamples()...) {
		t.Run(c.name, func(t *testing.T) {
			fset := token.NewFileSet()
			var all []*file
			for name, text := range c.files {
				all = append(all, parse(t, fset, name, text))
			}
			findings := strings.Join(c.rule(all), "\n")
			if c.want == "" {
				require.Empty(t, findings)
				return
			}
			require.Contains(t, findings, c.want)
		})
	}
}

// brokenRule is a test case for a rule. The field want is a substring of the expected finding, or empty if the code
// is valid.
type brokenRule struct {
	name  string
	rule  rule
	files map[string]string
	want  string
}

func brokenRules() []brokenRule {
	one := func(name, text string) map[string]string { return map[string]string{name: text} }
	exports := func(decl string) map[string]string {
		return map[string]string{
			"store/x.go":      "package store\nimport \"github.com/residedb/reside/internal/x\"\n" + decl,
			"internal/x/x.go": "package x\ntype T struct{ Size int; n int }\nfunc (t *T) Close() {}\nfunc (t *T) grow() {}\n",
		}
	}
	return []brokenRule{
		{"import upwards", importsRule, one("internal/engine/x.go", "package engine\nimport _ \"github.com/residedb/reside/store\"\n"), "store"},
		{"import of a neighbour", importsRule, one("internal/command/arg/x.go", "package arg\nimport _ \"github.com/residedb/reside/internal/wire\"\n"), "internal/wire"},
		{"import of a test's module", importsRule, one("store/x.go", "package store\nimport _ \"github.com/stretchr/testify/require\"\n"), "testify"},
		{"import in a test", importsRule, one("store/x_test.go", "package store\nimport _ \"github.com/stretchr/testify/require\"\n"), ""},
		{"package that the table does not know", importsRule, one("internal/new/x.go", "package new\n"), "no row"},
		{"import downwards", importsRule, one("types/x.go", "package types\nimport _ \"github.com/residedb/reside/store\"\n"), ""},

		{"time in an op", clockRule, one("internal/command/x.go", "package command\nimport \"time\"\nvar f = time.Now\n"), "time.Now"},
		{"time by another name", clockRule, one("internal/engine/x.go", "package engine\nimport clock \"time\"\nfunc f() { clock.Sleep(1) }\n"), "time.Sleep"},
		{"chance in a container", clockRule, one("internal/ds/x/x.go", "package x\nimport \"math/rand/v2\"\nfunc f() int { return rand.IntN(3) }\n"), "rand.IntN"},
		{"the clock itself", clockRule, one("internal/base/clocks/clocks.go", "package clocks\nimport \"time\"\nvar f = time.Now\n"), ""},
		{"a seed that is drawn", seedRule, one("store/x_test.go", "package store\nvar first = rand.Uint64()\n"), "x_test.go:2: a seed"},
		{"a seed from the clock", seedRule, one("store/x_test.go", "package store\nvar seed = time.Now().UnixNano()\n"), "testenv.Seed"},
		{"a number from a seed", seedRule, one("store/x_test.go", "package store\nvar n = rand.New(rand.NewPCG(seed, 0)).Uint64()\n"), ""},
		{"the global source in a test", seedRule, one("store/x_test.go", "package store\nvar n = rand.IntN(3)\n"), "testenv.Rand"},
		{"a bound on elapsed time", wallTimeRule, one("store/x_test.go", "package store\nfunc f() { require.Less(t, time.Since(start), time.Second) }\n"), "wall time"},
		{"a short hang guard", wallTimeRule, one("store/x_test.go", "package store\nfunc f() { require.Eventually(t, g, 5*time.Second, time.Millisecond) }\n"), "wall time"},
		{"a long hang guard", wallTimeRule, one("store/x_test.go", "package store\nfunc f() { require.Eventually(t, g, testenv.HangTimeout, time.Millisecond) }\n"), ""},
		{"sleep in a test", clockRule, one("store/x_test.go", "package store\nimport \"time\"\nfunc f() { time.Sleep(1) }\n"), "time.Sleep"},

		{"function without a comment", docsRule, one("store/x.go", "package store\nfunc F() {}\n"), "F"},
		{"method without a comment", docsRule, one("store/x.go", "package store\n// T is one.\ntype T int\nfunc (t *T) M() {}\n"), "T.M"},
		{"constant without a comment", docsRule, one("store/x.go", "package store\nconst C = 1\n"), "C"},
		{"constants with a comment for all", docsRule, one("store/x.go", "// Package store is one.\npackage store\n// What they are.\nconst (\n\tC = 1\n\tD = 2\n)\n"), ""},
		{"package without a comment", docsRule, one("store/x.go", "package store\n"), "package store"},

		{"field of which nothing is said", memberDocsRule, one("store/x.go", "package store\n// T is one.\ntype T struct{ Size int }\n"), "T.Size"},
		{"fields of which one comment speaks", memberDocsRule, one("store/x.go", "package store\n// T is one.\ntype T struct {\n\t// A and B are bytes.\n\tA int\n\tB int\n}\n"), ""},
		{"method of which nothing is said", memberDocsRule, one("types/x.go", "package types\n// I is one.\ntype I interface{ M() }\n"), "I.M"},
		{"constant of which its group says nothing", memberDocsRule, one("persist/x.go", "package persist\n// What there is.\nconst (\n\tA = 1 // one\n\tB = 2\n)\n"), "B is exported, but no comment"},
		{"field of an internal type", memberDocsRule, one("internal/x.go", "package x\n// T is one.\ntype T struct{ Size int }\n"), ""},
		{"alias of an internal type", hiddenMembersRule, exports("type T = x.T"), "T is an alias"},
		{"generic alias in a group", hiddenMembersRule, exports("type (T[V any] = x.G[V])"), "T is an alias"},
		{"alias of an unexported type", hiddenMembersRule, exports("type T = t; type t int"), "T is an alias"},
		{"alias of a public type", hiddenMembersRule, exports("type T = U; type U struct{ Size int }"), ""},
		{"type defined as an internal struct", hiddenMembersRule, exports("type T x.T"), `"Size int"`},
		{"embedded internal type", hiddenMembersRule, exports("type T struct{ *x.T }"), `"Close("`},
		{"promoted field", hiddenMembersRule, exports("type T struct{ t }; type t struct{ N int }"), `"N int"`},
		{"promoted method", hiddenMembersRule, exports("type T struct{ t }; type t int; func (t) M() {}"), ""},
		{"embedded interface", hiddenMembersRule, exports("type T interface{ t }; type t interface{ M() }"), `"M("`},
		{"unexported field", hiddenMembersRule, exports("type T struct{ t x.T }"), ""},
		{"field of a hidden type", hiddenMembersRule, exports("type T struct{ F x.T }"), `must list "Size int"`},
		{"field with a list", hiddenMembersRule, exports("type T struct{\n// Size int, Close()\nF x.T\n}"), ""},

		{"transaction past the runner", runnerRule, one("internal/server/x.go", "package server\nfunc f(e *engine.Engine) { e.Begin(engine.Plan{}) }\n"), "Begin"},
		{"transaction of the runner", runnerRule, one("internal/engine/runner/x.go", "package runner\nfunc f(e *engine.Engine) { e.Begin(engine.Plan{}) }\n"), ""},

		{"sequential test with a goroutine", sequentialRule, one("x_test.go", "package x\nfunc f() { testenv.Sequential(t); go g() }\n"), "goroutine"},
		{"sequential test with a wait group", sequentialRule, one("x_test.go", "package x\nfunc f() { testenv.Sequential(t); wg.Go(g) }\n"), "goroutine"},
		{"goroutine in another test", sequentialRule, one("x_test.go", "package x\nfunc f() { testenv.Sequential(t) }\nfunc g() { go h() }\n"), ""},

		{"deprecated name", deprecatedRule, one("store/x.go", "package store\n// Deprecated: Use G.\nfunc F() {}\n"), "delete"},

		{"licence header", headerRule, one("store/x.go", "// Copyright 2026 Somebody.\n\npackage store\n"), "header"},
	}
}
