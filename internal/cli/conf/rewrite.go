package conf

import (
	"io"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/file"
)

// Rewrite atomically sets the directives in changed in the file at path. It preserves all other lines, the file's
// mode and owner, and included files. nameOf returns the name under which a line appears in changed.
func Rewrite(path string, changed map[string]string, nameOf func(Line) string) error {
	lines, err := readLines(path, nil)
	if err != nil || len(changed) == 0 {
		return err
	}
	var settings []redisconf.Setting
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		settings = append(settings, redisconf.Setting{Name: name, Value: changed[name]})
	}
	r := redisconf.Rewriter{Name: func(d redisconf.Directive) string { return nameOf(Line{Name: d.Name, Args: d.Args}) }}
	return file.Save(path, nil, func(w io.Writer) error {
		_, err := io.WriteString(w, r.Rewrite(lines, settings))
		return err
	})
}
