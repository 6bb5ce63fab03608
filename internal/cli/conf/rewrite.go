package conf

import (
	"io"
	"maps"
	"slices"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/file"
)

// Rewrite atomically updates the configuration file at path with the directives in the map changed. It preserves
// all other lines, the file's mode and owner, and included files. The callback nameOf returns the map key that
// corresponds to a line of the file.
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
