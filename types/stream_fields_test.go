package types_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// Package marshal tests the layouts of many more types.

type fields = map[string]string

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

func TestStreamCodecChoosesFields(t *testing.T) {
	v := reading{Sensor: "hall", Value: 1.5, Tags: []string{"a"}}
	require.Equal(t, fields{"sensor": "hall", "value": "1.5", "tags": "\x91\xa1a"}, storedFields(t, nil, v))
	require.Equal(t, fields{"sensor": "hall", "value": "1.5", "tags": `["a"]`}, storedFields(t, types.Text[reading]{}, v))
	require.Equal(t, fields{"value": `{"a":"b"}`}, storedFields(t, types.JSON[fields]{}, fields{"a": "b"}))
}

func TestStreamReturnsNoPartOfUndecodableEntry(t *testing.T) {
	got, err := decodeFields(t, types.Text[reading]{}, fields{"sensor": "hall", "tags": "secret"})
	require.ErrorIs(t, err, types.ErrDecode)
	require.NotContains(t, err.Error(), "secret")
	require.Zero(t, got)
}

func TestStreamRejectsEntryWithoutKnownFields(t *testing.T) {
	other := fields{"other": "1"}
	for _, err := range []error{
		errorOf(decodeFields[reading](t, nil, other)), errorOf(decodeFields(t, types.Text[reading]{}, other)),
		errorOf(decodeFields[int](t, nil, other)), errorOf(decodeFields(t, types.JSON[int]{}, other)),
	} {
		require.ErrorIs(t, err, types.ErrDecode)
		require.ErrorContains(t, err, "none of the type's fields")
	}
}

func TestScriptDecodesStructAsStreamDoes(t *testing.T) {
	type envelope struct{ Tenant string }
	type placed struct {
		envelope
		Amount int
	}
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

func TestTextValues(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	h := types.NewStringCodec(s, "k", types.Text[any]{})
	require.NoError(t, h.Set(ctx, 5))
	got, _, err := h.Get(ctx)
	require.NoError(t, err)
	require.Equal(t, "5", got)

	var cyclic any
	cyclic = &cyclic
	type stamped struct {
		time.Time
		Note string
	}
	for i, v := range []any{nil, (*int)(nil), cyclic, func() {}, stamped{Note: "would be lost"}} {
		require.ErrorIs(t, h.Set(ctx, v), types.ErrEncode, i)
	}
}
