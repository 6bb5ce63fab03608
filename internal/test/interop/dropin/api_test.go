package dropin

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	originalPath = "github.com/alicebob/miniredis/v2"
	rootPath     = "github.com/residedb/reside"
	ourPath      = rootPath + "/store/miniredis"
)

func TestSameAPI(t *testing.T) {
	for _, pkg := range []string{"", "/server", "/proto"} {
		want := api(t, originalPath+pkg)
		require.Greater(t, len(want), 25)
		require.ElementsMatch(t, want, api(t, ourPath+pkg))
	}
}

// api returns a line for each exported name of a package, including types, fields, methods and constant values.
func api(t *testing.T, path string) (lines []string) {
	pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(goTool(t, ".", nil, "list", "-export", "-f", "{{.Export}}", path))
	}).Import(path)
	require.NoError(t, err)
	for _, name := range pkg.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch o := pkg.Scope().Lookup(name).(type) {
		case *types.TypeName:
			lines = append(lines, members(name, o.Type())...)
		case *types.Const:
			lines = append(lines, "const "+name+" "+typeString(o.Type())+o.Val().String())
		case *types.Var:
			lines = append(lines, "var "+name+" "+typeString(o.Type()))
		default:
			lines = append(lines, name+" "+typeString(o.Type()))
		}
	}
	return lines
}

func members(name string, of types.Type) (lines []string) {
	s, ok := of.Underlying().(*types.Struct)
	if !ok {
		return []string{"type " + name + " " + typeString(of.Underlying())}
	}
	fields := "struct " + name
	for f := range s.Fields() {
		if f.Exported() {
			fields += "; " + f.Name() + " " + typeString(f.Type())
		}
	}
	for m := range types.NewMethodSet(types.NewPointer(of)).Methods() {
		if m.Obj().Exported() {
			lines = append(lines, name+"."+m.Obj().Name()+" "+typeString(m.Type()))
		}
	}
	return append(lines, fields)
}

var (
	parameter = regexp.MustCompile(`(\(|, )\w+ `)
	oneResult = regexp.MustCompile(`\) \(([^,]+)\)$`)
)

// typeString formats a type without parameter names, and without package qualifiers outside the standard library.
func typeString(of types.Type) string {
	text := types.TypeString(of, func(p *types.Package) string {
		if strings.Contains(p.Path(), ".") {
			return ""
		}
		return p.Path()
	})
	text = parameter.ReplaceAllString(strings.ReplaceAll(text, "interface{}", "any"), "$1")
	return oneResult.ReplaceAllString(text, ") $1")
}
