package types_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func TestNestedComputeIsLogged(t *testing.T) {
	for wait, warnings := range map[time.Duration]int{time.Second: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s := store.New(store.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			c, err := types.NewCache(s, intOptions{})
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			_, _, err = c.Compute(ctx, 1, 0, func(int, bool) (int, types.ComputeOp) {
				_, _, err := c.Compute(ctx, 1, 0, nil)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				return 0, types.ComputeKeep
			})
			require.NoError(t, err)
			require.NoError(t, s.Close())
			require.Equal(t, warnings, strings.Count(log.String(), "still waiting"))
		})
	}
}
