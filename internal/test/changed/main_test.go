package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const source = `package p
const size = 1
var _ = 2
type fake struct{}
func (fake) fill() { print(size) }
func (*fake) Read() { print(3) }
func helper() { fake{}.fill() }
func Testify() { print(4) }
func TestMain() { print(5) }
// Comment.
func TestA() { helper() }
func TestB() { fill, _ := fake{}, 6 }
func Example() {
	// Output: 7
}
`

func TestChangedTests(t *testing.T) {
	parse := func(text string) []declaration {
		all, err := parseFiles([]string{"p_test.go"}, func(string) ([]byte, error) { return []byte(text), nil })
		require.NoError(t, err)
		return all
	}
	for _, c := range []struct{ name, old, new, want string }{
		{"doc comment", "Comment", "Other", ""},
		{"new test", "// Comment.", "func FuzzC() {}", "FuzzC"},
		{"deleted test", "func TestA() { helper() }", "", ""},
		{"indirect use", "1", "0", "TestA"},
		{"blank identifier", "2", "0", ""},
		{"method of an interface", "3", "0", "TestA TestB"},
		{"not a test", "4", "0", ""},
		{"TestMain", "5", "0", "Example TestA TestB"},
		{"body", "6", "0", "TestB"},
		{"output of an example", "7", "0", "Example"},
	} {
		got := changedTests(parse(source), parse(strings.Replace(source, c.old, c.new, 1)))
		require.Equal(t, c.want, strings.Join(got, " "), c.name)
	}
}

func TestRunIncludesUncommittedChanges(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("the test needs git")
	}
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
	mustGit := func(args ...string) string {
		out, err := git(args...)
		require.NoError(t, err)
		return strings.TrimSpace(out)
	}
	for _, dir := range []string{"deleted", "edited", "renamed"} {
		write(dir+"/p_test.go", source)
	}
	mustGit("init", "-q")
	mustGit("add", ".")
	base := mustGit("write-tree") // unlike a commit, a tree needs no author

	require.NoError(t, os.RemoveAll("deleted"))
	require.NoError(t, os.Rename("renamed/p_test.go", "renamed/q_test.go"))
	write("edited/p_test.go", strings.Replace(source, "6", "0", 1))
	write("new/p_test.go", "package p; func TestNew() {}")
	write("new/testdata/p_test.go", source)
	var out strings.Builder
	require.NoError(t, run(&out, base))
	require.Equal(t, "edited TestB\nnew TestNew\n", out.String())
}
