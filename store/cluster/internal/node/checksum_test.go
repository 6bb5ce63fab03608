package node

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/residedb/reside/store/cluster/internal/protocol"
)

func sumsFrom(term, index uint64) *checksums {
	return newChecksums(entryID{term, index}, protocol.History{})
}

// extend adds count entries with the given term and data.
func (c *checksums) extend(term uint64, count int, data string) *checksums {
	for range count {
		c.add(&pb.Entry{Index: new(c.last.Index + 1), Term: new(term), Data: []byte(data)})
	}
	return c
}

func TestChecksumsCompareIdenticalRanges(t *testing.T) {
	const many = 3 * recentSums
	prefix := func() *checksums { return sumsFrom(1, 1).extend(2, 9, "a").extend(3, 1, "") }
	for name, test := range map[string]struct {
		other   *checksums
		differs bool
	}{
		"empty":                   {new(checksums), false},
		"shorter":                 {prefix(), false},
		"much longer":             {prefix().extend(3, many, "a").extend(4, many, "b"), false},
		"later start":             {sumsFrom(2, 5).extend(2, 5, "a").extend(3, 1, "").extend(3, 3, "a"), false},
		"no overlap":              {sumsFrom(3, 100).extend(3, 5, "b"), false},
		"reused term":             {prefix().extend(3, 9, "b"), true},
		"reused term, long ago":   {prefix().extend(3, many, "b").extend(4, many, "b"), true},
		"later term, long ago":    {prefix().extend(3, 5, "a").extend(4, many, "a"), true},
		"earlier term":            {sumsFrom(2, 100), true},
		"one entry":               {prefix().extend(3, 4, "a").extend(3, 1, "b").extend(3, 20, "a"), true},
		"later start, other data": {sumsFrom(3, 14).extend(3, 3, "b"), true},
	} {
		own := prefix().extend(3, 9, "a")
		for _, pair := range [][2]*checksums{{own, test.other}, {test.other, own}} {
			h := pair[1].history(pair[0].start, pair[0].last.Index)
			require.Equal(t, test.differs, pair[0].contradicts(h.Start, h.Checksums...), name)
		}
	}
}

func TestChecksumsAreBounded(t *testing.T) {
	c := sumsFrom(1, 1)
	for term := range uint64(500) {
		c.extend(term+2, 20, "a")
	}
	h := c.history(c.last.Index-2, c.last.Index-1)
	require.Len(t, c.recent, recentSums)
	require.Len(t, protocol.DecodeHistory(h.Encode()).Checksums, protocol.MaxChecksums)
	require.Equal(t, c.last, h.Last())
}

func TestHistoryOfAnotherSnapshotIsIgnored(t *testing.T) {
	for name, change := range map[string]func(*group){
		"none":   func(*group) {},
		"member": func(g *group) { g.member++ },
		"epoch":  func(g *group) { g.epoch++ },
		"index":  func(g *group) { g.applied.index++ },
		"term":   func(g *group) { g.applied.term++ },
	} {
		g := &group{member: 7, applied: entryID{2, 10}}
		h := g.bind(sumsFrom(1, 1).extend(2, 9, "a").history(0, 0))
		change(g)
		g.restoreHistory(h)
		require.Equal(t, name == "none", g.sums.start == 1, name)
	}
}

func TestEntryHashIsStable(t *testing.T) {
	e := &pb.Entry{Index: new(uint64(5)), Term: new(uint64(3)), Type: new(pb.EntryConfChangeV2), Data: []byte("data")}
	require.Equal(t, "58eb61e4baff48c4", fmt.Sprintf("%x", hashEntry(e)))
}

func TestChecksumsDoNotAllocate(t *testing.T) {
	c := sumsFrom(1, 1).extend(2, recentSums, "a")
	e := &pb.Entry{Index: new(c.last.Index), Term: new(uint64(2)), Data: make([]byte, 100)}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		*e.Index++
		c.add(e)
		c.contradicts(c.start, c.last)
	}))
}

func BenchmarkChecksum(b *testing.B) {
	for _, size := range []int{64, 4 << 10, 1 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			c := sumsFrom(1, 1)
			e := &pb.Entry{Index: new(uint64(1)), Term: new(uint64(2)), Data: make([]byte, size)}
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				*e.Index++
				c.add(e)
			}
		})
	}
}
