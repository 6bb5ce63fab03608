package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/dirview"
)

// resolveDir returns the absolute path of dir, or the reason why dir cannot be the directory of a store.
func resolveDir(dir string) (string, error) {
	if dir == "" {
		return "", fmt.Errorf(`reside: cannot open the store: the directory name is empty; use "." for the working directory: %w`, os.ErrInvalid)
	}
	remedies := vfs.Remedies{
		Memory: "use store.New for a store in memory",
		Server: "use package store/remote to connect to it",
	}
	if err := vfs.CheckDirPath(dir, remedies); err != nil {
		return "", fmt.Errorf("reside: cannot open the store: %w", err)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("reside: cannot open the store: %w", err)
	}
	if err := rejectForeignDir(dir); err != nil {
		return "", fmt.Errorf("reside: cannot open the store in %q: %w", dir, err)
	}
	return dir, nil
}

// rejectForeignDir returns an error if dir holds data that a store would not see, so that it would start empty there.
func rejectForeignDir(dir string) error {
	if dirview.IsBucket(dir) {
		return errors.New("the directory holds a continuous backup; to restore it, open an empty directory with " +
			"Options.Backup.To, or use OpenBackup")
	}
	return vfs.RejectNodeDir(dir)
}
