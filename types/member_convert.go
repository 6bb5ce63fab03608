package types

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"

	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// ConvertMembers stores the members of a set or a sorted set, or the fields of a hash, in the default encoding of T, so
// that they can be found after T has changed. It keeps scores, values and TTLs. It returns the number of members that
// it has converted, which is 0 if the key does not exist. O(n).
//
// It changes nothing and returns a [DecodeError] with the member if that cannot be decoded, has a field that T does not
// name, would be rounded, or would equal another that has a different score or value. To discard a struct's field,
// name it with a tag such as msgpack:"-,alias:Fax". Members that differed only in that field become one.
//
// It runs a transaction, so it cannot be called in one. Stop the key's other writers first: on a server, each of their
// writes restarts the conversion. A large collection blocks the server for seconds, and with a million members the call
// can fail with BUSY.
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
			err = fmt.Errorf("%w: key %q is a %s, not a set, a sorted set or a hash", store.ErrWrongType, truncateKey(c.codec.key), kind)
		}
		return err
	}, c.codec.key)
	if failed(err) {
		return 0, err
	}
	return converted, err
}

var (
	errMembersDiffer = msgpack.Explain("it would become equal to another member that has a different score or value; "+
		"remove one of them with a handle for []byte", nil)
	errMemberRounded = msgpack.Explain("the number would be rounded; use a type that has enough digits", nil)
	errMemberDigit   = msgpack.Explain("it is a digit in text, but another number in MessagePack; "+
		"read it with the type that has stored it", nil)
)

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
	if c.codec.format() == marshal.Float && wouldRound(string(name), c.codec.width()) {
		return nil, c.codec.decodeError(c.typ, errMemberRounded, name)
	}
	if c.codec.format() != marshal.Msgpack {
		return c.reencode(name)
	}
	current, err := msgpack.ConvertMember(bytes.Clone(name), c.typ) // an unmarshal method may change its input
	if err != nil {
		return nil, c.codec.decodeError(c.typ, err, name)
	}
	isDigit := len(name) == 1 && '0' <= name[0] && name[0] <= '9'
	if isDigit && !bytes.Equal(current, name) {
		return nil, c.codec.decodeError(c.typ, errMemberDigit, name)
	}
	return current, nil
}

// wouldRound reports whether text is a number that a float with the given number of bits cannot hold. Of the types that
// are stored as text, only integers have more digits than a float64.
func wouldRound(text string, width int) bool {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return false
	}
	if width == 32 && !msgpack.FitsSingle(x) {
		return true
	}
	digits := strings.TrimLeft(text, "+-0")
	isInteger := digits != "" && strings.Trim(digits, "0123456789") == ""
	return isInteger && strconv.FormatFloat(math.Abs(x), 'f', 0, 64) != digits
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
