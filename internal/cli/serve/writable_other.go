//go:build !unix

package serve

import (
	"os"

	"github.com/residedb/reside/internal/cli/file"
)

// checkWritable returns an error if the process may not write to an existing file. It accepts every directory, because
// only creating a file would show the permission on this system.
func checkWritable(path string) error {
	if file.IsDir(path) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return f.Close()
}
