package datadir

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/residedb/reside/internal/cli/file"
)

// CheckAOF returns an error if path is a directory without the manifest of a Redis AOF. It is for callers that have
// found no store there. The error suggests the data files and directories that path contains.
func CheckAOF(path string) error {
	const manifests = "*.[mM][aA][nN][iI][fF][eE][sS][tT]"
	if !file.IsDir(path) {
		return RejectBucket(path)
	}
	if Has(path, manifests) {
		return nil
	}
	if err := RejectForeign(path); err != nil {
		return err
	}
	var found []string
	for _, name := range Find(path, "*") {
		inner := filepath.Join(path, name)
		if ext := filepath.Ext(name); ext == ".rdb" || ext == ".aof" || IsStore(inner) || Has(inner, manifests) {
			found = append(found, inner)
		}
	}
	hint := ""
	if len(found) > 0 {
		hint = "; did you mean " + strings.Join(found[:min(len(found), 3)], " or ") + "?"
	}
	return fmt.Errorf("%s: the directory has neither a Reside store nor the manifest of a Redis AOF%s", path, hint)
}
