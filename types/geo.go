package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/command/reply"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Geo is a handle for a key that holds a geospatial index: distinct members of type T, each at a point on the
// earth. The index is a sorted set whose scores are geohashes, which are accurate to 60 cm. The key is deleted when
// its last member is removed.
type Geo[T any] struct{ handle }

// NewGeo returns a handle for the given key in db, which is a store or a transaction.
func NewGeo[T any](db store.DB, key string) Geo[T] {
	return Geo[T]{open(db, key, describe[T]().asMember())}
}

// NewGeoCodec is like NewGeo, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewGeoCodec[T any](db store.DB, key string, c Codec[T]) Geo[T] {
	return Geo[T]{openDescribed(db, key, describeCodec(c).asMember(), c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (g Geo[T]) In(tx store.DB) Geo[T] { return Geo[T]{g.raw.in(tx)} }

// ZSet returns a handle for the same key as a sorted set, for counting or iterating over the members. Their scores
// are geohashes.
func (g Geo[T]) ZSet() ZSet[T] { return ZSet[T](g) }

// A Point is a position on the earth, in degrees. The longitude must be between -180 and 180, and the latitude
// between about -85.05 and 85.05; the polar regions cannot be indexed.
type Point struct {
	Lon float64 // longitude; negative west of Greenwich
	Lat float64 // latitude; negative south of the equator
}

// A Location is a member of a Geo and its position.
type Location[T any] struct {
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
	members := make([]command.GeoMember, len(locations))
	names := newOperands()
	for i, l := range locations {
		members[i].At = command.Point(l.At)
		addValue(names, codecOf[T](&g.raw), l.Member)
	}
	return geoadd(ctx, &g.raw, when, members, names)
}

// geoadd completes members, which have only positions, with their names, and runs GEOADD.
func geoadd(
	ctx context.Context, h *rawHandle, when Condition, members []command.GeoMember, names *operands,
) (added, moved int64, err error) {
	for i := range members {
		if !members[i].At.Valid() {
			names.err = store.ErrInvalidLocation
		}
	}
	r, err := withMembers(ctx, h, engine.ZSet, adds, names, func(at *command.Target) (command.ZAddResult, int, error) {
		for i, name := range names.parts {
			members[i].Member = name
		}
		a := command.GeoAddArgs{Key: h.keyFor(names), NX: when == IfAbsent, XX: when == IfPresent, Members: members}
		r, err := command.Value(ctx, at, command.GeoAdd, h.key(), a)
		return r, 0, err
	})
	return r.Added, r.Updated, err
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
	return geopos(ctx, &g.raw, encodeAll(lookupCodecOf[T](&g.raw), members...))
}

func geopos(ctx context.Context, h *rawHandle, members *operands) ([]Maybe[Point], error) {
	return withMembers(ctx, h, engine.ZSet, reads, members, func(at *command.Target) ([]Maybe[Point], int, error) {
		a := command.MembersArgs{Key: h.keyFor(members), Members: members.parts}
		r, err := command.Value(ctx, at, command.GeoPos, h.key(), a)
		list := convertAll(r, func(p command.MaybePoint) Maybe[Point] { return Maybe[Point]{Point(p.At), p.OK} })
		return list, countIf(hasMissing(list)), err
	})
}

// Hash returns the standard 11-character geohash of a member. ok is false if the member does not exist. O(1).
//
// Redis: GEOHASH
func (g Geo[T]) Hash(ctx context.Context, member T) (hash string, ok bool, err error) {
	return geohash(ctx, &g.raw, encodeAll(lookupCodecOf[T](&g.raw), member))
}

func geohash(ctx context.Context, h *rawHandle, member *operands) (hash string, ok bool, err error) {
	hash, err = withMembers(ctx, h, engine.ZSet, reads, member, func(at *command.Target) (string, int, error) {
		a := command.MembersArgs{Key: h.keyFor(member), Members: member.parts}
		b, _, err := first(command.Value(ctx, at, command.GeoHash, h.key(), a))
		return string(b), countIf(b == nil), err
	})
	return hash, hash != "", err
}

// Distance returns the distance between two members, in meters. ok is false if either does not exist. The earth is
// modeled as a sphere, which causes an error of up to 0.5%. O(1).
//
// Redis: GEODIST
func (g Geo[T]) Distance(ctx context.Context, a, b T) (meters float64, ok bool, err error) {
	return geodist(ctx, &g.raw, encodeAll(lookupCodecOf[T](&g.raw), a, b))
}

func geodist(ctx context.Context, h *rawHandle, pair *operands) (meters float64, ok bool, err error) {
	r, err := withMembers(ctx, h, engine.ZSet, reads, pair, func(at *command.Target) (reply.MaybeDouble, int, error) {
		a := command.GeoDistArgs{Key: h.keyFor(pair), A: pair.parts[0], B: pair.parts[1]}
		r, err := command.Value(ctx, at, command.GeoDist, h.key(), a)
		return r, countIf(!r.OK), err
	})
	return r.F, r.OK, err
}
