package types_test

import (
	"context"
	"iter"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

type reading struct {
	Sensor string        `msgpack:"sensor"`
	Value  float64       `msgpack:"value"`
	Count  int8          `msgpack:"n,omitempty"`
	At     time.Time     `msgpack:"at,omitempty"`
	Tags   []string      `msgpack:"tags,omitempty"`
	Raw    []byte        `msgpack:"raw,omitempty"`
	Good   bool          `msgpack:"good,omitempty"`
	Size   uint16        `msgpack:"size,omitempty"`
	For    time.Duration `msgpack:"for,omitempty"`
	Note   string        `msgpack:"-"`
}

func TestStream(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[reading](s, "x")
	want := []reading{
		{Sensor: "a", Value: 1.5},
		{Sensor: "b", Value: -2, Count: -5, At: time.Unix(5, 6).UTC(), Tags: []string{"x", "y"}, Raw: []byte{0, 1}, Good: true, Size: 9, For: time.Second},
		{},
	}
	var ids []types.EntryID
	for _, r := range want {
		r.Note = "is not stored"
		id, err := x.Add(ctx, r)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	all, err := x.Range(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	for i, e := range all {
		require.Equal(t, types.Entry[reading]{ID: ids[i], V: want[i]}, e)
	}
	some, err := x.Range(ctx, ids[1], types.LastID, 1)
	require.NoError(t, err)
	require.Equal(t, all[1:2], some)
	fields, err := types.NewStream[map[string]string](s, "x").Range(ctx, ids[0], ids[0], 0)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"sensor": "a", "value": "1.5"}, fields[0].V)

	n, err := x.Remove(ctx, ids[1], types.EntryID{Ms: 1})
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	n, err = x.TrimBefore(ctx, ids[2])
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	n, err = x.Trim(ctx, 0)
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
	n, err = x.Len(ctx)
	require.NoError(t, err)
	require.Zero(t, n)
	require.ErrorIs(t, x.AddAs(ctx, ids[2], reading{}), store.ErrOldID)
	require.ErrorIs(t, x.AddAs(ctx, types.EntryID{}, reading{}), store.ErrOldID)
	_, err = x.Trim(ctx, -1)
	require.ErrorIs(t, err, store.ErrCount)
}

func TestStreamOfOtherTypes(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	words, records := types.NewStream[string](s, "x"), types.NewStream[fields](s, "x")
	require.NoError(t, words.AddAs(ctx, types.EntryID{Ms: 1}, "hello"))
	require.NoError(t, records.AddAs(ctx, types.EntryID{Ms: 2}, fields{"b": "2", "value": "7"}))
	all, err := words.Range(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Equal(t, []types.Entry[string]{{ID: types.EntryID{Ms: 1}, V: "hello"}, {ID: types.EntryID{Ms: 2}, V: "7"}}, all)
	got, err := types.NewStream[int](s, "x").Range(ctx, types.EntryID{}, types.LastID, 0)
	require.ErrorIs(t, err, types.ErrDecode)
	require.Equal(t, []types.Entry[int]{{ID: types.EntryID{Ms: 2}, V: 7}}, got)
	_, err = records.Add(ctx, nil)
	require.ErrorIs(t, err, types.ErrEncode)
	_, err = types.NewStream[any](s, "x").Add(ctx, func() {})
	require.ErrorIs(t, err, types.ErrEncode)
}

// TestStreamFollow checks that Follow yields existing entries and then new entries.
func TestStreamFollow(t *testing.T) {
	s := newStore(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	x, want := types.NewStream[int](s, "x"), 0
	_, err := x.Add(ctx, 0)
	require.NoError(t, err)
	for e, err := range x.Follow(ctx, types.EntryID{}) {
		if want == 10 {
			require.ErrorIs(t, err, context.Canceled)
			break
		}
		require.NoError(t, err)
		require.Equal(t, want, e.V)
		if want++; want == 10 {
			cancel()
			continue
		}
		go func() { _, _ = x.Add(ctx, want) }()
	}
	require.Equal(t, 10, want)
	err = s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		for _, err := range x.In(tx).Follow(t.Context(), types.LastID) {
			return err
		}
		return nil
	})
	require.ErrorIs(t, err, store.ErrEmpty)
}

func TestStreamIterators(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[int](s, "x")
	for n := range 1000 {
		require.NoError(t, x.AddAs(ctx, types.EntryID{Ms: 1, Seq: uint64(n + 1)}, n))
	}
	require.NoError(t, x.AddAs(ctx, types.LastID, 1000))
	want := 500
	for e, err := range x.After(ctx, types.EntryID{Ms: 1, Seq: 500}) {
		require.NoError(t, err)
		require.Equal(t, want, e.V)
		want++
	}
	require.Equal(t, 1001, want)
	for e, err := range x.Backward(ctx) {
		want--
		require.NoError(t, err)
		require.Equal(t, want, e.V)
	}
	require.Zero(t, want)
	y := types.NewStream[int](s, "y")
	for n := range 1000 {
		_, err := y.AddCapped(ctx, 100, n)
		require.NoError(t, err)
	}
	n, err := y.Len(ctx)
	require.NoError(t, err)
	require.True(t, 100 <= n && n < 200, n)
}

func TestFollowStartsAtTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := types.NewStream[int](newStore(t), "replies")
		for i := range 2 { // a missing key, and then a stream with an entry
			entries := x.Follow(t.Context(), types.LastID)
			_, err := x.Add(t.Context(), i)
			require.NoError(t, err)
			for e, err := range entries {
				require.NoError(t, err)
				require.Equal(t, i, e.V)
				break
			}
		}
	})
}

func TestStreamRangeAllocatesPerBatch(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[reading](s, "x")
	for i := range 100 {
		_, err := x.Add(ctx, reading{Sensor: "kitchen", Value: 1.5, Size: uint16(1000 + i), At: time.Unix(5, 6)})
		require.NoError(t, err)
	}
	requireMaxAllocs(t, 25, func() { _, _ = x.Range(ctx, types.EntryID{}, types.LastID, 0) })
}

func TestStreamRangeOfEntriesWithDifferentFields(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[map[string]string](s, "x")
	values := []string{"", "7", "-4000", "9223372036854775807", "007", strings.Repeat("a", 63), strings.Repeat("b", 64), strings.Repeat("c", 5000)}
	var want []types.Entry[map[string]string]
	for i := range 300 {
		v := map[string]string{}
		for j := range 1 + i/3%12 {
			v[strconv.Itoa(j+i/7)] = values[(i+j)%len(values)]
		}
		id, err := x.Add(ctx, v)
		require.NoError(t, err)
		want = append(want, types.Entry[map[string]string]{ID: id, V: v})
	}
	got, err := x.Range(ctx, types.EntryID{}, types.LastID, 0)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestStreamIterationReadsLittleBeforeItsFirstEntry(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[int](s, "x")
	var ids []types.EntryID
	for i := range 20 {
		id, err := x.Add(ctx, i)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	seen := 0
	for _, err := range x.After(ctx, types.EntryID{}) {
		require.NoError(t, err)
		seen++
		_, err = x.Remove(ctx, ids[10:]...)
		require.NoError(t, err)
	}
	require.Equal(t, 10, seen)
}

func TestStreamDeliveryAllocations(t *testing.T) {
	s, ctx := newStore(t), t.Context()
	x := types.NewStream[reading](s, "x")
	g := x.Group("g")
	_, err := g.Create(ctx, types.EntryID{})
	require.NoError(t, err)
	add := func() {
		_, err := x.AddCapped(ctx, 1000, reading{Sensor: "kitchen", At: time.Unix(5, 6)})
		require.NoError(t, err)
	}
	requireMaxAllocs(t, 1, add)

	next, stop := iter.Pull2(g.Messages(ctx, "c"))
	defer stop()
	requireMaxAllocs(t, 18, func() {
		add()
		m, err, _ := next()
		require.NoError(t, err)
		_, err = m.Ack(ctx)
		require.NoError(t, err)
	})
}
