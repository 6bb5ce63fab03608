package marshal

import (
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/msgpack"
)

type (
	envelope struct{ Tenant string }
	routed   struct {
		envelope
		Hops int
	}
	rival    struct{ Tenant string }
	serial   int
	Envelope struct{ Tenant string }
	chain    struct {
		*chain
		N int
	}
	placed struct {
		envelope
		Amount int
	}
	fields = map[string]string
)

// The second argument of LayoutOf.
const (
	defaultLayout = false
	textLayout    = true
)

// valueOf returns an addressable copy of v.
func valueOf(v any) reflect.Value {
	value := reflect.New(reflect.TypeOf(v)).Elem()
	value.Set(reflect.ValueOf(v))
	return value
}

// encodedFields returns the fields of the entry for v.
func encodedFields(t *testing.T, text bool, v any) fields {
	t.Helper()
	var e Entry
	require.NoError(t, LayoutOf(reflect.TypeOf(v), text).Encode(&e, valueOf(v), msgpack.Store))
	all := fields{}
	for pair := range slices.Chunk(e.Pairs, 2) {
		all[string(pair[0])] = string(pair[1])
	}
	return all
}

// storedFields is like encodedFields, and also checks that the entry decodes to v.
func storedFields(t *testing.T, text bool, v any) fields {
	t.Helper()
	layout := LayoutOf(reflect.TypeOf(v), text)
	var e Entry
	require.NoError(t, layout.Encode(&e, valueOf(v), msgpack.Store))
	got := reflect.New(reflect.TypeOf(v)).Elem()
	require.NoError(t, layout.Decode(e.Pairs, got, new(Strings)))
	require.Equal(t, v, got.Interface())
	return encodedFields(t, text, v)
}

// decodeEntry decodes an entry with the given fields as the type typ.
func decodeEntry(text bool, stored fields, typ reflect.Type) (any, error) {
	var pairs [][]byte
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		pairs = append(pairs, []byte(name), []byte(stored[name]))
	}
	v := reflect.New(typ).Elem()
	err := LayoutOf(typ, text).Decode(pairs, v, new(Strings))
	return v.Interface(), err
}

func requireDecoded(t *testing.T, text bool, stored fields, want any) {
	t.Helper()
	got, err := decodeEntry(text, stored, reflect.TypeOf(want))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestEntryStoresEmbeddedFields(t *testing.T) {
	north := envelope{"north"}
	require.Equal(t, fields{"Tenant": "north", "Amount": "7"}, storedFields(t, defaultLayout, placed{north, 7}))
	require.Equal(t, fields{"Tenant": "north", "Hops": "2"}, storedFields(t, defaultLayout, struct{ routed }{routed{north, 2}}))
	type pointer struct {
		*envelope
		serial
	}
	require.Equal(t, fields{"Tenant": "north", "serial": "3"}, storedFields(t, defaultLayout, pointer{&north, 3}))
	require.Equal(t, fields{"serial": "0"}, storedFields(t, defaultLayout, pointer{}))
	require.Contains(t, storedFields(t, defaultLayout, struct{ Envelope }{Envelope(north)}), "Envelope",
		"the embedded field must be stored under its type name, as in released versions")
	storedFields(t, defaultLayout, chain{&chain{nil, 2}, 1})
}

func TestEntryStoresFieldsWhoseNamesClash(t *testing.T) {
	require.Equal(t, "outer", storedFields(t, defaultLayout, struct {
		envelope
		Tenant string
	}{envelope{"inner"}, "outer"})["Tenant"])
	storedFields(t, defaultLayout, struct {
		envelope
		*rival
	}{envelope{"a"}, &rival{"b"}})
	storedFields(t, defaultLayout, struct {
		A int `msgpack:"n,omitempty"`
		B int `msgpack:"n"`
	}{0, 2})
}

func TestEntryDecodesOtherLayouts(t *testing.T) {
	requireDecoded(t, defaultLayout, fields{"Amount": "7"}, placed{Amount: 7})
	requireDecoded(t, defaultLayout, fields{"Tenant": "north", "more": "x"}, struct{ *Envelope }{&Envelope{"north"}})
	requireDecoded(t, defaultLayout, fields{"old": "7"}, struct {
		N int `msgpack:"new,alias:old"`
	}{7})
}

func TestTextEntry(t *testing.T) {
	five := 5
	type event struct {
		Envelope
		N, Missing *int
		Any        any
		At         time.Time
		Level      slog.Level
		Addr       netip.Addr
		Tags       []string `msgpack:"tags"`
	}
	require.Equal(t,
		fields{"Tenant": "north", "N": "5", "Any": "5", "At": "1970-01-01T00:00:01Z", "Level": "WARN", "Addr": "::1", "tags": `["a"]`},
		storedFields(t, textLayout, event{Envelope{"north"}, &five, nil, "5", time.Unix(1, 0).UTC(), slog.LevelWarn, netip.IPv6Loopback(), []string{"a"}}))
	requireDecoded(t, textLayout, fields{"n": "5"}, map[string]any{"n": "5"})
	requireDecoded(t, textLayout, fields{"value": "5"}, &five)
	requireDecoded(t, defaultLayout, fields{"n": "5"}, map[string]any{"n": int64('5')}) // the default, as in released versions
	for _, name := range []string{"N", "At", "tags"} {
		_, err := decodeEntry(textLayout, fields{"Any": "x", name: "secret"}, reflect.TypeFor[event]())
		require.ErrorContains(t, err, "field "+name)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestTextEntryFollowsJSONTags(t *testing.T) {
	type login struct {
		User     string `json:"user_id" msgpack:"u"`
		Password string `json:"-"`
	}
	require.Equal(t, fields{"user_id": "ada"}, storedFields(t, textLayout, login{User: "ada"}))
	require.Equal(t, fields{"u": "ada", "Password": ""}, storedFields(t, defaultLayout, login{User: "ada"}))
}

func TestTextEntryOmitsNilMapElements(t *testing.T) {
	require.Equal(t, fields{"a": "1"}, encodedFields(t, textLayout, map[string]any{"a": 1, "b": nil}))
}

func TestPointerToStructIsOneField(t *testing.T) {
	_, err := decodeEntry(defaultLayout, fields{"Amount": "7"}, reflect.TypeFor[*placed]())
	require.ErrorIs(t, err, ErrNoKnownField)
}

func TestEntryOfMap(t *testing.T) {
	require.Equal(t, fields{"b": "2", "value": "7"}, storedFields(t, defaultLayout, map[string]int{"b": 2, "value": 7}))
	_, err := decodeEntry(defaultLayout, fields{"value": "hello"}, reflect.TypeFor[map[string]int]())
	require.ErrorContains(t, err, "not a valid int")
}

func TestEntryRejectsFunction(t *testing.T) {
	_, err := encodeEntry((func())(nil))
	require.Error(t, err)
}

func TestEntryOfTimeIsDecodedInUTC(t *testing.T) {
	at := time.Unix(7, 8).In(time.FixedZone("there", 3600))
	requireDecoded(t, defaultLayout, encodedFields(t, defaultLayout, at), at.UTC())
}
