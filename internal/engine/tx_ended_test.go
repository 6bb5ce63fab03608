package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnded(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	for _, ctx := range []context.Context{context.Background(), t.Context(), ctx} {
		require.False(t, ended(ctx), "%v", ctx)
	}
	require.Equal(t, background, methodsOf(context.Background()), "it is known")
	require.NotEqual(t, background, methodsOf(ctx))
	cancel()
	require.True(t, ended(ctx))
}
