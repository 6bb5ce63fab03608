//go:build unix

package vfs

import (
	"os"
	"syscall"
)

// copyPermissions gives file the mode of the file at the path replaced, so that the same users can read it. It also
// copies the owner and group if the process is allowed to.
func copyPermissions(file, replaced string) {
	old, err := os.Stat(replaced)
	if err != nil || !old.Mode().IsRegular() {
		return
	}
	_ = os.Chmod(file, old.Mode().Perm()) // before Chown gives the file away
	if s, ok := old.Sys().(*syscall.Stat_t); ok && os.Chown(file, int(s.Uid), int(s.Gid)) != nil {
		_ = os.Chown(file, -1, int(s.Gid)) // allowed if the process is in that group
	}
}
