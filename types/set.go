package types

import (
	"context"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
)

// A Set is a handle for a key that holds an unordered set of members of type T. Members are compared by their
// encodings. The key is deleted when its last member is removed.
type Set[T any] struct{ handle }

func (s *Set[T]) c() *codec[T] { return codecAt(&s.handle, 0, new(codec[T])) }

// NewSet returns a handle for the given key in db, which is a store or a transaction.
func NewSet[T any](db store.DB, key string) Set[T] {
	return Set[T]{open(db, key, codecBits[T]())}
}

// NewSetCodec is like NewSet, but uses a custom codec. Members are compared by their encodings, so the codec must
// be deterministic.
func NewSetCodec[T any](db store.DB, key string, c Codec[T]) Set[T] {
	return Set[T]{openCodec(db, key, c)}
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s Set[T]) In(tx store.DB) Set[T] { return Set[T]{s.in(tx)} }

// Add adds members and returns the number that are new. O(1) per member.
//
// Redis: SADD
func (s Set[T]) Add(ctx context.Context, vs ...T) (added int64, err error) {
	if len(vs) == 1 {
		var number [20]byte
		if b, ok := fastBytes(&s.handle, s.format(), vs[0], &number); ok {
			call := s.tgt.Engine.StartFastWrite()
			if added, m, ok := command.SAddFast(ctx, s.tgt.Engine, s.keyAt(new(engine.Key)), 0, b); ok {
				return added, s.finishWrite(ctx, call, m)
			}
		}
	}
	return s.change(ctx, command.SAdd, vs)
}

// Remove removes members and returns the number that existed. O(1) per member.
//
// Redis: SREM
func (s Set[T]) Remove(ctx context.Context, vs ...T) (removed int64, err error) {
	call := s.tgt.Engine.StartFastWrite()
	if removed, m, ok := removeFast(ctx, &s.handle, engine.Set, vs); ok {
		return removed, s.finishWrite(ctx, call, m)
	}
	return s.change(ctx, command.SRem, vs)
}

func (s Set[T]) change(ctx context.Context, row *command.Def[command.MembersArgs, int64], vs []T) (n int64, err error) {
	if len(vs) == 0 {
		return 0, ctx.Err()
	}
	err = s.c().encodeAll(vs, func(parts [][]byte) error {
		n, err = command.Value(ctx, s.tgt, row, s.key(), command.MembersArgs{Key: s.key(), Members: parts})
		return err
	})
	return n, err
}

// Contains reports whether v is a member of the set. O(1).
//
// Redis: SISMEMBER
func (s Set[T]) Contains(ctx context.Context, v T) (is bool, err error) {
	var number [20]byte
	if b, ok := fastBytes(&s.handle, s.format(), v, &number); ok {
		if is, m, ok := command.ContainsFast(ctx, s.tgt.Engine, s.keyAt(new(engine.Key)), 0, b); ok {
			return is, s.finishRead(ctx, m.Position)
		}
	}
	err = s.c().encode(v, func(b []byte) error {
		is, err = command.Value(ctx, s.tgt, command.SIsMember, s.key(), command.MemberArgs{Key: s.key(), Member: b})
		return err
	})
	return is, err
}

// ContainsEach reports for each value whether it is a member of the set. O(1) per value.
//
// Redis: SMISMEMBER
func (s Set[T]) ContainsEach(ctx context.Context, vs ...T) (are []bool, err error) {
	if len(vs) == 0 {
		return nil, ctx.Err()
	}
	err = s.c().encodeAll(vs, func(parts [][]byte) error {
		replies, err := command.Value(ctx, s.tgt, command.SMIsMember, s.key(), command.MembersArgs{Key: s.key(), Members: parts})
		for _, n := range replies {
			are = append(are, n == 1)
		}
		return err
	})
	return are, err
}

// Len returns the number of members, or 0 if the key does not exist. O(1).
//
// Redis: SCARD
func (s Set[T]) Len(ctx context.Context) (int64, error) {
	return command.Value(ctx, s.tgt, command.SCard, s.key(), command.KeyArgs{Key: s.key()})
}

// Members atomically returns all members, in unspecified order. Unlike All, it locks the set while it copies every
// member. O(n).
//
// Redis: SMEMBERS
func (s Set[T]) Members(ctx context.Context) ([]T, error) {
	var r listDecoder[T]
	err := command.Do(ctx, s.tgt, command.SMembers, s.key(), command.KeyArgs{Key: s.key()}, func(parts [][]byte) error { return r.take(s.c(), parts) })
	return r.values(s.c(), err)
}

// Move atomically moves v from the set to dst, and reports whether v was a member. Only the key of dst is used.
// O(1).
//
// Redis: SMOVE
func (s Set[T]) Move(ctx context.Context, dst Set[T], v T) (moved bool, err error) {
	err = s.c().encode(v, func(b []byte) error {
		a := command.SMoveArgs{Src: s.key(), Dst: dst.key(), Member: b}
		moved, err = command.ValueKeys(ctx, s.tgt, command.SMove, []engine.Key{s.key(), dst.key()}, a)
		return err
	})
	return moved, err
}
