package types_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// fieldsOn returns a fake clock and a hash with the fields a, b and c in a store that uses it.
func fieldsOn(t *testing.T) (*clock, types.Hash[string, string]) {
	c := newClock()
	s := openStore(t, store.Options{Clock: c})
	return c, newHash(t, s, "h", pair{"a", "1"}, pair{"b", "2"}, pair{"c", "3"})
}

// ttl returns the TTL of field, or -1 if the field is missing or has no TTL.
func ttl(t *testing.T, h types.Hash[string, string], field string) time.Duration {
	t.Helper()
	d, ok, err := h.FieldTTL(t.Context(), field)
	require.NoError(t, err)
	if !ok {
		return -1
	}
	return d
}

func TestHashFieldsExpire(t *testing.T) {
	c, h := fieldsOn(t)
	ctx := t.Context()
	replies, err := h.ExpireFields(ctx, 1500*time.Millisecond, store.Always, "a", "x", "b")
	require.NoError(t, err)
	require.Equal(t, []types.FieldResult{types.FieldChanged, types.FieldMissing, types.FieldChanged}, replies)
	c.advance(time.Second)
	require.Equal(t, 500*time.Millisecond, ttl(t, h, "a"))
	ttls, err := h.FieldTTLs(ctx, "a", "x", "c")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[time.Duration]{{500 * time.Millisecond, true}, {}, {}}, ttls)
	times, err := h.FieldExpireTimes(ctx, "c", "b")
	require.NoError(t, err)
	require.False(t, times[0].OK)
	require.True(t, times[1].OK)
	require.True(t, times[1].V.Equal(c.Now().Add(500*time.Millisecond)))
	c.advance(501 * time.Millisecond)
	require.Equal(t, []pair{{"c", "3"}}, entries(t, h))
}

func TestHashExpireFieldsAt(t *testing.T) {
	c, h := fieldsOn(t)
	ctx := t.Context()
	replies, err := h.ExpireFieldsAt(ctx, c.Now().Add(time.Minute+time.Microsecond), store.Always, "a")
	require.NoError(t, err)
	require.Equal(t, []types.FieldResult{types.FieldChanged}, replies)
	require.Equal(t, time.Minute+time.Millisecond, ttl(t, h, "a"), "the TTL must be rounded up to a millisecond")
	replies, err = h.ExpireFieldsAt(ctx, c.Now().Add(-time.Second), store.Always, "a", "b", "x")
	require.NoError(t, err)
	require.Equal(t, []types.FieldResult{types.FieldRemoved, types.FieldRemoved, types.FieldMissing}, replies)
	replies, err = h.ExpireFields(ctx, 0, store.Always, "c")
	require.NoError(t, err)
	require.Equal(t, []types.FieldResult{types.FieldRemoved}, replies)
	there, err := h.Exists(ctx)
	require.NoError(t, err)
	require.False(t, there)
}

func TestHashExpireFieldsUnderConditions(t *testing.T) {
	_, h := fieldsOn(t)
	ctx := t.Context()
	for _, c := range []struct {
		d    time.Duration
		when store.When
		want types.FieldResult
		ttl  time.Duration
	}{
		{time.Minute, store.IfTTL, types.FieldUnchanged, -1},
		{time.Minute, store.IfLonger, types.FieldUnchanged, -1},
		{time.Minute, store.IfSooner, types.FieldChanged, time.Minute},
		{time.Hour, store.IfNoTTL, types.FieldUnchanged, time.Minute},
		{time.Hour, store.IfSooner, types.FieldUnchanged, time.Minute},
		{time.Hour, store.IfLonger, types.FieldChanged, time.Hour},
		{time.Second, store.IfLonger, types.FieldUnchanged, time.Hour},
		{time.Second, store.IfTTL, types.FieldChanged, time.Second},
		{time.Hour, store.Always, types.FieldChanged, time.Hour},
	} {
		replies, err := h.ExpireFields(ctx, c.d, c.when, "a")
		require.NoError(t, err)
		require.Equal(t, []types.FieldResult{c.want}, replies, "%+v", c)
		require.Equal(t, c.ttl, ttl(t, h, "a"), "%+v", c)
	}
}

func TestHashPersistFields(t *testing.T) {
	_, h := fieldsOn(t)
	ctx := t.Context()
	_, err := h.ExpireFields(ctx, time.Minute, store.Always, "a")
	require.NoError(t, err)
	replies, err := h.PersistFields(ctx, "a", "b", "x")
	require.NoError(t, err)
	require.Equal(t, []types.FieldResult{types.FieldChanged, types.FieldUnchanged, types.FieldMissing}, replies)
	require.Equal(t, time.Duration(-1), ttl(t, h, "a"))
}

// TestHashWritesAndDeadlines checks which calls keep, set or clear a field's TTL.
func TestHashWritesAndDeadlines(t *testing.T) {
	c, h := fieldsOn(t)
	ctx := t.Context()
	for name, w := range map[string]struct {
		write func() error
		want  time.Duration
	}{
		"Set clears":       {func() error { _, err := h.Set(ctx, "a", "7"); return err }, -1},
		"SetWith clears":   {func() error { _, err := h.SetWith(ctx, types.HSetOptions{}, pair{"a", "7"}); return err }, -1},
		"Add keeps":        {func() error { _, err := h.Add(ctx, "a", 1); return err }, time.Minute},
		"AddFloat keeps":   {func() error { _, err := h.AddFloat(ctx, "a", 1); return err }, time.Minute},
		"KeepTTL keeps":    {func() error { return setWith(ctx, h, types.KeepTTL()) }, time.Minute},
		"After sets":       {func() error { return setWith(ctx, h, types.After(time.Hour)) }, time.Hour},
		"At sets":          {func() error { return setWith(ctx, h, types.At(c.Now().Add(time.Hour))) }, time.Hour},
		"GetExpire clears": {func() error { _, err := h.GetExpire(ctx, types.Expiry{}, "a"); return err }, -1},
		"GetExpire keeps":  {func() error { _, err := h.GetExpire(ctx, types.KeepTTL(), "a"); return err }, time.Minute},
		"GetExpire sets":   {func() error { _, err := h.GetExpire(ctx, types.After(time.Hour), "a"); return err }, time.Hour},
		"Get keeps":        {func() error { _, _, err := h.Get(ctx, "a"); return err }, time.Minute},
	} {
		_, err := h.ExpireFields(ctx, time.Minute, store.Always, "a")
		require.NoError(t, err)
		require.NoError(t, w.write(), name)
		require.Equal(t, w.want, ttl(t, h, "a"), name)
	}
}

func setWith(ctx context.Context, h types.Hash[string, string], e types.Expiry) error {
	_, err := h.SetWith(ctx, types.HSetOptions{Expiry: e}, pair{"a", "8"})
	return err
}

func TestHashGetExpire(t *testing.T) {
	c, h := fieldsOn(t)
	ctx := t.Context()
	got, err := h.GetExpire(ctx, types.After(time.Second), "a", "x", "b")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[string]{{"1", true}, {}, {"2", true}}, got)
	c.advance(time.Second + time.Millisecond)
	require.Equal(t, []pair{{"c", "3"}}, entries(t, h))
	got, err = h.GetExpire(ctx, types.At(c.Now().Add(-time.Hour)), "c")
	require.NoError(t, err)
	require.Equal(t, []types.Maybe[string]{{"3", true}}, got, "GetExpire with a past time must still return the value")
	require.Empty(t, entries(t, h))
}

func TestHashInvalidExpiry(t *testing.T) {
	_, h := fieldsOn(t)
	ctx := t.Context()
	for name, call := range map[string]func() error{
		"negative":   func() error { _, err := h.ExpireFields(ctx, -time.Second, store.Always, "a"); return err },
		"early":      func() error { _, err := h.ExpireFieldsAt(ctx, time.Unix(-1, 0), store.Always, "a"); return err },
		"late":       func() error { _, err := h.ExpireFieldsAt(ctx, time.UnixMilli(1<<46), store.Always, "a"); return err },
		"SetWith":    func() error { return setWith(ctx, h, types.After(-time.Second)) },
		"late write": func() error { return setWith(ctx, h, types.At(time.UnixMilli(math.MaxInt64))) },
		"GetExpire":  func() error { _, err := h.GetExpire(ctx, types.After(-1*time.Second), "a"); return err },
	} {
		require.ErrorIs(t, call(), store.ErrExpiry, name)
		require.Len(t, entries(t, h), 3, name)
		require.Equal(t, time.Duration(-1), ttl(t, h, "a"), name)
	}
}

// manyExpired is a number of fields that is too large for one call to delete.
const manyExpired = 1000

// withExpiredFields returns a hash whose fields 0 to manyExpired-1 have expired, and have not been deleted yet. Its key
// has a TTL, and the given lasting fields have none.
func withExpiredFields(t *testing.T, lasting ...int) (*store.Store, types.Hash[int, int]) {
	c := newClock()
	s, ctx := openStore(t, store.Options{Clock: c}), t.Context()
	h := types.NewHash[int, int](s, "h")
	for _, field := range append(upTo(manyExpired), lasting...) {
		_, err := h.Set(ctx, field, field)
		require.NoError(t, err)
	}
	_, err := h.ExpireFields(ctx, time.Second, store.Always, upTo(manyExpired)...)
	require.NoError(t, err)
	_, err = h.Expire(ctx, time.Hour)
	require.NoError(t, err)
	c.advance(time.Minute)
	return s, h
}

// is returns a function that requires the results of a call to be want and no error.
func is[T any](t *testing.T, want T) func(T, error) {
	return func(have T, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, want, have)
	}
}

func TestReadsHideManyExpiredFields(t *testing.T) {
	s, h := withExpiredFields(t, -1)
	ctx := t.Context()
	only := types.Pair[int, int]{Key: -1, Value: -1}

	is(t, int64(1))(h.Len(ctx))
	is(t, false)(h.Has(ctx, 5))
	is(t, []int{-1})(h.Fields(ctx))
	is(t, []types.Pair[int, int]{only})(collect(h.All(ctx)))
	is(t, []types.Pair[int, int]{only})(h.Sample(ctx, 5))
	is(t, []types.Pair[int, int]{only, only, only})(h.SampleRepeating(ctx, 3))
	require.Equal(t, only, must(h.Random(ctx)))
	require.Zero(t, s.Stats().Expired, "reads must leave the fields to active expiration")

	bridge.Engine(s).ExpireDue()
	require.EqualValues(t, manyExpired, s.Stats().Expired)
	is(t, int64(1))(h.Len(ctx))
}

func TestWritesDeleteOnlyTheExpiredFieldsThatTheyName(t *testing.T) {
	s, h := withExpiredFields(t, -1)
	ctx := t.Context()

	is(t, true)(h.Set(ctx, 1, 10))
	is(t, int64(7))(h.Add(ctx, 2, 7))
	is(t, int64(0))(h.Remove(ctx, 3, 3))
	is(t, []types.Maybe[time.Duration]{{}, {}})(h.FieldTTLs(ctx, 1, 2))
	is(t, int64(3))(h.Len(ctx))
	require.EqualValues(t, 3, s.Stats().Expired)

	require.ErrorIs(t, s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		is(t, true)(h.In(tx).Set(ctx, 4, 10))
		is(t, int64(4))(h.In(tx).Remove(ctx, -1, 1, 2, 4))
		is(t, false)(h.In(tx).Exists(ctx))
		return errNo
	}), errNo)
	is(t, int64(3))(h.Len(ctx))
	require.EqualValues(t, 3, s.Stats().Expired)

	is(t, int64(3))(h.Remove(ctx, -1, 1, 2))
	is(t, false)(h.Exists(ctx))
	require.EqualValues(t, manyExpired, s.Stats().Expired)
}

func TestWriteReplacesHashWhoseFieldsHaveAllExpired(t *testing.T) {
	s, h := withExpiredFields(t)
	ctx := t.Context()
	events, err := s.Events(ctx, "h")
	require.NoError(t, err)
	defer events.Close()

	is(t, true)(h.Set(ctx, 1, 10))
	is(t, int64(1))(h.Len(ctx))
	_, hasTTL, err := h.TTL(ctx)
	require.NoError(t, err)
	require.False(t, hasTTL, "the new hash must not inherit the TTL of the key")
	require.EqualValues(t, manyExpired, s.Stats().Expired)
	for _, want := range []store.EventName{store.EventHExpired, store.EventDel, store.EventHSet} {
		e, err := events.Next(ctx)
		require.NoError(t, err)
		require.Equal(t, want, e.Name)
	}
}

// Replay expires nothing by itself, so the log must have the deletions on which later writes depend.
func TestReplayOfWritesBesideExpiredFields(t *testing.T) {
	c, dir, ctx := newClock(), t.TempDir(), t.Context()
	s, err := store.Open(dir, store.Options{Clock: c})
	require.NoError(t, err)
	for _, key := range []string{"partly", "wholly"} {
		h := types.NewHash[int, int](s, key)
		for field := range manyExpired {
			is(t, true)(h.Set(ctx, field, field))
		}
		_, err := h.ExpireFields(ctx, time.Second, store.Always, upTo(manyExpired)...)
		require.NoError(t, err)
	}
	is(t, true)(types.NewHash[int, int](s, "partly").Set(ctx, -1, 1))
	c.advance(time.Minute)
	for _, key := range []string{"partly", "wholly"} {
		is(t, int64(1))(types.NewHash[int, int](s, key).Add(ctx, 5, 1))
	}
	require.NoError(t, s.Sync(ctx))

	replayed, err := store.OpenReadOnly(ctx, dir, store.Options{Clock: c})
	require.NoError(t, err)
	is(t, []int{1, 1})(types.NewHash[int, int](replayed, "partly").Values(ctx))
	is(t, []int{1})(types.NewHash[int, int](replayed, "wholly").Values(ctx))
	require.NoError(t, replayed.Close())
	require.NoError(t, s.Close())
}
