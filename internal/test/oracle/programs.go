package oracle

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// version is the version of Redis whose replies, files and tools the tests expect.
const version = "7.0.15"

// LookPath returns the path of an external program that a test needs. If the program is not in PATH, or belongs to a
// Redis other than 7.0.15, the test is skipped, or fails if the CI environment variable is set.
func LookPath(t testing.TB, name string) (path string) {
	t.Helper()
	path, err := exec.LookPath(name)
	if err == nil && strings.HasPrefix(name, "redis-") {
		check, _ := versionChecks.LoadOrStore(path, sync.OnceValue(func() error { return checkVersion(path) }))
		err = check.(func() error)()
	}
	switch {
	case err == nil:
	case os.Getenv("CI") != "":
		t.Fatalf("CI requires %s: %v", name, err)
	default:
		t.Skipf("the test needs %s: %v", name, err)
	}
	return path
}

// versionChecks maps the path of a program to a function that returns the cached result of checkVersion.
var versionChecks sync.Map

var versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)

// checkVersion returns an error unless the Redis program at path has the expected version.
func checkVersion(path string) error {
	if dir, name := filepath.Split(path); strings.HasPrefix(name, "redis-check-") { // not all of these have --version
		path = filepath.Join(dir, "redis-cli")
	}
	out, err := exec.Command(path, "--version").Output()
	if err != nil {
		return fmt.Errorf("%s --version: %w", path, err)
	}
	if string(versionNumber.Find(out)) != version {
		return fmt.Errorf("%s is %q, not Redis %s", path, bytes.TrimSpace(out), version)
	}
	return nil
}
