package types

import (
	"context"
	"errors"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Other lengths in meters, as in types.Circle(5 * types.Kilometer).
const (
	Kilometer = 1000
	Mile      = 1609.34 // as Redis has it
	Foot      = 0.3048  // exactly
)

// Area is what Geo.Search looks through, and which of the places there it wants. Circle and Box
// make one:
//
//	types.Circle(500)                                       // all within 500 meters
//	types.Circle(5 * types.Kilometer).Nearest(10)
//	types.Box(20*types.Kilometer, 10*types.Kilometer)
type Area struct {
	box           bool
	width, height float64 // or the radius and nothing
	order         command.GeoOrder
	limited, any  bool
	limit         int64
}

// Circle is all within a radius in meters.
func Circle(radius float64) Area { return Area{width: radius} }

// Box is all that is not farther away than half of a width to the east or west, and half of a
// height to the north or south, in meters.
func Box(width, height float64) Area { return Area{box: true, width: width, height: height} }

// Nearest wants up to n places, the nearest first; all if n is 0.
func (a Area) Nearest(n int64) Area { return a.withOrder(command.NearestFirst, n) }

// Farthest wants up to n places, the farthest first; all if n is 0.
func (a Area) Farthest(n int64) Area { return a.withOrder(command.FarthestFirst, n) }

// Any wants up to n places, whichever are found first: the search ends there.
func (a Area) Any(n int64) Area {
	a = a.withOrder(command.AsFound, n)
	a.any = a.limited
	return a
}

func (a Area) withOrder(order command.GeoOrder, n int64) Area {
	a.order, a.limit, a.limited, a.any = order, n, n != 0, false
	return a
}

// args are the arguments of a search in the area, without its center.
func (a Area) args(key engine.Key) (command.GeoSearchArgs, error) {
	args := command.GeoSearchArgs{Key: key, Unit: command.Meters, InBox: a.box, InCircle: !a.box, Order: a.order, HasCount: a.limited, Any: a.any, Count: a.limit}
	if a.box {
		args.Width, args.Height = a.width, a.height
	} else {
		args.Radius = a.width
	}
	switch {
	case !(a.width >= 0) || !(a.height >= 0): // not NaN either
		return args, store.ErrInvalidLocation
	case a.limit < 0:
		return args, store.ErrCount
	}
	return args, nil
}

// argsAround is args for a search around a point.
func (a Area) argsAround(center Point, key engine.Key) (command.GeoSearchArgs, error) {
	args, err := a.args(key)
	if args.Here, args.FromHere = command.Point(center), true; err == nil && !args.Here.Valid() {
		err = store.ErrInvalidLocation
	}
	return args, err
}

// Nearby is a place that a search has found.
type Nearby[T any] struct {
	Location[T]
	Distance float64 // from the center, in meters
}

// Search returns the places in an area around a point, in no order unless the area has one.
// ErrInvalidLocation for a center that is not on the map or a size that is negative, ErrCount for a
// negative number of places. O(log n + m) for m places in the area and close to it.
//
// Redis: GEOSEARCH, GEORADIUS, GEORADIUS_RO
func (g Geo[T]) Search(ctx context.Context, center Point, in Area) ([]Nearby[T], error) {
	a, err := in.argsAround(center, g.key())
	if err != nil {
		return nil, err
	}
	return g.search(ctx, a)
}

// SearchAround is Search around a member, which is among the places that are found. With none it
// is not there.
//
// Redis: GEOSEARCH with FROMMEMBER; GEORADIUSBYMEMBER, GEORADIUSBYMEMBER_RO
func (g Geo[T]) SearchAround(ctx context.Context, member T, in Area) (list []Nearby[T], err error) {
	a, err := in.args(g.key())
	if err != nil {
		return nil, err
	}
	err = g.c().encode(member, func(b []byte) error {
		a.FromMember, a.Member = true, b
		list, err = g.search(ctx, a)
		return err
	})
	if errors.Is(err, command.ErrNoMember) {
		return nil, nil
	}
	return list, err
}

func (g Geo[T]) search(ctx context.Context, a command.GeoSearchArgs) ([]Nearby[T], error) {
	var got locationDecoder[T]
	err := command.Do(ctx, g.tgt, command.GeoSearch, g.key(), a, func(r command.GeoFound) error { return got.take(g.c(), r.Places) })
	if err != nil {
		return nil, err
	}
	got.finish(g.c())
	return withoutGaps(got.list, got.indexes), got.err
}

// StoreSearch makes the key hold the places of another one in an area around a point, whatever the
// key held, and returns how many there are; with none it is deleted. The errors are those of
// Search.
//
// Redis: GEOSEARCHSTORE
func (g Geo[T]) StoreSearch(ctx context.Context, src Geo[T], center Point, in Area) (int64, error) {
	a, err := in.argsAround(center, src.key())
	if err != nil {
		return 0, err
	}
	a.Dst, a.Stores = g.key(), true
	return command.ValueKeys(ctx, g.tgt, command.GeoSearchStore, []engine.Key{a.Dst, a.Key}, a)
}

// locationDecoder is listDecoder for places.
type locationDecoder[T any] struct {
	list   []Nearby[T]
	copies [][]byte
	buf    copyBuffer
	gaps
}

func (r *locationDecoder[T]) take(c *codec[T], found []command.Found) error {
	r.list = make([]Nearby[T], len(found))
	for i := range found {
		f, p := &found[i], &r.list[i]
		p.At, p.Distance = Point(f.At), f.Meters
		if c.decodesUnderLock() {
			p.Member = c.read(f.Member, i, &r.gaps)
		} else {
			r.copies = append(r.copies, r.buf.copy(c.format, f.Member))
		}
	}
	return nil
}

// finish decodes what a user's codec has to; the lock is free again.
func (r *locationDecoder[T]) finish(c *codec[T]) {
	for i, b := range r.copies {
		r.list[i].Member = c.read(b, i, &r.gaps)
	}
	r.copies = nil
	r.buf.free()
}
