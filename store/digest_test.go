package store_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/types"
)

// Active expiration has not run yet, because it waits for the clock to move.
func TestDigestAfterOpenOmitsExpiredKeys(t *testing.T) {
	ctx := t.Context()
	dir := t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	empty, err := s.Digest(ctx)
	require.NoError(t, err)
	require.NoError(t, types.NewString[string](s, "key").SetFor(ctx, "value", time.Hour))
	require.NoError(t, s.Close())

	s, err = store.Open(dir, store.Options{Clock: redistest.NewClock(time.Now().Add(2 * time.Hour))})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	got, err := s.Digest(ctx)
	require.NoError(t, err)
	require.Equal(t, empty, got)
}
