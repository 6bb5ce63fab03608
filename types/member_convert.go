package types

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// ConvertMembers stores the members of a set or a sorted set, or the fields of a hash, in the default encoding of T, so
// that they can be found after T has changed. It keeps scores, values and TTLs, and discards the data of struct fields
// that T lacks. It returns the number of members that it has converted, which is 0 if the key does not exist.
//
// It runs in one transaction. It changes nothing and returns a [DecodeError] if a member cannot be decoded, or if two
// members would become one but have different scores or values. O(n).
func ConvertMembers[T any](ctx context.Context, s *store.Store, key string) (converted int64, err error) {
	c := conversion{codec: codec{descriptor: describe[T]().asElement(), key: key}, typ: reflect.TypeFor[T]()}
	c.reencode = func(b []byte) ([]byte, error) {
		v, err := decodeValue[T](c.codec, bytes.Clone(b))
		if err != nil {
			return nil, err
		}
		return appendValue(c.codec, nil, v)
	}
	return c.run(ctx, s)
}

// A conversion is a call of ConvertMembers.
type conversion struct {
	codec    codec
	typ      reflect.Type
	reencode func([]byte) ([]byte, error) // for formats other than MessagePack
}

// A storedMember is a member with its score, or a field with its value.
type storedMember struct {
	name, value []byte
	score       float64
	oldName     []byte // set if the member has been converted
}

func (c *conversion) run(ctx context.Context, s *store.Store) (converted int64, err error) {
	err = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		kind, err := tx.Type(ctx, c.codec.key)
		if err != nil {
			return err
		}
		switch kind {
		case store.NoType:
			converted = 0
		case store.SetType:
			converted, err = c.convertSet(ctx, NewSet[[]byte](tx, c.codec.key))
		case store.ZSetType:
			converted, err = c.convertZSet(ctx, NewZSet[[]byte](tx, c.codec.key))
		case store.HashType:
			converted, err = c.convertHash(ctx, NewHash[[]byte, []byte](tx, c.codec.key))
		default:
			err = fmt.Errorf("%w: key %q is a %s, which has no members", store.ErrWrongType, truncateKey(c.codec.key), kind)
		}
		return err
	}, c.codec.key)
	if err != nil {
		return 0, err
	}
	return converted, nil
}

var errMembersDiffer = msgpack.Explain("it would become equal to another member that has a different score or value; "+
	"remove one of them with a handle for []byte", nil)

// plan returns the members to add, and the names to remove afterward. In that order the key, and so its TTL, stays.
func (c *conversion) plan(members []storedMember) (add []storedMember, remove [][]byte, _ error) {
	byName := make(map[string]storedMember, len(members))
	for _, m := range members {
		byName[string(m.name)] = m
	}
	for _, m := range members {
		name, err := c.convert(m.name)
		if err != nil {
			return nil, nil, err
		}
		if bytes.Equal(name, m.name) {
			continue
		}
		remove = append(remove, m.name)
		other, exists := byName[string(name)]
		if !exists {
			m.oldName = m.name
			m.name = name
			byName[string(name)] = m
			add = append(add, m)
		} else if other.score != m.score || !bytes.Equal(other.value, m.value) {
			return nil, nil, c.codec.decodeError(c.typ, errMembersDiffer, m.name)
		}
	}
	return add, remove, nil
}

func (c *conversion) convert(name []byte) ([]byte, error) {
	if c.codec.format() != marshal.Msgpack {
		return c.reencode(name)
	}
	current, err := msgpack.ConvertMember(bytes.Clone(name), c.typ) // an unmarshal method may change its input
	if err != nil {
		return nil, c.codec.decodeError(c.typ, err, name)
	}
	return current, nil
}

func (c *conversion) convertSet(ctx context.Context, set Set[[]byte]) (int64, error) {
	names, err := set.Members(ctx)
	if err != nil {
		return 0, err
	}
	add, remove, err := c.plan(convertAll(names, func(name []byte) storedMember { return storedMember{name: name} }))
	if err != nil {
		return 0, err
	}
	if _, err := set.Add(ctx, convertAll(add, func(m storedMember) []byte { return m.name })...); err != nil {
		return 0, err
	}
	return set.Remove(ctx, remove...)
}

func (c *conversion) convertZSet(ctx context.Context, zset ZSet[[]byte]) (int64, error) {
	all, err := zset.Range(ctx, ByRank(0, -1))
	if err != nil {
		return 0, err
	}
	add, remove, err := c.plan(convertAll(all, func(m Scored[[]byte]) storedMember {
		return storedMember{name: m.Member, score: m.Score}
	}))
	if err != nil {
		return 0, err
	}
	scored := convertAll(add, func(m storedMember) Scored[[]byte] { return Scored[[]byte]{m.name, m.score} })
	if _, err := zset.AddMany(ctx, scored...); err != nil {
		return 0, err
	}
	return zset.Remove(ctx, remove...)
}

func (c *conversion) convertHash(ctx context.Context, hash Hash[[]byte, []byte]) (int64, error) {
	all, err := hash.Entries(ctx)
	if err != nil {
		return 0, err
	}
	add, remove, err := c.plan(convertAll(all, func(p Pair[[]byte, []byte]) storedMember {
		return storedMember{name: p.Key, value: p.Value}
	}))
	if err != nil {
		return 0, err
	}
	deadlines, err := hash.FieldExpireTimes(ctx, convertAll(add, func(m storedMember) []byte { return m.oldName })...)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) { // an older server has no field TTLs
		return 0, err
	}

	pairs := convertAll(add, func(m storedMember) Pair[[]byte, []byte] { return Pair[[]byte, []byte]{m.name, m.value} })
	if _, err := hash.SetMany(ctx, pairs...); err != nil {
		return 0, err
	}
	for i, deadline := range deadlines {
		if !deadline.OK {
			continue
		}
		if _, err := hash.ExpireFieldsAt(ctx, deadline.V, 0, add[i].name); err != nil {
			return 0, err
		}
	}
	return hash.Remove(ctx, remove...)
}
