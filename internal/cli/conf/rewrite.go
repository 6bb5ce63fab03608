package conf

import (
	"io"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/file"
)

// Rewrite atomically updates the configuration file at path with the given settings. It preserves
// all other lines, the file's mode and owner, and included files. The callback nameOf returns the name of the
// setting that replaces a line of the file.
func Rewrite(path string, settings []redisconf.Setting, nameOf func(Line) string) error {
	lines, err := readLines(path, nil)
	if err != nil || len(settings) == 0 {
		return err
	}
	r := redisconf.Rewriter{Name: func(d redisconf.Directive) string { return nameOf(Line{Name: d.Name, Args: d.Args}) }}
	return file.Save(path, nil, func(w io.Writer) error {
		_, err := io.WriteString(w, r.Rewrite(lines, settings))
		return err
	})
}
