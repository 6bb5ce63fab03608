package types

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"sync"
	"time"

	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/marshal"
	"github.com/residedb/reside/internal/msgpack"
	"github.com/residedb/reside/store"
)

// A Struct is a handle for a hash that holds the fields of the struct type T. It can share its key with code that
// calls go-redis's HSet(ctx, key, v) and HGetAll(ctx, key).Scan(&v).
//
//	type User struct {
//		Name   string `redis:"name"`
//		Email  string `redis:"email,omitempty"`
//		Visits int    `redis:"visits"`
//		online bool   `redis:"-"`
//	}
//
// The redis tags name the fields of the hash, and the methods take these names. Hash fields that T lacks are ignored,
// and are never changed. Each field of T, also an unexported or embedded one, must have a name or the tag redis:"-",
// because go-redis would silently skip it. Only locks and fields without size need no tag. The methods that read or
// write fields return [ErrEncode] if a tag is missing or has an option other than omitempty, if two fields have the
// same name, if no field is stored, or if a field has none of these types:
//
//	string, []byte            verbatim
//	bool                      1 or 0
//	integers, floats          in decimal
//	time.Duration             in nanoseconds
//	time.Time                 in RFC 3339 with nanoseconds
//	net.IP, uuid.UUID         as text, like any type with MarshalText and UnmarshalText but no ScanRedis
//	encoding.BinaryMarshaler  read by the first of ScanRedis, UnmarshalText and UnmarshalBinary that it has, or else
//	                          as its underlying type
//
// A field may also point to one of them, except to []byte or net.IP. A named string, number or bool is stored as its
// underlying type, or by its MarshalText method. go-redis reads that, but writes such a type only with MarshalBinary.
//
// Struct differs from go-redis where that could misread the value that it wrote:
//
//   - A nil pointer or []byte, and an empty field with omitempty, is removed from the hash. go-redis writes the zero
//     value for nil, which is then read as such, and leaves the old value of an omitted field in place.
//   - Where Struct writes text, as for net.IP, netip.Addr or a UUID, go-redis writes the binary form if there is one.
//     Scan can read the text. Get reads the binary form too, unless it happens to be valid text, which takes precedence
//     as it does in Scan.
//   - A write returns ErrEncode for a time whose year is not within 0 to 9999, and for a value that would not be
//     restored from the result of its MarshalBinary method. A time whose offset has seconds is written in UTC.
type Struct[T any] struct{ handle }

// NewStruct returns a handle for the given key in db, which is a store or a transaction.
func NewStruct[T any](db store.DB, key string) Struct[T] {
	return Struct[T]{open(db, key, stringDescriptor)} // the descriptor is that of the fields' names
}

// In returns a copy of the handle that operates inside the transaction tx.
func (s Struct[T]) In(tx store.DB) Struct[T] { return Struct[T]{s.raw.in(tx)} }

// Get returns the struct. ok is false if the key does not exist. A field that the hash lacks is zero. Get returns
// ErrDecode, which names the field, if a stored text is not a value of its field's type. O(n) in the size of the hash.
//
// Redis: HGETALL
func (s Struct[T]) Get(ctx context.Context) (v T, ok bool, err error) {
	ok, err = getStruct(ctx, &s.raw, &v)
	return v, ok, err
}

// getStruct reads the hash into the zero struct that p points to.
func getStruct(ctx context.Context, h *rawHandle, p any) (found bool, err error) {
	v := reflect.ValueOf(p).Elem()
	layout, err := marshal.HashLayoutOf(v.Type())
	if err != nil {
		return false, h.structError(v.Type(), err)
	}

	pairs := newOperands()
	defer pairs.free()
	found, err = readFields(ctx, h, command.HGetAll, layout, pairs)
	if err != nil {
		return false, err
	}
	if err := h.decodeStruct(layout, pairs.parts, v); err != nil {
		return false, err
	}
	return found, nil
}

// readFields runs def, which is a form of HGETALL, and adds the names and values of the fields that layout has to
// pairs. They are copied, because the methods of their types must not run while the key is locked.
func readFields(
	ctx context.Context, h *rawHandle, def *command.Def[command.KeyArgs, [][]byte], layout *marshal.HashLayout,
	pairs *operands,
) (found bool, err error) {
	err = readAll(ctx, h, def, func(all [][]byte) error {
		found = len(all) > 0
		for i := 0; i+1 < len(all); i += 2 {
			if layout.Find(all[i], i/2) != nil {
				pairs.addAppended(append(pairs.buf, all[i]...), nil)
				pairs.addAppended(append(pairs.buf, all[i+1]...), nil)
			}
		}
		return nil
	})
	return found, err
}

// decodeStruct decodes pairs into the zero struct v, which remains zero after an error.
func (h *rawHandle) decodeStruct(layout *marshal.HashLayout, pairs [][]byte, v reflect.Value) error {
	if err := layout.Decode(pairs, v); err != nil {
		v.SetZero()
		return codec{key: h.name()}.decodeError(v.Type(), err, pairs...)
	}
	return nil
}

// Set atomically stores all fields of v, and removes those that are nil or omitted. It keeps the key's TTL, and removes
// those of the fields. A hash cannot be empty, so if all fields are omitted, Set stores the first that is not nil. It
// returns ErrEncode if all are nil. O(n).
//
// Redis: HSET, HDEL
func (s Struct[T]) Set(ctx context.Context, v T) error {
	return setStruct(ctx, &s.raw, &v, (*marshal.HashLayout).Encode)
}

// SetFor stores v as Set does, and atomically gives the key a TTL of d. It returns ErrExpiry unless d is positive. A
// remote store runs a Lua script. O(n).
//
// Redis: HSET, HDEL, PEXPIRE
func (s Struct[T]) SetFor(ctx context.Context, v T, d time.Duration) error {
	_, err := setStructWith(ctx, &s.raw, &v, SetOptions{Expiry: After(d)})
	return err
}

// SetWith stores v as Set does, with an expiration and under a condition on the key, and reports whether it stored v.
// As in [String.SetWith], the zero Expiry removes the key's TTL; use [KeepTTL] to keep it. A remote store runs a Lua
// script. O(n).
//
// Redis: HSET, HDEL, PEXPIRE, PEXPIREAT, PERSIST
func (s Struct[T]) SetWith(ctx context.Context, v T, o SetOptions) (written bool, err error) {
	return setStructWith(ctx, &s.raw, &v, o)
}

func setStructWith(ctx context.Context, h *rawHandle, p any, o SetOptions) (written bool, err error) {
	if o.If > IfPresent {
		return false, errUndefined("Condition")
	}
	u, err := encodeStruct(h, p, (*marshal.HashLayout).Encode)
	if err != nil {
		return false, err
	}
	defer freeHashUpdate(u)
	a := command.HSetWithArgs{Key: h.key(), Pairs: u.Pairs, Removed: u.Removed}
	a.Cond = command.Cond(o.If)
	a.TTL = o.Expiry.ttl
	return command.Value(ctx, h.tgt, command.HSetWith, a.Key, a)
}

// SetFields is like Set, but stores or removes only the named fields of v. The key is deleted if no field remains.
// SetFields returns ErrEncode, and changes nothing, if there is no name, or one is in none of T's tags. O(n) in the
// number of names.
//
// Redis: HSET, HDEL
func (s Struct[T]) SetFields(ctx context.Context, v T, fields ...string) error {
	return setStructFields(ctx, &s.raw, &v, fields)
}

func setStructFields(ctx context.Context, h *rawHandle, p any, fields []string) error {
	return setStruct(ctx, h, p, func(l *marshal.HashLayout, u *marshal.HashUpdate, v reflect.Value) error {
		return l.EncodeFields(u, v, fields)
	})
}

// A structEncoder adds some or all fields of a struct to an update.
type structEncoder func(*marshal.HashLayout, *marshal.HashUpdate, reflect.Value) error

// encodeStruct returns the update that encode derives from the struct that p points to. The caller must pass it to
// freeHashUpdate.
func encodeStruct(h *rawHandle, p any, encode structEncoder) (*marshal.HashUpdate, error) {
	v := reflect.ValueOf(p).Elem()
	layout, err := marshal.HashLayoutOf(v.Type())
	if err != nil {
		return nil, h.structError(v.Type(), err)
	}
	u := hashUpdates.Get().(*marshal.HashUpdate)
	if err := encode(layout, u, v); err != nil {
		freeHashUpdate(u)
		return nil, h.structError(v.Type(), err)
	}
	return u, nil
}

// setStruct applies the result of encodeStruct.
func setStruct(ctx context.Context, h *rawHandle, p any, encode structEncoder) error {
	u, err := encodeStruct(h, p, encode)
	if err != nil {
		return err
	}
	defer freeHashUpdate(u)

	key := h.key()
	set := command.HSetArgs{Key: key, Pairs: u.Pairs}
	switch {
	case len(u.Pairs) == 0:
		_, err = command.Value(ctx, h.tgt, command.HDel, key, command.FieldsArgs{Key: key, Fields: u.Removed})
	case len(u.Removed) == 0:
		_, err = command.Value(ctx, h.tgt, command.HSet, key, set)
	default:
		_, err = command.Value(ctx, h.tgt, command.HReplace, key, command.HReplaceArgs{HSetArgs: set, Removed: u.Removed})
	}
	return err
}

var hashUpdates = sync.Pool{New: func() any { return new(marshal.HashUpdate) }}

func freeHashUpdate(u *marshal.HashUpdate) {
	clear(u.Pairs) // they may refer to a buffer that is too large to be pooled
	u.Pairs = emptyForReuse(u.Pairs)
	u.Buf = emptyForReuse(u.Buf)
	u.Removed = emptyForReuse(u.Removed)
	hashUpdates.Put(u)
}

// Add adds n, which may be negative, to an integer or time.Duration field, and returns the result. A missing field
// counts as 0, and a missing or expired key is created without a TTL. Add returns ErrEncode if T has no such field of that
// name, ErrNotInteger if the stored text is not an int64, and ErrOverflow if the result does not fit in the field's type
// or in an int64. O(1).
//
// Redis: HINCRBY
func (s Struct[T]) Add(ctx context.Context, field string, n int64) (sum int64, err error) {
	return addToStruct(ctx, &s.raw, reflect.TypeFor[T](), field, n)
}

func addToStruct(ctx context.Context, h *rawHandle, t reflect.Type, field string, n int64) (int64, error) {
	number, err := numberField(t, field, false)
	if err != nil {
		return 0, h.structError(t, err)
	}
	within := number.integerRange()
	if sum, handled, err := hincrbyFast(ctx, h, refTo(&field), n, within); handled {
		return sum, err
	}
	return hincrby(ctx, h, operand{data: unsafeBytes(field)}, n, within)
}

// AddFloat adds x to a float field and returns the result. A missing field counts as 0. AddFloat returns ErrEncode if T
// has no such field of that name, ErrNotFloat if the stored text is not a number, and ErrInfinite if the result would be
// NaN, or infinite in the field's type. O(1).
//
// Redis: HINCRBYFLOAT
func (s Struct[T]) AddFloat(ctx context.Context, field string, x float64) (sum float64, err error) {
	return addFloatToStruct(ctx, &s.raw, reflect.TypeFor[T](), field, x)
}

func addFloatToStruct(ctx context.Context, h *rawHandle, t reflect.Type, field string, x float64) (float64, error) {
	number, err := numberField(t, field, true)
	if err != nil {
		return 0, h.structError(t, err)
	}
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0, store.ErrInfinite
	}
	name := unsafeBytes(field)
	if err := checkFloatSum(ctx, h, name, x, number.width()); err != nil {
		return 0, err
	}
	return hincrbyfloat(ctx, h, operand{data: name}, x)
}

// checkFloatSum returns ErrInfinite if adding x to a field would overflow a float of the given width, which
// HINCRBYFLOAT allows. Outside a transaction, it misses a concurrent write of another huge number.
func checkFloatSum(ctx context.Context, h *rawHandle, field []byte, x float64, bits int) error {
	greatest := math.MaxFloat64
	if bits == 32 {
		greatest = math.MaxFloat32
	}
	if greatest+math.Abs(x) == greatest { // x is too small to matter, so the usual call needs no read
		return nil
	}
	return command.Do(ctx, h.tgt, command.HGet, h.key(), command.FieldArgs{Key: h.key(), Field: field}, func(b []byte) error {
		old, _ := strconv.ParseFloat(string(b), 64) // HINCRBYFLOAT rejects other text
		if math.Abs(old+x) > greatest {
			return store.ErrInfinite
		}
		return nil
	})
}

// numberField returns the descriptor of the named field of the struct t, which must be a float or else an integer.
func numberField(t reflect.Type, name string, float bool) (descriptor, error) {
	layout, err := marshal.HashLayoutOf(t)
	if err != nil {
		return 0, err
	}
	f, err := layout.Field(name)
	if err != nil {
		return 0, err
	}
	d := plainDescriptor(f.Number())
	if d.format() != 0 && (d.format() == marshal.Float) == float {
		return d, nil
	}
	want := "an integer; AddFloat is for floats"
	if float {
		want = "a float; Add is for integers"
	}
	return 0, msgpack.Explain(fmt.Sprintf("the field %s is not stored as %s", name, want), nil)
}

// structError returns the ErrEncode for the struct type t.
func (h *rawHandle) structError(t reflect.Type, cause error) error {
	return codec{key: h.name()}.encodeError(t, cause)
}
