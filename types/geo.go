package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// Geo is a key that holds places: different members of type T, each at a point of the earth.
// Points are kept to within 60 cm, as a sorted set of their geohashes. A key that loses its last
// member is gone.
type Geo[T any] struct{ handle }

func (g *Geo[T]) c() *codec[T] { return codecAt(&g.handle, 0, new(codec[T])) }

// NewGeo makes a handle for a key of a store or transaction.
func NewGeo[T any](db store.DB, key string) Geo[T] { return Geo[T]{open(db, key, codecBits[T]())} }

// NewGeoCodec is NewGeo with a codec of the caller's. Members are told apart by their bytes, so
// a codec must give a member the same bytes every time.
func NewGeoCodec[T any](db store.DB, key string, c Codec[T]) Geo[T] {
	return Geo[T]{openCodec(db, key, c)}
}

// In is the same handle inside a transaction.
func (g Geo[T]) In(tx store.DB) Geo[T] { return Geo[T]{g.in(tx)} }

// ZSet is the same key as a sorted set, to count its members or go through them. Their scores are
// the geohashes.
func (g Geo[T]) ZSet() ZSet[T] { return ZSet[T](g) }

// Point is a place on the earth in degrees, from -180 to 180 east and from about -85.05 to 85.05
// north: the poles are not on the map.
type Point struct {
	Lon float64 // longitude; west of Greenwich it is negative
	Lat float64 // latitude; south of the equator it is negative
}

// Location is a member and where it is.
type Location[T any] struct {
	Member T     // as the caller knows it
	At     Point // where it is
}

// Place is the former name of [Location].
//
// Deprecated: Use [Location].
type Place[T any] = Location[T]

// Add puts members at their places, or moves them there, and returns how many members are new.
// ErrInvalidLocation for a point that is not on the map, and nothing is added. O(log n) for each.
//
// Redis: GEOADD
func (g Geo[T]) Add(ctx context.Context, locations ...Location[T]) (added int64, err error) {
	added, _, err = g.AddWith(ctx, Always, locations...)
	return added, err
}

// AddWith is Add for members that are new, or for those that are there. It returns how many
// members are new and how many were moved. O(log n) for each.
//
// Redis: GEOADD with NX, XX, CH
func (g Geo[T]) AddWith(ctx context.Context, when Condition, locations ...Location[T]) (added, moved int64, err error) {
	if len(locations) == 0 {
		return 0, 0, ctx.Err()
	}
	members := make([]T, len(locations))
	a := command.GeoAddArgs{Key: g.key(), NX: when == IfAbsent, XX: when == IfPresent, Places: make([]command.Located, len(locations))}
	for i, p := range locations {
		if a.Places[i].At = command.Point(p.At); !a.Places[i].At.Valid() {
			return 0, 0, store.ErrInvalidLocation
		}
		members[i] = p.Member
	}
	err = g.c().encodeAll(members, func(parts [][]byte) error {
		for i, b := range parts {
			a.Places[i].Member = b
		}
		r, err := command.Value(ctx, g.tgt, command.GeoAdd, g.key(), a)
		added, moved = r.Added, r.Updated
		return err
	})
	return added, moved, err
}

// Remove takes members out and returns how many were there. O(log n) for each.
//
// Redis: ZREM
func (g Geo[T]) Remove(ctx context.Context, members ...T) (removed int64, err error) {
	return g.ZSet().Remove(ctx, members...)
}

// Position returns where a member is, which is near the point that it was added with; ok is false
// if it is not there. O(1).
//
// Redis: GEOPOS
func (g Geo[T]) Position(ctx context.Context, member T) (at Point, ok bool, err error) {
	list, err := g.Positions(ctx, member)
	if err != nil {
		return at, false, err
	}
	return list[0].V, list[0].OK, nil
}

// Positions returns where members are at one moment, in their order. O(1) for each.
//
// Redis: GEOPOS
func (g Geo[T]) Positions(ctx context.Context, members ...T) (list []Maybe[Point], err error) {
	if len(members) == 0 {
		return nil, ctx.Err()
	}
	err = g.c().encodeAll(members, func(parts [][]byte) error {
		r, err := command.Value(ctx, g.tgt, command.GeoPos, g.key(), command.MembersArgs{Key: g.key(), Members: parts})
		for _, p := range r {
			list = append(list, Maybe[Point]{Point(p.At), p.OK})
		}
		return err
	})
	return list, err
}

// Hash returns the geohash of a member, 11 letters that other programs understand; ok is false if
// it is not there. O(1).
//
// Redis: GEOHASH
func (g Geo[T]) Hash(ctx context.Context, member T) (hash string, ok bool, err error) {
	err = g.c().encode(member, func(b []byte) error {
		r, err := command.Value(ctx, g.tgt, command.GeoHash, g.key(), command.MembersArgs{Key: g.key(), Members: [][]byte{b}})
		if err == nil && r[0] != nil {
			hash, ok = string(r[0]), true
		}
		return err
	})
	return hash, ok, err
}

// Distance is how many meters two members are apart; ok is false if one of them is not there. The
// earth is taken for a ball, which is wrong by up to 0.5%. O(1).
//
// Redis: GEODIST
func (g Geo[T]) Distance(ctx context.Context, a, b T) (meters float64, ok bool, err error) {
	err = encodePair(g.c(), a, g.c(), b, func(parts [][]byte) error {
		r, err := command.Value(ctx, g.tgt, command.GeoDist, g.key(), command.GeoDistArgs{Key: g.key(), A: parts[0], B: parts[1]})
		meters, ok = r.F, r.OK
		return err
	})
	return meters, ok, err
}
