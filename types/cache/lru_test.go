package cache

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLRUListIgnoresUsesOfRemovedEntries(t *testing.T) {
	l := newLRUList()
	removed := l.pushFront(1)
	l.pushFront(2)
	l.remove(removed)
	l.moveToFront(removed, 1)
	l.moveToFront(removed, 0)
	require.Equal(t, []uint64{2}, l.hashes())

	require.Equal(t, removed, l.pushFront(3), "the node must be reused")
	l.pushFront(4)
	l.moveToFront(removed, 1)
	require.Equal(t, []uint64{4, 3, 2}, l.hashes())
}

func TestLRUListReleasesMemoryWhenEmpty(t *testing.T) {
	l := newLRUList()
	var nodes []uint32
	for hash := range uint64(1000) {
		nodes = append(nodes, l.pushFront(hash))
	}
	for _, i := range nodes {
		l.remove(i)
	}
	require.Equal(t, 1, cap(l.nodes))
	l.moveToFront(nodes[999], 999)
	require.Empty(t, l.hashes())
}
