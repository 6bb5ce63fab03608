package types

import (
	"context"
	"slices"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Set is a handle for a key that holds an unordered set of members of type T. Members are compared by their
// encodings; the package comment lists the values that have several. The key is deleted when its last member is
// removed.
type Set[T any] struct{ handle }

// NewSet returns a handle for the given key in db, which is a store or a transaction.
func NewSet[T any](db store.DB, key string) Set[T] {
	return Set[T]{open(db, key, describe[T]().asMember())}
}

// NewSetCodec is like NewSet, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewSetCodec[T any](db store.DB, key string, c Codec[T]) Set[T] {
	return Set[T]{openDescribed(db, key, describeCodec(c).asMember(), c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s Set[T]) In(tx store.DB) Set[T] { return Set[T]{s.raw.in(tx)} }

// Add adds members and returns the number that are new. O(1) per member.
//
// Redis: SADD
func (s Set[T]) Add(ctx context.Context, vs ...T) (added int64, err error) {
	if len(vs) == 1 {
		if added, handled, err := saddFast(ctx, &s.raw, refTo(&vs[0])); handled {
			return added, err
		}
	}
	return sadd(ctx, &s.raw, encodeAll(codecOf[T](&s.raw), vs...))
}

func sadd(ctx context.Context, h *rawHandle, members *operands) (int64, error) {
	return withMembers(ctx, h, engine.Set, adds, members, func(at *command.Target) (int64, int, error) {
		a := command.MembersArgs{Key: h.keyFor(members), Members: members.parts}
		added, err := command.Value(ctx, at, command.SAdd, h.key(), a)
		return added, 0, err
	})
}

// Remove removes members and returns the number that existed. O(1) per member.
//
// Redis: SREM
func (s Set[T]) Remove(ctx context.Context, vs ...T) (removed int64, err error) {
	if len(vs) == 1 {
		if removed, handled, err := removeFast(ctx, &s.raw, engine.Set, refTo(&vs[0])); handled {
			return removed, err
		}
	}
	return removeMembers(ctx, &s.raw, command.SRem, engine.Set, encodeAll(lookupCodecOf[T](&s.raw), vs...))
}

// Contains reports whether v is a member of the set. O(1).
//
// Redis: SISMEMBER
func (s Set[T]) Contains(ctx context.Context, v T) (is bool, err error) {
	if found, handled, err := sismemberFast(ctx, &s.raw, refTo(&v)); handled {
		return found, err
	}
	return sismember(ctx, &s.raw, encode(lookupCodecOf[T](&s.raw), v))
}

func sismember(ctx context.Context, h *rawHandle, member operand) (bool, error) {
	return withMember(ctx, h, engine.Set, reads, member, func(at *command.Target) (bool, int, error) {
		a := command.MemberArgs{Key: h.keyFor(member.pooled), Member: member.name()}
		found, err := command.Value(ctx, at, command.SIsMember, h.key(), a)
		return found, countIf(!found), err
	})
}

// ContainsEach reports for each value whether it is a member of the set. O(1) per value.
//
// Redis: SMISMEMBER
func (s Set[T]) ContainsEach(ctx context.Context, vs ...T) (are []bool, err error) {
	return smismember(ctx, &s.raw, encodeAll(lookupCodecOf[T](&s.raw), vs...))
}

func smismember(ctx context.Context, h *rawHandle, members *operands) ([]bool, error) {
	return withMembers(ctx, h, engine.Set, reads, members, func(at *command.Target) ([]bool, int, error) {
		a := command.MembersArgs{Key: h.keyFor(members), Members: members.parts}
		replies, err := command.Value(ctx, at, command.SMIsMember, h.key(), a)
		return convertAll(replies, func(n int64) bool { return n == 1 }), countIf(slices.Contains(replies, 0)), err
	})
}

// Len returns the number of members, or 0 if the key does not exist. O(1).
//
// Redis: SCARD
func (s Set[T]) Len(ctx context.Context) (int64, error) {
	return readLen(ctx, &s.raw, command.SCard)
}

// Members atomically returns all members, in unspecified order. Unlike All, it locks the set while it copies every
// member. O(n).
//
// Redis: SMEMBERS
func (s Set[T]) Members(ctx context.Context) ([]T, error) {
	d := newListDecoder[T](codecOf[T](&s.raw))
	return d.finish(readAll(ctx, &s.raw, command.SMembers, d.take))
}

// Move atomically moves v from the set to dst, and reports whether v was a member. O(1).
//
// Redis: SMOVE
func (s Set[T]) Move(ctx context.Context, dst Set[T], v T) (moved bool, err error) {
	return smove(ctx, &s.raw, &dst.raw, encode(lookupCodecOf[T](&s.raw), v))
}

func smove(ctx context.Context, src, dst *rawHandle, member operand) (bool, error) {
	both := src.tgt.With(dst.tgt)
	return withMember(ctx, src, engine.Set, removes, member, func(at *command.Target) (bool, int, error) {
		if both != src.tgt { // the call fails there
			at = both
		}
		a := command.SMoveArgs{Src: src.key(), Dst: dst.key(), Member: member.name()}
		if src.descriptor().isSampled() {
			if err := checkAdd(ctx, at, &a.Dst, engine.Set, member.pooled, adds); err != nil {
				return false, 0, err
			}
		}
		moved, err := command.ValueKeys(ctx, at, command.SMove, []engine.Key{a.Src, a.Dst}, a)
		isSameKey := src.name() == dst.name() && a.Src.DB == a.Dst.DB
		if moved && err == nil && member.pooled != nil && !isSameKey {
			err = removeIfTwin(ctx, at, a.Dst, member, member.pooled.member.notation(src.descriptor()))
		}
		return moved, countIf(!moved), err
	})
}

// removeIfTwin removes a member that has just been moved to the set at key, if the set has another spelling of it.
func removeIfTwin(ctx context.Context, at *command.Target, key engine.Key, member operand, n notation) error {
	others := n.others(member.data)
	if others == nil {
		return nil
	}
	stored, err := command.Stored(ctx, at, key, engine.Set, append(others, member.data))
	if err != nil || len(stored) < 2 {
		return err
	}
	return command.RemoveMembers(ctx, at, key, engine.Set, [][]byte{member.name()})
}
