package marshal

import (
	"errors"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
)

// These stand for the types of other packages.
type (
	token struct {
		Access string
		raw    any
	}
	stamp struct {
		time.Time
		zone string
	}
)

var oneSecond = time.Unix(1, 0).UTC()

// storedTime is the output of oneSecond.MarshalBinary.
const storedTime = "\x01\x00\x00\x00\x0ew\x91\xf7\x01\x00\x00\x00\x00\xff\xff"

func textsOf(pairs [][]byte) (texts []string) {
	for _, b := range pairs {
		texts = append(texts, string(b))
	}
	return texts
}

// requireDecodes checks that a value and an entry are both read as want.
func requireDecodes(t *testing.T, want any, value string, entry ...string) {
	t.Helper()
	typ := reflect.TypeOf(want)
	v := reflect.New(typ).Elem()
	require.NoError(t, Decode([]byte(value), v))
	require.Equal(t, want, v.Interface())

	var pairs [][]byte
	for _, text := range entry {
		pairs = append(pairs, []byte(text))
	}
	v.SetZero()
	require.NoError(t, LayoutOf(typ, false).Decode(pairs, v, new(Strings)))
	require.Equal(t, want, v.Interface())
}

// The bytes are those that release e8c63f24 writes for the type without the tags.
func TestTagStoresExportedParts(t *testing.T) {
	type login struct {
		User  string
		Token *token `reside:"exported"`
		Extra any    `reside:"exported"`
		At    stamp  `reside:"exported"`
	}
	v := login{"ada", &token{"t", 1}, token{"u", 2}, stamp{oneSecond, "x"}}
	const value = "\x84\xa4User\xa3ada\xa5Token\x81\xa6Access\xa1t\xa5Extra\x81\xa6Access\xa1u\xa2At\xc4\x0f" + storedTime
	entry := []string{"User", "ada", "Token", "\x81\xa6Access\xa1t", "Extra", "\x81\xa6Access\xa1u", "At", storedTime}

	b, err := Append(nil, v)
	require.NoError(t, err)
	require.Equal(t, value, string(b))
	pairs, err := encodeEntry(v)
	require.NoError(t, err)
	require.Equal(t, entry, textsOf(pairs))
	requireDecodes(t, login{"ada", &token{Access: "t"}, map[string]any{"Access": "u"}, stamp{Time: oneSecond}}, value, entry...)

	type whole struct {
		token `reside:"exported"`
	}
	requireDecodes(t, whole{token{Access: "t"}}, "\x81\xa6Access\xa1t", "Access", "t")
	requireStoredWhole(t, whole{token{Access: "t"}})
}

func TestTagAppliesOnlyToItsField(t *testing.T) {
	requireRejected(t, struct {
		A token `reside:"exported"`
		B token
	}{}, "B.raw")
	requireRejected(t, struct {
		A token `reside:"export"`
	}{}, "A")

	_, err := Append(nil, token{})
	require.ErrorContains(t, err, `hold or embed it in a field with the tag reside:"exported"`)
	require.NotContains(t, err.Error(), "codec")
	_, err = Append(nil, withOld[url.Userinfo]{})
	require.NotContains(t, err.Error(), "reside:\"", "expected no advice that would store nothing")

	type hooks struct{ Done func() }
	type client struct {
		Hooks hooks `reside:"exported"`
	}
	requireStoredWhole(t, client{})
	_, err = Append(nil, client{hooks{func() {}}})
	require.ErrorContains(t, err, "Hooks.Done")
}

type event struct {
	time.Time
	Name string
}

func TestFieldsBesideEmbeddedMarshalerAreStored(t *testing.T) {
	type Event = event
	requireStoredWhole(t, event{oneSecond, "login"})
	requireStoredWhole(t, struct{ Event }{event{oneSecond, "login"}})
	requireStoredWhole(t, struct {
		time.Time
		Tags []string
	}{oneSecond, []string{"a"}})
	requireStoredWhole(t, struct {
		*url.URL
		Seen time.Time
	}{&url.URL{Host: "example.com"}, oneSecond})
	requireStoredWhole(t, struct {
		uuid.UUID
		Counts map[string]int
	}{uuid.Max(), map[string]int{"a": 1}})

	// It inherits IsZero too.
	requireStoredWhole(t, struct {
		Last event `msgpack:",omitempty"`
	}{event{Name: "login"}})

	pairs, err := encodeEntry(event{oneSecond, "login"})
	require.NoError(t, err)
	require.Equal(t, []string{"Time", storedTime, "Name", "login"}, textsOf(pairs))
}

// Release e8c63f24 calls the inherited method if the other fields are zero.
func TestOutputOfInheritedMethodIsRead(t *testing.T) {
	requireDecodes(t, event{Time: oneSecond}, storedTime, "value", storedTime)
	requireDecodes(t, struct{ E event }{event{Time: oneSecond}}, "\x81\xa1E\xc4\x0f"+storedTime, "E", storedTime)
}

// An optionalTime has the encoding of its embedded field if it is valid.
type optionalTime struct {
	time.Time
	valid bool
}

func (o optionalTime) MarshalBinary() ([]byte, error) {
	if !o.valid {
		return []byte{}, nil
	}
	return o.Time.MarshalBinary()
}

func (o *optionalTime) UnmarshalBinary(b []byte) error {
	if o.valid = len(b) > 0; !o.valid {
		return nil
	}
	return o.Time.UnmarshalBinary(b)
}

func TestOwnMethodThatAgreesWithEmbeddedOneIsUsed(t *testing.T) {
	requireStoredWhole(t, optionalTime{oneSecond, true})
	requireStoredWhole(t, struct{ At optionalTime }{optionalTime{oneSecond, true}})
}

// These have a text for people, which the program never parses.
type (
	status    int
	password  string
	rectangle struct{ Width, Height int }
)

func (status) MarshalText() ([]byte, error)    { return []byte("active"), nil }
func (password) MarshalText() ([]byte, error)  { return []byte("***"), nil }
func (rectangle) MarshalText() ([]byte, error) { return nil, errors.New("not called") }

func TestTypeWithoutUnmarshalMethodIsStoredByKind(t *testing.T) {
	type account struct {
		Status    status
		Passwords []password
		Photo     rectangle
	}
	requireStoredWhole(t, account{1, []password{"secret", "***"}, rectangle{3, 4}})
}

func TestEntryUsesMethodsForUnexportedFields(t *testing.T) {
	requireStoredWhole(t, *big.NewInt(7))
}

// A binaryUUID is stored as the UUIDs of other packages are.
type binaryUUID [16]byte

func (u binaryUUID) MarshalBinary() ([]byte, error) { return u[:], nil }

func (u *binaryUUID) UnmarshalBinary(b []byte) error {
	copy(u[:], b)
	return nil
}

func TestStandardUUIDReadsSixteenBytes(t *testing.T) {
	for _, first := range []byte{0x00, 0x81, 0xaf, 0xc4} { // the others are valid MessagePack too
		id := uuid.UUID{first, 14, 3}
		got, errs := readBack(t, binaryUUID(id), reflect.TypeFor[uuid.UUID]())
		require.Equal(t, [2]error{}, errs)
		require.Equal(t, [2]any{id, id}, got)

		got, errs = readBack(t, withOld[binaryUUID]{1, binaryUUID(id)}, reflect.TypeFor[withOld[uuid.UUID]]())
		require.Equal(t, [2]error{}, errs)
		require.Equal(t, [2]any{withOld[uuid.UUID]{1, id}, withOld[uuid.UUID]{1, id}}, got)
	}
}

func TestMarshalerInInterfaceIsReadAsText(t *testing.T) {
	addr := netip.MustParseAddr("10.0.0.1")
	v := map[string]any{
		"id": uuid.Max(), "addr": addr, "ip": net.IPv4(10, 0, 0, 1), "sum": big.NewInt(7), "in": struct{ A netip.Addr }{addr},
	}
	want := map[string]any{
		"id": uuid.Max().String(), "addr": "10.0.0.1", "ip": "10.0.0.1", "sum": "7", "in": map[string]any{"A": "10.0.0.1"},
	}
	got, errs := readBack(t, v, reflect.TypeOf(v))
	require.Equal(t, [2]error{}, errs)
	require.Equal(t, [2]any{want, want}, got)

	// A reader with the concrete type parses the text.
	got, errs = readBack(t, withOld[any]{1, addr}, reflect.TypeFor[withOld[netip.Addr]]())
	require.NoError(t, errs[0])
	require.Equal(t, withOld[netip.Addr]{1, addr}, got[0])

	_, err := Append(nil, map[string]any{"id": binaryUUID{1}})
	require.ErrorContains(t, err, "would be returned as bytes")
}

// A member with the text would be a twin of the one that an earlier release has stored.
func TestMarshalerInInterfaceOfMemberKeepsItsBytes(t *testing.T) {
	v := []any{netip.MustParseAddr("10.0.0.1")}
	_, err := msgpack.Append(nil, &v, msgpack.Member)
	require.ErrorContains(t, err, "convert it to a string")
	for _, mode := range []msgpack.Mode{msgpack.Hashed, msgpack.HashedLookup} {
		b, err := msgpack.Append(nil, &v, mode)
		require.NoError(t, err)
		require.Equal(t, "\x91\xc4\x04\x0a\x00\x00\x01", string(b))
	}
}

func TestDigitInEntryIsNotMistakenForMessagePack(t *testing.T) {
	_, errs := readBack(t, withOld[int]{1, 5}, reflect.TypeFor[withOld[*int64]]())
	require.ErrorContains(t, errs[1], "a number in text")
	_, errs = readBack(t, withOld[*int]{1, new(53)}, reflect.TypeFor[withOld[int]]())
	require.ErrorContains(t, errs[1], "field Old is not a valid int")
	got, errs := readBack(t, withOld[*int]{1, new(53)}, reflect.TypeFor[withOld[*int64]]())
	require.NoError(t, errs[1])
	require.Equal(t, withOld[*int64]{1, new(int64(53))}, got[1])

	// Earlier releases write these bytes, which an int writes for 5.
	requireDecodes(t, struct{ N *int }{new(53)}, "\x81\xa1N5", "N", "5")
}

type (
	folder struct{ Links []link }
	Folder = folder
	link   struct {
		Folder
		Label string
	}
)

// The form of a link has depended on which of the two types a process has used first.
func TestBothFormsOfRecursiveEmbeddingAreRead(t *testing.T) {
	want := folder{[]link{{folder{[]link{}}, "a"}}}
	const inlined, nested = "\x91\x82\xa5Links\x90\xa5Label\xa1a", "\x91\x82\xa6Folder\x81\xa5Links\x90\xa5Label\xa1a"
	requireDecodes(t, want, "\x81\xa5Links"+inlined, "Links", nested)
	requireDecodes(t, want, "\x81\xa5Links"+nested, "Links", inlined)
}
