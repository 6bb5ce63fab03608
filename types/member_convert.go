package types

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"reflect"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// ConvertMembers stores the members of a set or a sorted set, or the fields of a hash, in the default encoding of T, so
// that they can be found after T has changed. It keeps scores, values and TTLs. It returns the number of members that
// it has converted, also with an error. That is 0 if the key does not exist. O(n).
//
// Members that are equal values become one. A time in the local zone is merged into the same instant in UTC, if that is
// also a member, and otherwise keeps its offset.
//
// It first checks all members. It changes nothing and returns a [DecodeError] with the member if that cannot be decoded,
// has a field that T does not name, would be rounded, or would equal another that has a different score or value. To
// discard a struct's field, name it with a tag such as msgpack:"-,alias:Fax". Merged members keep the longer TTL.
// For a sorted set or a hash, the check needs about 40 bytes of memory per member.
//
// It then converts a few hundred members per transaction, so it cannot be called in one. After an error, each member
// has either its old or its new encoding, and another call converts the rest. Until a call has succeeded, a handle can
// miss the members that have not been converted, and add them a second time.
//
// No concurrent write is lost, but stop the key's other writers first. A member that they add may not be converted, or
// may fail the call after it has converted others. On a server, each of their writes restarts a transaction.
func ConvertMembers[T any](ctx context.Context, s *store.Store, key string) (converted int64, err error) {
	return ConvertMembersCodec[T](ctx, s, key, nil)
}

// ConvertMembersCodec is like [ConvertMembers], but uses a custom codec. With [JSON] or [Text], it converts the members
// that another program has written differently, such as with spaces. Unknown fields and rounded numbers are detected
// only with the built-in codecs, so struct{ types.JSON[T] }{} discards such fields.
func ConvertMembersCodec[T any](ctx context.Context, s *store.Store, key string, custom Codec[T]) (converted int64, err error) {
	c := conversion{codec: codecFor(custom), typ: reflect.TypeFor[T](), reencode: recode[T]}
	c.codec.descriptor = c.codec.asElement()
	c.codec.key = key
	c.notation = textTypeOf(custom).notation(c.codec.descriptor)
	return c.run(ctx, s)
}

// A conversion is a call of ConvertMembers.
type conversion struct {
	codec    codec
	typ      reflect.Type
	reencode recoder // for formats other than MessagePack
	notation notation
	kind     engine.Kind

	// All batches reuse this memory.
	members map[string]storedMember // by name
	names   [][]byte
	added   []storedMember
}

// A transaction converts members until it has reached one of these limits.
const (
	conversionBatchLen  = 256
	conversionBatchSize = 256 << 10 // bytes of names and values
)

// A storedMember is a member with its score, or a field with its value.
type storedMember struct {
	name, value []byte
	score       float64
	expires     time.Time // zero if there is no TTL
}

// A renaming has the stored and the converted encoding of a member.
type renaming struct{ from, to []byte }

func (c *conversion) run(ctx context.Context, s *store.Store) (converted int64, err error) {
	typ, err := s.Type(ctx, c.codec.key)
	if err != nil || typ == store.NoType {
		return 0, err
	}
	kinds := map[store.Type]engine.Kind{store.SetType: engine.Set, store.ZSetType: engine.ZSet, store.HashType: engine.Hash}
	var ok bool
	if c.kind, ok = kinds[typ]; !ok {
		const format = "%w: key %q is a %s, not a set, a sorted set or a hash"
		return 0, fmt.Errorf(format, store.ErrWrongType, truncateKey(c.codec.key), typ)
	}
	isNeeded, err := c.check(ctx, s)
	if err != nil || !isNeeded {
		return 0, err
	}

	c.members = make(map[string]storedMember)
	var batch []renaming
	size := 0
	commit := func() error {
		var n int64
		err := s.Update(ctx, func(ctx context.Context, tx *store.Tx) (err error) {
			n, err = c.rename(ctx, tx, batch)
			return err
		}, c.codec.key)
		if !failed(err) {
			converted += n
		}
		batch = batch[:0]
		size = 0
		return err
	}
	err = c.scan(ctx, s, func(m storedMember, name []byte) error {
		if bytes.Equal(name, m.name) {
			return nil
		}
		batch = append(batch, renaming{m.name, name})
		size += len(m.name) + len(name) + len(m.value)
		if len(batch) < conversionBatchLen && size < conversionBatchSize {
			return nil
		}
		return commit()
	})
	if err == nil && len(batch) > 0 {
		err = commit()
	}
	return converted, err
}

var (
	errMembersDiffer = msgpack.Explain("it would become equal to another member that has a different score or value; "+
		"remove one of them with a handle for []byte", nil)
	errMemberRounded = msgpack.Explain("the number would be rounded; use a type that has enough digits", nil)
	errMemberField   = msgpack.Explain("it has a field that the type lacks; add the field, or discard it by passing "+
		"a codec of your own, such as struct{ types.JSON[T] }{}", nil)
	errMemberDigit = msgpack.Explain("it is a digit in text, but another number in MessagePack; "+
		"read it with the type that has stored it", nil)
)

// check returns an error if a member cannot be converted, and reports whether any member needs to be.
func (c *conversion) check(ctx context.Context, s *store.Store) (isNeeded bool, err error) {
	// Hashes take the place of a copy of the collection. If they conceal a conflict, rename still finds it.
	type origin struct{ name, content uint32 }
	origins := make(map[uint64]origin)
	seed := maphash.MakeSeed()

	err = c.scan(ctx, s, func(m storedMember, name []byte) error {
		isNeeded = isNeeded || !bytes.Equal(name, m.name)
		if c.kind == engine.Set {
			return nil
		}
		id := maphash.Bytes(seed, name)
		this := origin{
			name:    uint32(maphash.Bytes(seed, m.name)),
			content: uint32(maphash.Bytes(seed, m.value) ^ maphash.Comparable(seed, m.score)),
		}

		// A scan can return a member twice, and a writer can have changed it in between.
		if other, ok := origins[id]; ok && other.name != this.name && other.content != this.content {
			return c.codec.decodeError(c.typ, errMembersDiffer, m.name)
		}
		origins[id] = this
		return nil
	})
	return isNeeded, err
}

// scan calls visit with each member, without its TTL, and with the member's converted name.
func (c *conversion) scan(ctx context.Context, s *store.Store, visit func(m storedMember, name []byte) error) error {
	a := scanArgs{raw: open(s, c.codec.key, bytesDescriptor).raw, def: command.ScanOf(c.kind), pairs: c.kind == engine.Hash}
	for m, err := range scan(ctx, a, scannedWithValue) {
		if err != nil {
			return err
		}
		name, err := c.convert(m.name)
		if err != nil {
			return err
		}
		if err := visit(m, name); err != nil {
			return err
		}
	}
	return nil
}

func scannedWithValue(s *scanner, i int) (storedMember, error) {
	m := storedMember{name: s.item(i, &s.members)}
	if s.pairs {
		m.value = s.item(i+1, &s.values)
	} else if s.scores != nil {
		m.score = s.scores[i]
	}
	return m, nil
}

func (c *conversion) convert(name []byte) ([]byte, error) {
	if c.codec.format() != marshal.Msgpack {
		return c.convertOther(name)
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

// convertOther is convert for the formats other than MessagePack.
func (c *conversion) convertOther(name []byte) ([]byte, error) {
	current, err := c.reencode(c.codec, bytes.Clone(name))
	if err != nil {
		return nil, err
	}
	if c.notation.isTime() {
		if utc, ok, _ := first(c.notation.timeSpellings(current), nil); ok && containsBytes(c.notation.others(utc), name) {
			return utc, nil
		}
	}
	if bytes.Equal(current, name) || containsBytes(c.notation.others(current), name) {
		return current, nil
	}
	if err := c.lossOf(name, current); err != nil {
		return nil, c.codec.decodeError(c.typ, err, name)
	}
	return current, nil
}

// lossOf returns an error if current, the converted encoding of name, lacks some of its data.
func (c *conversion) lossOf(name, current []byte) error {
	switch {
	case c.notation == float32Notation && marshal.WouldRound(string(name), 32),
		c.notation == float64Notation && marshal.WouldRound(string(name), 64),
		c.notation == jsonNotation && marshal.HasRoundedNumber(name, current):
		return errMemberRounded
	case c.notation == jsonNotation && marshal.HasUnknownMember(name, c.typ):
		return errMemberField
	}
	return nil
}

// rename applies batch, and returns the number of members that it has renamed. It reads them again, because they may
// have been changed or removed since the scan.
func (c *conversion) rename(ctx context.Context, tx *store.Tx, batch []renaming) (renamed int64, err error) {
	c.names = c.names[:0]
	for _, r := range batch {
		c.names = append(c.names, r.from, r.to)
	}
	if err := c.load(ctx, tx, c.names); err != nil {
		return 0, err
	}

	for _, r := range batch {
		m, exists := c.members[string(r.from)]
		other, isTaken := c.members[string(r.to)]
		keepsOffset := !isTaken && c.notation.isTime() && containsBytes(c.notation.others(r.to), r.from)
		if !exists || keepsOffset {
			continue
		}
		if isTaken {
			if other.score != m.score || !bytes.Equal(other.value, m.value) {
				return 0, c.codec.decodeError(c.typ, errMembersDiffer, r.from)
			}
			m.expires = laterExpiration(m.expires, other.expires)
		}
		m.name = r.to
		c.members[unsafeString(r.to)] = m
		delete(c.members, string(r.from))
		renamed++
	}

	add := c.added[:0]
	remove := c.names[:0]
	for _, r := range batch {
		if m, exists := c.members[string(r.to)]; exists {
			add = append(add, m)
		}
		if _, exists := c.members[string(r.from)]; !exists {
			remove = append(remove, r.from)
		}
	}
	c.added = add
	return renamed, c.replace(ctx, tx, add, remove)
}

// laterExpiration returns the later of two expiration times, where the zero time means never.
func laterExpiration(a, b time.Time) time.Time {
	switch {
	case a.IsZero() || b.IsZero():
		return time.Time{}
	case a.After(b):
		return a
	}
	return b
}

// load sets c.members to those of the named members that exist.
func (c *conversion) load(ctx context.Context, tx *store.Tx, names [][]byte) error {
	clear(c.members)
	hash := NewHash[[]byte, []byte](tx, c.codec.key)
	times := make([]Maybe[time.Time], len(names))
	if c.kind == engine.Hash {
		stored, err := hash.FieldExpireTimes(ctx, names...)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) { // an older server has no field TTLs
			return err
		}
		copy(times, stored)
	}
	return command.ReadMembers(ctx, hash.raw.tgt, hash.raw.key(), c.kind, names, func(i int, value []byte, score float64) {
		c.members[unsafeString(names[i])] = storedMember{names[i], bytes.Clone(value), score, times[i].V}
	})
}

// replace adds members, and then removes others. In that order the key, and so its TTL, stays.
func (c *conversion) replace(ctx context.Context, tx *store.Tx, add []storedMember, remove [][]byte) (err error) {
	hash := NewHash[[]byte, []byte](tx, c.codec.key)
	switch c.kind {
	case engine.Set:
		_, err = NewSet[[]byte](tx, c.codec.key).Add(ctx, convertAll(add, func(m storedMember) []byte { return m.name })...)
	case engine.ZSet:
		scored := convertAll(add, func(m storedMember) Scored[[]byte] { return Scored[[]byte]{m.name, m.score} })
		_, err = NewZSet[[]byte](tx, c.codec.key).AddMany(ctx, scored...)
	default:
		pairs := convertAll(add, func(m storedMember) Pair[[]byte, []byte] { return Pair[[]byte, []byte]{m.name, m.value} })
		_, err = hash.SetMany(ctx, pairs...)
	}
	for _, m := range add {
		if err == nil && !m.expires.IsZero() {
			_, err = hash.ExpireFieldsAt(ctx, m.expires, 0, m.name)
		}
	}
	if err != nil {
		return err
	}
	return command.RemoveMembers(ctx, hash.raw.tgt, hash.raw.key(), c.kind, remove)
}
