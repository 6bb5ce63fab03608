//go:build amd64 && !race && !lockedreads

package cache

// seqlocks reports whether this build may change an entry that a reader is copying.
const seqlocks = true
