package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCtxDone(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	for _, ctx := range []context.Context{context.Background(), t.Context(), ctx} {
		require.False(t, ctxDone(ctx), "%v", ctx)
	}
	require.Equal(t, backgroundItab, itabOf(context.Background()), "backgroundItab must identify context.Background")
	require.NotEqual(t, backgroundItab, itabOf(ctx))
	cancel()
	require.True(t, ctxDone(ctx))
}
