package vfs_test

import (
	"os"
	"runtime"
	"testing"

	"go.uber.org/goleak"
)

// TestMain fails the run if a test leaks a goroutine. In a child process it runs holdLock instead.
func TestMain(m *testing.M) {
	if dir := os.Getenv(lockedDir); dir != "" {
		holdLock(dir)
		return
	}
	goleak.VerifyTestMain(m)
}

// mayNotRemoveOpenFiles is true on Windows, where open files cannot be removed.
const mayNotRemoveOpenFiles = runtime.GOOS == "windows"
