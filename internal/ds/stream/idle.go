package stream

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/ds/btreeref"
)

// This file orders pending entries by delivery time, for XNACK and the CLAIM option of XREADGROUP.
//
// A released entry is pending but has no owner. Its Time is far in the past, and increases with each release, so
// released entries precede all others, in the order of their release.

const (
	noOwner      = -1       // Pending.consumer of a released entry
	firstRelease = -1 << 60 // Pending.Time of a group's first released entry
)

// StandInConsumer owns the released entries in the formats and commands of Redis versions that lack XNACK.
const StandInConsumer = "reside:nacked"

// Released reports whether the entry was returned to its group with XNACK, and has not been claimed since.
func (p Pending) Released() bool { return p.consumer == noOwner }

// Delivered returns the time of the last delivery as Redis reports it, which is 0 for a released entry.
func (p Pending) Delivered() int64 {
	if p.Released() {
		return 0
	}
	return p.Time
}

// Released returns the number of released entries.
func (g *Group) Released() int { return g.released }

// Release makes the entry with the given ID pending without an owner, with the given delivery count. It follows the
// entries that were released earlier.
func (s *Stream) Release(g *Group, id ID, count int64) {
	s.Deliver(g, nil, Pending{ID: id, Time: firstRelease + g.releases, Count: count})
	g.releases++
}

// ReleasedEntries returns the released entries in the order of their release.
func (g *Group) ReleasedEntries() []Pending {
	all := make([]Pending, 0, g.released)
	g.Each(ID{}, func(p Pending) bool {
		if p.Released() {
			all = append(all, p)
		}
		return len(all) < g.released
	})
	slices.SortFunc(all, func(a, b Pending) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

// timeItem is an item of Group.byTime.
type timeItem struct {
	time int64
	id   ID
}

// timeItemSize is the heap memory of a timeItem in a tree whose nodes are half full.
const timeItemSize = 56

// IndexedByTime reports whether IndexByTime has been called for the group.
//
//go:noinline
func (g *Group) IndexedByTime() bool { return btreeref.Get(g.byTime) != nil }

// IndexByTime builds the index that EachIdle needs, which is maintained from then on. Groups that are never read with
// CLAIM do not pay for it. The index is not serialized. O(n log n) for n pending entries.
func (s *Stream) IndexByTime(g *Group) {
	s.count(g, -1)
	g.byTime = treeOf(func(a, b timeItem) bool { return a.time < b.time || (a.time == b.time && a.id.Before(b.id)) })
	g.Each(ID{}, func(p Pending) bool {
		g.indexTime(p)
		return true
	})
	s.count(g, 1)
}

func (g *Group) indexTime(p Pending) {
	if t := btreeref.Get(g.byTime); t != nil {
		t.ReplaceOrInsert(timeItem{p.Time, p.ID})
	}
}

func (g *Group) unindexTime(p Pending) {
	if t := btreeref.Get(g.byTime); t != nil {
		t.Delete(timeItem{p.Time, p.ID})
	}
}

// EachIdle calls fn with the pending entries until it returns false: first the released ones, and then the others by
// delivery time and ID. The group must have been indexed with IndexByTime.
//
//go:noinline
func (g *Group) EachIdle(fn func(p Pending) bool) {
	btreeref.Get(g.byTime).Ascend(func(item timeItem) bool {
		p, _ := g.Find(item.id)
		return fn(p)
	})
}
