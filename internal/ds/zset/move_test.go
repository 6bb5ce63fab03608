package zset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/ds/slab"
	"github.com/residedb/reside/internal/test/testenv"
)

// nameOf returns the name of member i. Every third name is too long to be stored inline in a leaf, and those share
// a prefix.
func nameOf(i int) string {
	if i%3 == 0 {
		return fmt.Sprintf("a longer member %d", i)
	}
	return fmt.Sprintf("a member %d", i)
}

// shrinking returns a sorted set of n members and its model. Many members share each score, so ordering has to
// compare their names.
func shrinking(n int) (*ZSet, twin) {
	z, m := new(ZSet), twin{}
	for i := range n {
		member := nameOf(i * 7919 % n)
		m[member] = float64(i % 50)
		z.Put([]byte(member), m[member], DefaultLimits())
	}
	return z, m
}

// remove removes members from z and m until left remain.
func remove(z *ZSet, m twin, left int) {
	for member := range m {
		if len(m) == left {
			return
		}
		z.Remove([]byte(member))
		delete(m, member)
	}
}

// TestOrderSurvivesCompaction removes enough members to trigger heap compaction and checks the order while it runs.
func TestOrderSurvivesCompaction(t *testing.T) {
	testenv.Slow(t)
	z, m := shrinking(30_000)
	moved, follow := 0, z.big.names.Moved
	z.big.names.Moved = func(from, to slab.Ref) {
		moved++
		follow(from, to)
	}
	for left := 28_000; left > 1000; left -= 1000 {
		remove(z, m, left)
		if left <= 10_000 {
			check(t, z, m)
		}
	}
	require.Greater(t, moved, 1000)
}

// TestClonesAreIndependent modifies a set and its clones, including clones made during compaction.
func TestClonesAreIndependent(t *testing.T) {
	testenv.Slow(t)
	z, m := shrinking(20_000)
	r := rand.New(rand.NewPCG(1, 1))
	for left := 20_000; left > 2000; left -= 3000 {
		remove(z, m, left)
		c, cm := z.Clone(), maps.Clone(m)
		for range 2000 {
			member := nameOf(r.IntN(20_000))
			cm[member] = float64(r.IntN(50))
			c.Put([]byte(member), cm[member], DefaultLimits())
		}
		remove(c, cm, 1000)
		check(t, c, cm)
		check(t, z, m)
	}
}

// TestBytesTracksMembers checks that Bytes grows and shrinks with the number of members.
func TestBytesTracksMembers(t *testing.T) {
	z, m := shrinking(50_000)
	each := float64(z.Bytes()) / 50_000
	require.InDelta(t, 72, each, 12, "unexpected bytes per member")
	remove(z, m, 200)
	require.Less(t, z.Bytes(), int64(300_000), "the set must release memory when it shrinks to 200 members")
	remove(z, m, 0)
	require.Less(t, z.Bytes(), int64(1000))
}

// TestSmallScoreChanges makes score changes that keep a member in its leaf or move it to a neighbor, including for
// the first and last members.
func TestSmallScoreChanges(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 7))
	z, m := new(ZSet), twin{}
	for i := range 5000 {
		m[nameOf(i)] = float64(10 * i)
		z.Put([]byte(nameOf(i)), float64(10*i), DefaultLimits())
	}
	for range 5 {
		for range 4000 {
			member := nameOf([]int{0, 4999, r.IntN(5000)}[r.IntN(3)])
			m[member] += float64(r.IntN(401) - 200)
			z.Put([]byte(member), m[member], DefaultLimits())
		}
		check(t, z, m)
	}
}
