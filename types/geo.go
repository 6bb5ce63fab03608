package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/store"
)

// A Geo is a handle for a key that holds a geospatial index: distinct members of type T, each at a point on the
// earth. The index is a sorted set whose scores are geohashes, which are accurate to 60 cm. The key is deleted when
// its last member is removed.
type Geo[T any] struct{ handle }

func (g *Geo[T]) c() *codec[T] { return codecAt(&g.handle, 0, new(codec[T])) }

// NewGeo returns a handle for the given key in db, which is a store or a transaction.
func NewGeo[T any](db store.DB, key string) Geo[T] { return Geo[T]{open(db, key, codecBits[T]())} }

// NewGeoCodec is like NewGeo, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewGeoCodec[T any](db store.DB, key string, c Codec[T]) Geo[T] {
	return Geo[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (g Geo[T]) In(tx store.DB) Geo[T] { return Geo[T]{g.in(tx)} }

// ZSet returns a handle for the same key as a sorted set, for counting or iterating over the members. Their scores
// are geohashes.
func (g Geo[T]) ZSet() ZSet[T] { return ZSet[T](g) }

// A Point is a position on the earth, in degrees. The longitude must be between -180 and 180, and the latitude
// between about -85.05 and 85.05; the polar regions cannot be indexed.
type Point struct {
	Lon float64 // longitude; negative west of Greenwich
	Lat float64 // latitude; negative south of the equator
}

// A Location is a member of a Geo and its position. Its fields are:
//
//	Member T     // the decoded member
//	At     Point // the member's position
type Location[T any] = Place[T]

// Place is the former name of [Location].
//
// Deprecated: Use [Location].
type Place[T any] struct {
	Member T     // the decoded member
	At     Point // the member's position
}

// Add adds members at the given positions, moving those that exist, and returns the number of new members. If a
// point is out of range, it adds nothing and returns ErrInvalidLocation. O(log n) per member.
//
// Redis: GEOADD
func (g Geo[T]) Add(ctx context.Context, locations ...Location[T]) (added int64, err error) {
	added, _, err = g.AddWith(ctx, Always, locations...)
	return added, err
}

// AddWith is like Add, but can be restricted to new or to existing members. It returns the numbers of members that
// were added and moved. O(log n) per member.
//
// Redis: GEOADD with NX, XX, CH
func (g Geo[T]) AddWith(ctx context.Context, when Condition, locations ...Location[T]) (added, moved int64, err error) {
	if len(locations) == 0 {
		return 0, 0, ctx.Err()
	}
	members := make([]T, len(locations))
	a := command.GeoAddArgs{Key: g.key(), NX: when == IfAbsent, XX: when == IfPresent, Members: make([]command.GeoMember, len(locations))}
	for i, p := range locations {
		if a.Members[i].At = command.Point(p.At); !a.Members[i].At.Valid() {
			return 0, 0, store.ErrInvalidLocation
		}
		members[i] = p.Member
	}
	err = g.c().encodeAll(members, func(parts [][]byte) error {
		for i, b := range parts {
			a.Members[i].Member = b
		}
		r, err := command.Value(ctx, g.tgt, command.GeoAdd, g.key(), a)
		added, moved = r.Added, r.Updated
		return err
	})
	return added, moved, err
}

// Remove removes members and returns the number that existed. O(log n) per member.
//
// Redis: ZREM
func (g Geo[T]) Remove(ctx context.Context, members ...T) (removed int64, err error) {
	return g.ZSet().Remove(ctx, members...)
}

// Position returns the position of a member, which is within 60 cm of the point that was added. ok is false if the
// member does not exist. O(1).
//
// Redis: GEOPOS
func (g Geo[T]) Position(ctx context.Context, member T) (at Point, ok bool, err error) {
	list, err := g.Positions(ctx, member)
	if err != nil {
		return at, false, err
	}
	return list[0].V, list[0].OK, nil
}

// Positions atomically returns the positions of the members, in argument order. O(1) per member.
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

// Hash returns the standard 11-character geohash of a member. ok is false if the member does not exist. O(1).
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

// Distance returns the distance between two members, in meters. ok is false if either does not exist. The earth is
// modeled as a sphere, which causes an error of up to 0.5%. O(1).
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
