package command

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/ds/geohash"
	"github.com/residedb/reside/internal/ds/zset"
)

// A finder collects the members of a sorted set that lie within an area.
type finder struct {
	area    geohash.Area
	list    []GeoMatch
	order   GeoOrder
	limit   int  // the maximum number of results
	any     bool // ANY: stop at the first limit matches
	seen    int
	trimmed bool    // trim has dropped matches
	cutoff  float64 // if trimmed, the distance of the last retained match
}

// find returns the members of z within the search area, in the requested order.
func (a *GeoSearchArgs) find(z *zset.ZSet) []GeoMatch {
	f := finder{area: a.area(), order: a.Order, limit: z.Len(), any: a.Any}
	if a.HasCount {
		f.limit = int(min(a.Count, int64(f.limit)))
		if a.Order == Unsorted && !a.Any {
			f.order = NearestFirst
		}
	}
	return f.search(z)
}

// search scans the geohash ranges of z that cover the area, and returns the matches.
func (f *finder) search(z *zset.ZSet) []GeoMatch {
	var scratch [9]geohash.Range
	for _, r := range f.area.AppendRanges(scratch[:0]) {
		z.Each(z.CountBelow(r.From, false), true, func(e zset.Entry) bool {
			enough := f.any && len(f.list) == f.limit
			if enough || e.Score >= r.To {
				return false
			}
			f.consider(e)
			return true
		})
	}
	f.trim()
	return f.list
}

// consider adds e to the matches if it lies within the area and can still rank among the first f.limit results.
func (f *finder) consider(e zset.Entry) {
	at, meters, ok := f.area.Find(e.Score)
	if !ok {
		return
	}
	if f.trimmed {
		tooFar := f.order == NearestFirst && meters >= f.cutoff
		tooNear := f.order == FarthestFirst && meters <= f.cutoff
		if tooFar || tooNear {
			return
		}
	}
	f.list = append(f.list, GeoMatch{Entry: e, At: at, Meters: meters, seq: f.seen})
	f.seen++
	if !f.any && len(f.list) > max(2*f.limit, 64) {
		f.trim()
	}
}

// trim sorts the matches and drops all but the first f.limit.
func (f *finder) trim() {
	switch f.order {
	case NearestFirst:
		slices.SortFunc(f.list, func(a, b GeoMatch) int {
			return cmp.Or(cmp.Compare(a.Meters, b.Meters), a.seq-b.seq)
		})
	case FarthestFirst:
		slices.SortFunc(f.list, func(a, b GeoMatch) int {
			return cmp.Or(cmp.Compare(b.Meters, a.Meters), a.seq-b.seq)
		})
	}
	if len(f.list) <= f.limit {
		return
	}
	f.list = f.list[:f.limit]
	f.trimmed = true
	f.cutoff = f.list[f.limit-1].Meters
	if f.order == NearestFirst {
		f.area.Narrow(f.cutoff)
	}
}
