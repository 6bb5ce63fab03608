package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// Just after Open, active expiration has not run yet, because it waits for the clock to move.
func TestDigestOmitsExpiredKeysAndFields(t *testing.T) {
	ctx := t.Context()
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	setField := func(key, field string, ttl time.Duration) {
		h := types.NewHash[string, string](s, key)
		_, err := h.Set(ctx, field, "value")
		require.NoError(t, err)
		_, err = h.ExpireFields(ctx, ttl, store.Always, field)
		require.NoError(t, err)
	}

	require.NoError(t, types.NewString[string](s, "live").SetFor(ctx, "value", 3*time.Hour))
	setField("partly expired", "live", 3*time.Hour)
	want, err := s.Digest(ctx)
	require.NoError(t, err)

	require.NoError(t, types.NewString[string](s, "expired").SetFor(ctx, "value", time.Hour))
	setField("partly expired", "expired", time.Hour)
	setField("all fields expired", "expired", time.Hour)
	list := types.NewList[string](s, "expired list")
	_, err = list.PushBack(ctx, "a", "b")
	require.NoError(t, err)
	_, err = list.Expire(ctx, time.Hour)
	require.NoError(t, err)
	position := s.Position()
	require.NoError(t, s.Close())

	s, err = store.Open(dir, store.Options{Clock: redistest.NewClock(time.Now().Add(2 * time.Hour))})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	got, err := s.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, position, s.Position(), "Digest must not write")
}
