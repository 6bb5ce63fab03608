package testenv

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

// SocketDir is like t.TempDir, but returns a directory for UNIX sockets. Their paths are limited to about 100 bytes,
// which t.TempDir can exceed, especially on macOS.
func SocketDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "") //nolint:usetesting // t.TempDir includes the name of the test
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Killed reports whether err, the result of exec.Cmd.Wait, means that os.Process.Kill ended the process. On Windows
// that looks like exit status 1, so a process that fails by itself must exit with another status.
func Killed(err error) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return false
	}
	if runtime.GOOS == "windows" {
		return exit.ExitCode() == 1
	}
	return exit.String() == "signal: killed"
}
