//go:build amd64 && !race && !invariants && !lockedreads

package engine

// OptimisticReads reports whether this build reads short strings without locking.
const OptimisticReads = true
