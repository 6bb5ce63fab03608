package types_test

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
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

// storedFields adds v to a new stream, checks that it is read back equal, and returns the entry's fields.
func storedFields[T any](t *testing.T, c types.Codec[T], v T) fields {
	t.Helper()
	s := newStore(t)
	x := types.NewStreamCodec(s, "x", c)
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		return errorOf(x.In(tx).Add(ctx, v))
	}))
	all, err := x.Range(t.Context(), types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Equal(t, v, all[0].V)
	raw, err := types.NewStream[fields](s, "x").Range(t.Context(), types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	return raw[0].V
}

// decodeFields reads an entry with the given fields as a T.
func decodeFields[T any](t *testing.T, c types.Codec[T], stored fields) (v T, err error) {
	t.Helper()
	s := newStore(t)
	require.NoError(t, errorOf(types.NewStream[fields](s, "x").Add(t.Context(), stored)))
	for e, bad := range types.NewStreamCodec(s, "x", c).After(t.Context(), types.EntryID{}) {
		v, err = e.V, bad
	}
	return v, err
}

func requireDecoded[T any](t *testing.T, c types.Codec[T], stored fields, want T) {
	t.Helper()
	got, err := decodeFields(t, c, stored)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestStreamStoresEmbeddedFields(t *testing.T) {
	north := envelope{"north"}
	require.Equal(t, fields{"Tenant": "north", "Amount": "7"}, storedFields(t, nil, placed{north, 7}))
	require.Equal(t, fields{"Tenant": "north", "Hops": "2"}, storedFields(t, nil, struct{ routed }{routed{north, 2}}))
	type pointer struct {
		*envelope
		serial
	}
	require.Equal(t, fields{"Tenant": "north", "serial": "3"}, storedFields(t, nil, pointer{&north, 3}))
	require.Equal(t, fields{"serial": "0"}, storedFields(t, nil, pointer{}))
	require.Contains(t, storedFields(t, nil, struct{ Envelope }{Envelope(north)}), "Envelope",
		"the embedded field must be stored under its type name, as in released versions")
	storedFields(t, nil, chain{&chain{nil, 2}, 1})
}

func TestStreamStoresFieldsWhoseNamesClash(t *testing.T) {
	require.Equal(t, "outer", storedFields(t, nil, struct {
		envelope
		Tenant string
	}{envelope{"inner"}, "outer"})["Tenant"])
	storedFields(t, nil, struct {
		envelope
		*rival
	}{envelope{"a"}, &rival{"b"}})
	storedFields(t, nil, struct {
		A int `msgpack:"n,omitempty"`
		B int `msgpack:"n"`
	}{0, 2})
}

func TestStreamDecodesOtherLayouts(t *testing.T) {
	requireDecoded(t, nil, fields{"Amount": "7"}, placed{Amount: 7})
	requireDecoded(t, nil, fields{"Tenant": "north", "more": "x"}, struct{ *Envelope }{&Envelope{"north"}})
	requireDecoded(t, nil, fields{"old": "7"}, struct {
		N int `msgpack:"new,alias:old"`
	}{7})
}

func TestStreamRejectsEntryWithoutKnownFields(t *testing.T) {
	other := fields{"other": "1"}
	for _, err := range []error{
		errorOf(decodeFields[placed](t, nil, other)), errorOf(decodeFields[*placed](t, nil, fields{"Amount": "7"})),
		errorOf(decodeFields[int](t, nil, other)), errorOf(decodeFields(t, types.JSON[int]{}, other)),
		errorOf(decodeFields(t, types.Text[placed]{}, other)),
	} {
		require.ErrorIs(t, err, types.ErrDecode)
		require.ErrorContains(t, err, "none of the type's fields")
	}
}

func TestScriptDecodesStructAsStreamDoes(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	got, err := script.New[placed]("return {'Tenant', 'north', 'Amount', 7}").Run(ctx, s, nil)
	require.NoError(t, err)
	require.Equal(t, placed{envelope{"north"}, 7}, got)
	require.NoError(t, errorOf(script.New[placed]("return {}").Run(ctx, s, nil)))
	require.ErrorIs(t, errorOf(script.New[placed]("return {'other', 1}").Run(ctx, s, nil)), types.ErrDecode)
}

func TestStreamIteratorsContinueAfterDecodeError(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	const bad = 300 // more than two batches
	x := types.NewStream[int](s, "x")
	require.NoError(t, x.AddAs(ctx, types.EntryID{Ms: 1}, 7))
	for i := range uint64(bad) {
		require.NoError(t, types.NewStream[string](s, "x").AddAs(ctx, types.EntryID{Ms: 2, Seq: i}, "secret"))
	}
	require.NoError(t, x.AddAs(ctx, types.EntryID{Ms: 3}, 7))
	for name, all := range map[string]iter.Seq2[types.Entry[int], error]{
		"After": x.After(ctx, types.EntryID{}), "Backward": x.Backward(ctx), "Follow": x.Follow(ctx, types.EntryID{}),
	} {
		good, failed := 0, map[types.EntryID]bool{}
		for e, err := range all {
			if errors.Is(err, types.ErrDecode) {
				failed[e.ID] = true
				require.EqualError(t, err, `reside: key "x": cannot decode entry `+e.ID.String()+" as int: field value is not a valid int")
			} else if good += e.V; good == 14 {
				break
			}
		}
		require.Equal(t, 14, good, name)
		require.Len(t, failed, bad, name)
	}
}

func TestTextStream(t *testing.T) {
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
		storedFields(t, types.Text[event]{}, event{Envelope{"north"}, &five, nil, "5", time.Unix(1, 0).UTC(), slog.LevelWarn, netip.IPv6Loopback(), []string{"a"}}))
	requireDecoded(t, types.Text[map[string]any]{}, fields{"n": "5"}, map[string]any{"n": "5"})
	requireDecoded(t, types.Text[*int]{}, fields{"value": "5"}, &five)
	requireDecoded(t, nil, fields{"n": "5"}, map[string]any{"n": int64('5')}) // the default, as in released versions
	for _, name := range []string{"N", "At", "tags"} {
		got, err := decodeFields(t, types.Text[event]{}, fields{"Any": "x", name: "secret"})
		require.ErrorIs(t, err, types.ErrDecode)
		require.NotContains(t, err.Error(), "secret")
		require.Zero(t, got)
	}
	require.Equal(t, fields{"value": `{"Tenant":"north"}`}, storedFields(t, types.JSON[Envelope]{}, Envelope{"north"}))
}

func TestTextStreamFollowsJSONTags(t *testing.T) {
	type login struct {
		User     string `json:"user_id" msgpack:"u"`
		Password string `json:"-"`
	}
	require.Equal(t, fields{"user_id": "ada"}, storedFields(t, types.Text[login]{}, login{User: "ada"}))
	require.Equal(t, fields{"u": "ada", "Password": ""}, storedFields(t, nil, login{User: "ada"}))
}

func TestTextStreamOmitsNilMapElements(t *testing.T) {
	x := types.NewStreamCodec(newStore(t), "x", types.Text[map[string]any]{})
	require.NoError(t, errorOf(x.Add(t.Context(), map[string]any{"a": 1, "b": nil})))
	all, err := x.Range(t.Context(), types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Equal(t, map[string]any{"a": "1"}, all[0].V)
}

func TestTextValues(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewHashCodec[string](s, "h", nil, types.Text[any]{})
	require.NoError(t, errorOf(h.Set(ctx, "n", 5)))
	got, _, err := h.Get(ctx, "n")
	require.NoError(t, err)
	require.Equal(t, "5", got)

	var cyclic any
	cyclic = &cyclic
	type stamped struct {
		time.Time
		Note string
	}
	for i, v := range []any{nil, (*int)(nil), cyclic, func() {}, stamped{Note: "would be lost"}} {
		require.ErrorIs(t, errorOf(h.Set(ctx, "n", v)), types.ErrEncode, i)
	}
}
