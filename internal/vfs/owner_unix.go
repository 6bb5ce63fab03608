//go:build unix

package vfs

import (
	"os"
	"syscall"
)

// copyPermissions gives a file the permissions and, where the system lets the process, the
// owner and group of the one that it is to replace: who could read that can read this.
func copyPermissions(file, replaced string) {
	old, err := os.Stat(replaced)
	if err != nil || !old.Mode().IsRegular() {
		return
	}
	_ = os.Chmod(file, old.Mode().Perm()) // before the file is another's
	if s, ok := old.Sys().(*syscall.Stat_t); ok && os.Chown(file, int(s.Uid), int(s.Gid)) != nil {
		_ = os.Chown(file, -1, int(s.Gid)) // one of the process's own groups
	}
}
