package engine

import "slices"

// Imports records which data files of Redis the engine's data has come from. Snapshots carry it. The zero value means
// none.
type Imports struct {
	// Hashes identifies the files, oldest first.
	Hashes []uint64
	// Before is the time, in Unix ms, of a snapshot without such a record from which the data has come, or 0. Any file
	// that is older may have been imported.
	Before int64
}

// maxImports limits the size of a snapshot's header.
const maxImports = 64

// Imports returns the engine's record of imports. The caller must not modify its hashes.
func (e *Engine) Imports() Imports {
	if imports := e.imports.Load(); imports != nil {
		return *imports
	}
	return Imports{}
}

// SetImports replaces the record of imports. There must be no concurrent call of it or of SwapData.
func (e *Engine) SetImports(imports Imports) { e.imports.Store(&imports) }

// With returns the union of two records.
func (i Imports) With(other Imports) Imports {
	isRepeated := func(hash uint64) bool { return slices.Contains(other.Hashes, hash) }
	hashes := append(slices.DeleteFunc(slices.Clone(i.Hashes), isRepeated), other.Hashes...)
	return Imports{Hashes: hashes[max(0, len(hashes)-maxImports):], Before: max(i.Before, other.Before)}
}
