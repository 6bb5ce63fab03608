package types_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// requireReadAllocs checks that reading v from a string makes at most limit allocations.
func requireReadAllocs[T any](t *testing.T, limit float64, v T) {
	t.Helper()
	s, ctx := newStore(t), t.Context()
	str := types.NewString[T](s, "string")
	require.NoError(t, str.Set(ctx, v))
	have, _, err := str.Get(ctx)
	require.NoError(t, err)
	requireMaxAllocs(t, limit, func() { _, _, _ = str.Get(ctx) })
	require.Equal(t, v, have)
}

func TestDecodingAllocatesTheValueAlone(t *testing.T) {
	requireReadAllocs(t, 0, profile{ID: 7, Seen: time.Unix(1, 2).UTC()})
	requireReadAllocs(t, 2, profile{Name: "Ada", Email: strings.Repeat("a", 20_000)})
	requireReadAllocs(t, 6, anOrder()) // three strings, a slice, and two for a map

	hash, ctx := types.NewHash[string, job](newStore(t), "hash"), t.Context()
	require.NoError(t, errorOf(hash.Set(ctx, "f", job{ID: 7})))
	requireMaxAllocs(t, 0, func() { _, _, _ = hash.Get(ctx, "f") })
}
