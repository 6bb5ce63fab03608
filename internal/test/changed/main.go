// Changed lists the tests that are new or changed since a commit, for .ci/stress. It includes uncommitted changes.
//
// Usage, in the root of the repository:
//
//	changed COMMIT
//
// Each line has a directory and the name of a test, fuzz target or example. A test has also changed if it uses a
// changed declaration in the test files of its directory, directly or not. Other files are not compared.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("changed: ")
	if len(os.Args) != 2 {
		log.Fatal("usage: changed COMMIT")
	}
	if err := run(os.Stdout, os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(w io.Writer, commit string) error {
	dirs, err := changedDirs(commit)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		old, err := readCommitted(commit, dir)
		if err != nil {
			return err
		}
		current, err := readCurrent(dir)
		if err != nil {
			return err
		}
		for _, name := range changedTests(old, current) {
			fmt.Fprintln(w, dir, name)
		}
	}
	return nil
}

// changedDirs returns the directories of the packages that have new or changed test files, in order.
func changedDirs(commit string) ([]string, error) {
	modified, err := git("diff", "-z", "--name-only", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := git("ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, file := range testFiles(modified + untracked) {
		dirs = append(dirs, path.Dir(file))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), nil
}

// readCommitted returns the declarations in the test files that dir has in a commit.
func readCommitted(commit, dir string) ([]declaration, error) {
	files, err := git("ls-tree", "-z", "--name-only", commit, dir+"/")
	if err != nil {
		return nil, err
	}
	return parseFiles(testFiles(files), func(file string) ([]byte, error) {
		source, err := git("show", commit+":"+file)
		return []byte(source), err
	})
}

// readCurrent returns the declarations in the test files of dir.
func readCurrent(dir string) ([]declaration, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	return parseFiles(files, os.ReadFile)
}

// testFiles returns the test files in a list of NUL-terminated paths.
func testFiles(list string) []string {
	return slices.DeleteFunc(strings.Split(list, "\x00"), func(file string) bool {
		return !strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/")
	})
}

func git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return string(out), nil
}
