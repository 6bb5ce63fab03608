package tinylfu

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// TestGhostReplacement fills one bucket and checks that the oldest of equally frequent ghosts is replaced while a
// more frequent one stays.
func TestGhostReplacement(t *testing.T) {
	u := new(Frequency)
	const keys = 1
	hash := func(i int) uint64 { return uint64(i) }
	u.AddGhost(hash(0), u.Stamp(9), keys)
	for i := range 40 {
		u.time += 1 << (32 + ghostTicks)
		u.AddGhost(hash(i+1), u.Stamp(1), keys)
	}
	require.EqualValues(t, 9, u.TakeGhost(hash(0)))
	for i := range 40 {
		want := uint32(1)
		if i < 40-len(bucket{})+1 {
			want = 0
		}
		require.Equal(t, want, u.TakeGhost(hash(i+1)), i)
	}
	u.AddGhost(hash(1), u.Stamp(0), keys)
	require.Zero(t, u.TakeGhost(hash(1)))
}

// TestFutureStamps checks that a stamp slightly in the future, from a shard whose clock is ahead, has age zero, and
// that one far in the future, from another policy, counts as a single access.
func TestFutureStamps(t *testing.T) {
	u := &Frequency{time: 1000 << 32}
	require.Zero(t, u.Age(1001<<8))
	require.EqualValues(t, 7, u.Count(2000<<8|7))
	require.EqualValues(t, 1, u.Count(3000<<8|7))
	require.EqualValues(t, 10, u.Age(990<<8))
	u.time = 1<<(24+32) - 1
	access := u.Stamp(3)
	u.time += 2 << 32
	require.EqualValues(t, 2, u.Age(access), "the age must be correct when the 24-bit tick wraps around")
}

func TestGhostsDecay(t *testing.T) {
	u := new(Frequency)
	u.AddGhost(1, u.Stamp(100), 1)
	u.time += 2 << (halvingTick + 32)
	require.EqualValues(t, 25, u.TakeGhost(1))
	require.Zero(t, u.TakeGhost(1))
}

func TestFrequentGhostsNotReplaced(t *testing.T) {
	u := new(Frequency)
	for i := range uint64(len(bucket{})) {
		u.AddGhost(i+1, u.Stamp(9), 1)
	}
	u.AddGhost(100, u.Stamp(1), 1)
	require.Zero(t, u.TakeGhost(100))
	for i := range uint64(len(bucket{})) {
		require.EqualValues(t, 9, u.TakeGhost(i+1))
	}
}

func TestGhostTableScalesWithKeys(t *testing.T) {
	u := new(Frequency)
	for _, keys := range []int{10, 10_000, 10} {
		u.AddGhost(1, u.Stamp(1), keys)
		want := 2*keys/len(bucket{}) + 1
		require.LessOrEqual(t, len(u.ghosts), 4*want)
		require.GreaterOrEqual(t, len(u.ghosts), want/2)
	}
}

func TestScoreBreaksTiesByAge(t *testing.T) {
	u := new(Frequency)
	old := u.Stamp(3)
	u.time += 5 << 32
	require.Greater(t, u.Score(old), u.Score(u.Stamp(3)))
}

// TestGhostsAreBounded checks that the ghost table takes 8 bytes per key.
func TestGhostsAreBounded(t *testing.T) {
	require.Zero(t, unsafe.Sizeof(Frequency{})%64, "the size of Frequency must be a multiple of the cache line size")
	const n = 20_000
	u := new(Frequency)
	for i := range uint64(n) {
		u.AddGhost(i*0x9e3779b97f4a7c15, u.Stamp(1), n)
		u.Added(n)
	}
	size := float64(len(u.ghosts)) * float64(unsafe.Sizeof(bucket{}))
	require.InEpsilon(t, 8*n, size, 0.01)
}
