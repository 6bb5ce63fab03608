//go:build (amd64 || arm64) && !purego

package prefetch

import "unsafe"

// lines prefetches the cache lines that contain the n bytes at p.
//
//go:noescape
func lines(p unsafe.Pointer, n int)
