package types_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/types"
)

// TestStrict checks that strings and streams apply the codec. Package marshal tests which values it rejects.
func TestStrict(t *testing.T) {
	t.Run("string", func(t *testing.T) {
		requireStrictAccepts(t, "a")
		requireStrictStreamAccepts(t, "a")
	})
	t.Run("time", func(t *testing.T) { requireStrictAccepts(t, time.Now()) })
	t.Run("int64 in an interface", func(t *testing.T) {
		requireStrictAccepts[any](t, int64(1))
		requireStrictStreamAccepts[any](t, int64(1))
	})
	t.Run("int in an interface", func(t *testing.T) {
		s := newStore(t)
		strict := types.Strict[any]{}
		v := []any{"secret", 1}
		require.NoError(t, putValue[any](t, s, nil, "default", v))
		for _, err := range []error{
			putValue[any](t, s, strict, "strict", v), errorOf(types.NewStreamCodec(s, "x", strict).Add(t.Context(), v)),
		} {
			require.ErrorIs(t, err, types.ErrEncode)
			require.ErrorContains(t, err, "int in an interface would be decoded as int64")
			require.NotContains(t, err.Error(), "secret")
		}
		n, err := s.Len(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 1, n)
	})
}

// requireStrictAccepts checks that Strict stores v in a string with the bytes of the default encoding.
func requireStrictAccepts[T any](t *testing.T, v T) {
	s, ctx := newStore(t), t.Context()
	strict := types.Strict[T]{}
	require.NoError(t, putValue(t, s, nil, "default", v))
	require.NoError(t, putValue(t, s, strict, "strict", v))
	stored, err := types.GetMany[string](ctx, s, "default", "strict")
	require.NoError(t, err)
	require.Equal(t, stored[0], stored[1])
	_, ok, err := getValue(t, s, strict, "strict")
	require.NoError(t, err)
	require.True(t, ok)
}

func requireStrictStreamAccepts[T any](t *testing.T, v T) {
	require.NoError(t, errorOf(types.NewStreamCodec(newStore(t), "x", types.Strict[T]{}).Add(t.Context(), v)))
}
