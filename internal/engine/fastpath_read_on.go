//go:build amd64 && !race && !invariants

package engine

const optimisticReads = true
