package remote

import (
	"context"
	"log/slog"
	"slices"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
)

// logMissingLibraries warns if the source has function libraries that the destination lacks. They are not copied,
// because they belong to the whole server and not to one database.
func (c *copier) logMissingLibraries(ctx context.Context) {
	names, err := c.from.libraryNames(ctx)
	if err != nil || len(names) == 0 { // many servers lack or deny FUNCTION
		return
	}
	present, _ := c.to.libraryNames(ctx)
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(present, name) })
	if len(names) > 0 {
		c.warn("copy omits the source's function libraries", "libraries", names,
			"remedy", "load them into the destination with FUNCTION LOAD")
	}
}

// libraryNames returns the sorted names of the function libraries on all primaries.
func (s *servers) libraryNames(ctx context.Context) (names []string, err error) {
	// Do would count a refusal as a failed call of the program.
	v, err := s.dispatch(ctx, &command.Request{
		Info:     &command.Info{Name: "function|list"},
		DB:       s.opts.Database,
		Commands: [][][]byte{stringArgs("FUNCTION", "LIST")},
	})
	for _, library := range v.Elems {
		names = append(names, string(field(library, "library_name").Text))
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

// warn writes to the log of the source.
func (c *copier) warn(message string, args ...any) {
	client, _ := bridge.Target(c.from.store).Client()
	client.Log().Emit(message, slog.LevelWarn, message, args...)
	client.Log().FlushDefault()
}

// logWholeCopy warns that a large key cannot be sent in pieces.
func (c *copier) logWholeCopy() {
	c.warn("copy sends a large key whole, which blocks both servers", "remedy",
		"permit the key's scan command in the source, and its write command, scripts and RENAME in the destination")
}
