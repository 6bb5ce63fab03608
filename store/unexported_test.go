package store_test

import (
	"context"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store"
)

// This file takes the place of an export_test.go. With any test file in package store, go test would compile each
// package that imports store, such as types, a second time.

// openIn opens a store on the file system fs.
func openIn(ctx context.Context, fs vfs.FS, o store.Options) (*store.Store, error) {
	return store.OpenContext(ctx, "", bridge.WithFS(o, fs))
}

// withStripes returns o for a store with n lock stripes.
func withStripes(o store.Options, n int) store.Options {
	bridge.OptionsOf(&o).Stripes = n
	return o
}
