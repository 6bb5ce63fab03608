package conf

import (
	"io"

	"github.com/residedb/reside/internal/base/redisconf"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/server"
)

// Rewrite atomically updates the configuration file at path with the given settings. It preserves
// all other lines, the file's mode and owner, and included files.
func Rewrite(path string, settings []redisconf.Setting) error {
	text, err := file.ReadText(path, nil)
	if err != nil || len(settings) == 0 {
		return err
	}
	r := redisconf.Rewriter{Name: server.DirectiveName}
	return file.Save(path, nil, func(w io.Writer) error {
		_, err := io.WriteString(w, r.Rewrite(redisconf.SplitLines(string(text)), settings))
		return err
	})
}
