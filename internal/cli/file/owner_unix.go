//go:build unix

package file

import (
	"io/fs"
	"os"
	"syscall"
)

// own gives a file the owner and the group of another, as far as the system allows it.
func own(f *os.File, like fs.FileInfo) {
	if s, ok := like.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(-1, int(s.Gid))
		_ = f.Chown(int(s.Uid), -1)
	}
}
