//go:build !invariants

// Package invariants enables checks that are too expensive for normal builds. With `-tags invariants`, buffers are
// overwritten when they become invalid, and contracts between packages are verified and panic when violated.
// Without the tag the checks compile to nothing.
package invariants

// Enabled reports whether the invariants build tag is set.
const Enabled = false
