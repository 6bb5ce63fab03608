package testenv

import (
	"os"
	"path/filepath"
)

// ToolPath returns the path of a file among the tools that the scripts in .ci download. The name is separated by
// slashes. The file may not exist.
func ToolPath(name string) string {
	dir := os.Getenv("RESIDE_TOOLS")
	if dir == "" {
		dir = filepath.Join(os.Getenv("HOME"), ".cache", "reside-tools")
	}
	return filepath.Join(dir, filepath.FromSlash(name))
}
