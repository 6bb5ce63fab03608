package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string // the paths of vendored imports
	DepOnly    bool              // it matches no pattern
}

// check type-checks the packages that match the patterns. It skips the function bodies of dependencies that are not part
// of Reside.
func check(patterns []string) error {
	args := []string{"list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly"}
	cmd := exec.Command("go", append(args, patterns...)...)
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}

	fset := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	matched := false
	decoder := json.NewDecoder(bytes.NewReader(out))
	for decoder.More() { // each package follows its dependencies
		var listed listedPackage
		if err := decoder.Decode(&listed); err != nil {
			return fmt.Errorf("go list: %w", err)
		}
		if listed.ImportPath == "unsafe" {
			continue
		}
		files, err := listed.parse(fset)
		if err != nil {
			return err
		}
		external := listed.DepOnly && !strings.HasPrefix(listed.ImportPath, module+"/")
		config := types.Config{
			IgnoreFuncBodies: external,
			Importer:         importer{checked, listed.ImportMap},
		}
		pkg, err := config.Check(listed.ImportPath, fset, files, nil)
		if err != nil {
			return err
		}
		checked[listed.ImportPath] = pkg
		matched = matched || !listed.DepOnly
	}
	if !matched {
		return fmt.Errorf("no packages match %q", patterns)
	}
	return nil
}

func (p *listedPackage) parse(fset *token.FileSet) ([]*ast.File, error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// An importer resolves the imports of one package.
type importer struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

// Import returns a package that has already been checked.
func (i importer) Import(path string) (*types.Package, error) {
	if vendored, ok := i.vendored[path]; ok {
		path = vendored
	}
	pkg, ok := i.checked[path]
	if !ok {
		return nil, fmt.Errorf("go list has not listed %s", path)
	}
	return pkg, nil
}
