//go:build !unix

package file

import (
	"io/fs"
	"os"
)

// own leaves the owner as the system chooses it.
func own(*os.File, fs.FileInfo) {}
