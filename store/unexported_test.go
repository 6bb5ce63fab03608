package store_test

import (
	"context"
	_ "unsafe" // for go:linkname

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/store"
)

// This file takes the place of an export_test.go. With any test file in package store, go test would compile each
// package that imports store, such as types, a second time.

// openIn opens a store on the file system fs. Its signature must match the one in open.go.
//
//go:linkname openIn github.com/residedb/reside/store.openIn
func openIn(ctx context.Context, fs vfs.FS, o store.Options) (*store.Store, error)

// withStripes returns o for a store with n lock stripes.
func withStripes(o store.Options, n int) store.Options {
	bridge.OptionsOf(&o).Stripes = n
	return o
}
