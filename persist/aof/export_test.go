package aof

import "github.com/residedb/reside/internal/persist/vfs"

// OpenIn is like Open but reads the file name in from, or the manifest if name is empty.
func OpenIn(from vfs.FS, name string, o Options) (*Reader, error) { return openIn(from, name, o) }
