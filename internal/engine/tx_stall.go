package engine

// This file predicts delays that a context cannot interrupt, for a caller that would rather use another goroutine.

// CountWholeStore adds delta to the number of commands that lock all stripes, or are about to.
func (e *Engine) CountWholeStore(delta int64) { e.wholeStore.Add(delta) }

// maxQuickEviction is the most bytes that are evicted in about the time of a large read.
const maxQuickEviction = largeReadBytes

// Stalled reports whether even a short command may now take long: another command holds all stripes, or much data has
// to be evicted first.
func (e *Engine) Stalled() bool {
	if e.wholeStore.Load() > 0 {
		return true
	}
	limit := e.config.Load().MaxMemory
	return limit != 0 && e.Memory()-limit > maxQuickEviction
}
