//go:build unix

package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// CheckOwner returns an error if the files of the store in dir belong to another user, whose program might not be able
// to open the files that this process adds.
func CheckOwner(dir string) error {
	for _, name := range Find(dir, Snapshots, Segments) {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			continue // a running store has deleted it
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && int64(stat.Uid) != int64(os.Geteuid()) {
			return fmt.Errorf("the store in %s belongs to the user with ID %d; run the command as that user", dir, stat.Uid)
		}
	}
	return nil
}
