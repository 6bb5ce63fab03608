// Package prefetch asks the processor to load memory into its cache, so that several cache misses overlap.
//
// Unlike a load, a prefetch does not delay the instructions after it, and cannot fault or race with a write. On
// processors other than amd64 and arm64, the functions do nothing.
package prefetch

import "unsafe"

// Value prefetches the first cache line of *p.
func Value[T any](p *T) { lines(unsafe.Pointer(p), 1) }

// Range prefetches the n bytes at p. They may extend past the end of *p.
func Range[T any](p *T, n int) { lines(unsafe.Pointer(p), n) }
