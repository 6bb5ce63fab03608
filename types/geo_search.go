package types

import (
	"context"
	"errors"
	"reflect"
	"unsafe"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// Units of length in meters, for expressions such as types.Circle(5 * types.Kilometer).
const (
	Kilometer = 1000
	Mile      = 1609.34 // Redis's value
	Foot      = 0.3048  // exact
)

// An Area is the shape that Geo.Search searches, with the order and number of results. Circle and Box create one:
//
//	types.Circle(500)                             // everything within 500 meters
//	types.Circle(5 * types.Kilometer).Nearest(10) // the ten nearest within 5 km
//	types.Box(20*types.Kilometer, 10*types.Kilometer)
type Area struct {
	box           bool
	width, height float64 // for a circle, width is the radius
	order         command.GeoOrder
	limited, any  bool
	limit         int64
}

// Circle returns the area within radius meters of the center.
func Circle(radius float64) Area { return Area{width: radius} }

// Box returns the area that extends width/2 meters east and west of the center, and height/2 meters north and
// south.
func Box(width, height float64) Area { return Area{box: true, width: width, height: height} }

// Nearest limits the search to the n nearest locations, nearest first. If n is 0, there is no limit.
func (a Area) Nearest(n int64) Area { return a.withOrder(command.NearestFirst, n) }

// Farthest limits the search to the n farthest locations, farthest first. If n is 0, there is no limit.
func (a Area) Farthest(n int64) Area { return a.withOrder(command.FarthestFirst, n) }

// Any stops the search as soon as it has found n locations, which need not be the nearest.
func (a Area) Any(n int64) Area {
	a = a.withOrder(command.Unsorted, n)
	a.any = a.limited
	return a
}

func (a Area) withOrder(order command.GeoOrder, n int64) Area {
	a.order = order
	a.limit = n
	a.limited = n != 0
	a.any = false
	return a
}

// args validates the area and returns the GEOSEARCH arguments for it. The caller must still set the center.
func (a Area) args(key engine.Key) (command.GeoSearchArgs, error) {
	args := command.GeoSearchArgs{
		Key:      key,
		Unit:     command.Meters,
		InBox:    a.box,
		InCircle: !a.box,
		Order:    a.order,
		HasCount: a.limited,
		Any:      a.any,
		Count:    a.limit,
	}
	if a.box {
		args.Width = a.width
		args.Height = a.height
	} else {
		args.Radius = a.width
	}
	switch {
	case !(a.width >= 0) || !(a.height >= 0): // also rejects NaN
		return args, store.ErrInvalidLocation
	case a.limit < 0:
		return args, store.ErrCount
	}
	return args, nil
}

// argsAround validates the area and center, and returns the GEOSEARCH arguments for a search of key around center.
func (a Area) argsAround(center Point, key engine.Key) (command.GeoSearchArgs, error) {
	args, err := a.args(key)
	args.Center = command.Point(center)
	args.FromPoint = true
	if err == nil && !args.Center.Valid() {
		err = store.ErrInvalidLocation
	}
	return args, err
}

// A Nearby is a location found by a search.
type Nearby[T any] struct {
	// The tags give a stream entry the field Place, and keep Member and At inlined in JSON and Text.
	Location[T] `json:"" msgpack:"Place"`
	Distance    float64 // from the center, in meters
}

// Search returns the locations in an area around center. They are unordered unless the area specifies an order.
// Search returns ErrInvalidLocation if center is out of range or a size is negative, and ErrCount if the limit is
// negative. O(log n + m), for m locations in or near the area.
//
// Redis: GEOSEARCH, GEORADIUS, GEORADIUS_RO
func (g Geo[T]) Search(ctx context.Context, center Point, in Area) ([]Nearby[T], error) {
	d := nearbyDecoder[T]{batch: batchDecoder{codec: codecOf[T](&g.raw)}}
	return d.finish(geosearch(ctx, &g.raw, center, in, d.take))
}

func geosearch(ctx context.Context, h *rawHandle, center Point, in Area, take func(command.GeoResult) error) error {
	a, err := in.argsAround(center, h.key())
	if err != nil {
		return err
	}
	return command.Do(ctx, h.tgt, command.GeoSearch, h.key(), a, take)
}

// SearchAround is like Search, but uses the position of a member as the center. That member is itself within the
// area. The result is empty if the member does not exist.
//
// Redis: GEOSEARCH with FROMMEMBER; GEORADIUSBYMEMBER, GEORADIUSBYMEMBER_RO
func (g Geo[T]) SearchAround(ctx context.Context, member T, in Area) (list []Nearby[T], err error) {
	d := nearbyDecoder[T]{batch: batchDecoder{codec: codecOf[T](&g.raw)}}
	return d.finish(geosearchFromMember(ctx, &g.raw, encode(lookupCodecOf[T](&g.raw), member), in, d.take))
}

func geosearchFromMember(
	ctx context.Context, h *rawHandle, member operand, in Area, take func(command.GeoResult) error,
) error {
	a, err := in.args(h.key())
	if err != nil {
		member.free()
		return err
	}
	a.FromMember = true
	_, err = withMember(ctx, h, engine.ZSet, reads, member, func(at *command.Target) (any, int, error) {
		a.Member = member.name()
		err := command.Do(ctx, at, command.GeoSearch, h.key(), a, take)
		if errors.Is(err, command.ErrNoMember) {
			return nil, 1, nil
		}
		return nil, 0, err
	})
	return err
}

// StoreSearch searches src as Search does and stores the locations found at the receiver's key, overwriting any
// value there. It returns their number. If there are none, the key is deleted. The errors are those of Search.
// O(log n + m), plus O(log m) for each of the m locations stored.
//
// Redis: GEOSEARCHSTORE
func (g Geo[T]) StoreSearch(ctx context.Context, src Geo[T], center Point, in Area) (int64, error) {
	return geosearchstore(ctx, &g.raw, &src.raw, center, in)
}

func geosearchstore(ctx context.Context, h *rawHandle, src *rawHandle, center Point, in Area) (int64, error) {
	a, err := in.argsAround(center, src.key())
	if err != nil {
		return 0, err
	}
	a.Dst = h.key()
	a.Stores = true
	return command.ValueKeys(ctx, h.tgt.With(src.tgt), command.GeoSearchStore, []engine.Key{a.Dst, a.Key}, a)
}

// A nearbyDecoder decodes the results of a search; see batchDecoder.
type nearbyDecoder[T any] struct {
	batch batchDecoder
	list  []Nearby[T]
}

func (d *nearbyDecoder[T]) take(r command.GeoResult) error {
	d.list = make([]Nearby[T], len(r.Matches))
	d.batch.begin(len(r.Matches))
	for i := range r.Matches {
		match := &r.Matches[i]
		d.list[i].At = Point(match.At)
		d.list[i].Distance = match.Meters
		d.batch.add(i, match.Member, unsafe.Pointer(&d.list[i].Member))
	}
	return nil
}

// finish returns the locations whose members could be decoded.
func (d *nearbyDecoder[T]) finish(commandErr error) ([]Nearby[T], error) {
	if commandErr != nil {
		return nil, commandErr
	}
	for i := range d.batch.copies {
		d.list[i].Member = decodeCopy[T](&d.batch, i)
	}
	return withoutGaps(d.list, d.batch.gaps), d.batch.end(reflect.TypeFor[T](), nil)
}
