package command

import (
	"cmp"
	"slices"

	"github.com/residedb/reside/internal/ds/geohash"
	"github.com/residedb/reside/internal/ds/zset"
)

// finder collects the places in an area.
type finder struct {
	area  geohash.Area
	list  []Found
	order GeoOrder
	most  int  // how many are wanted
	any   bool // whichever are found first
	seen  int
	cut   bool    // some were found and are left out
	edge  float64 // how far away the last of the others is
}

// find is the members in the area, sorted as asked for.
func (a *GeoSearchArgs) find(z *zset.ZSet) []Found {
	f := finder{area: a.area(), order: a.Order, most: z.Len(), any: a.Any}
	if a.HasCount {
		f.most = int(min(a.Count, int64(f.most)))
		if a.Order == AsFound && !a.Any {
			f.order = NearestFirst
		}
	}
	return f.read(z)
}

// read looks at the parts of the sorted set that the area has to do with.
func (f *finder) read(z *zset.ZSet) []Found {
	var room [9]geohash.Range
	for _, r := range f.area.AppendRanges(room[:0]) {
		z.Each(z.CountBelow(r.From, false), true, func(e zset.Entry) bool {
			if f.any && len(f.list) == f.most || e.Score >= r.To {
				return false
			}
			f.look(e)
			return true
		})
	}
	f.trim()
	return f.list
}

// look takes a member in that is in the area and not farther away than enough others, or nearer.
func (f *finder) look(e zset.Entry) {
	at, meters, ok := f.area.Find(e.Score)
	if !ok || f.cut && (f.order == NearestFirst && meters >= f.edge || f.order == FarthestFirst && meters <= f.edge) {
		return
	}
	f.list = append(f.list, Found{Entry: e, At: at, Meters: meters, nth: f.seen})
	f.seen++
	if !f.any && len(f.list) > max(2*f.most, 64) {
		f.trim()
	}
}

// trim sorts what was found and leaves out what is too much.
func (f *finder) trim() {
	switch f.order {
	case NearestFirst:
		slices.SortFunc(f.list, func(a, b Found) int {
			return cmp.Or(cmp.Compare(a.Meters, b.Meters), a.nth-b.nth)
		})
	case FarthestFirst:
		slices.SortFunc(f.list, func(a, b Found) int {
			return cmp.Or(cmp.Compare(b.Meters, a.Meters), a.nth-b.nth)
		})
	}
	if len(f.list) <= f.most {
		return
	}
	f.list = f.list[:f.most]
	f.cut, f.edge = true, f.list[f.most-1].Meters
	if f.order == NearestFirst {
		f.area.Narrow(f.edge)
	}
}
