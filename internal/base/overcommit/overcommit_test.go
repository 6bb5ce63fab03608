package overcommit

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// grow adds 1 KiB to u for as long as ctx allows it, and returns the growth.
func grow(ctx context.Context, u *Usage) int64 {
	before := u.Size
	for Allow(ctx, "store", *u) {
		u.Size += 1 << 10
	}
	return u.Size - before
}

func TestContextWithoutAllowance(t *testing.T) {
	require.False(t, Enabled(t.Context()))
	require.False(t, Allow(t.Context(), "store", Usage{Size: 2, Limit: 1}))
}

func TestGrowthInOneYear(t *testing.T) {
	for _, tc := range []struct {
		name  string
		usage Usage
		want  int64
	}{
		{"small limit", Usage{Size: 1000 + 1, Limit: 1000}, 1<<20 + 13*extension},
		{"large limit", Usage{Size: 1<<30 + 1, Limit: 1 << 30}, 16<<20 + 13*extension},
		{"lowered limit", Usage{Size: 1 << 30, Limit: 1000}, 13 * extension},
		{"full disk", Usage{Size: 1000}, 13 * extension},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx := With(t.Context())
			var total int64
			for range 365 * 24 {
				total += grow(ctx, &tc.usage)
				time.Sleep(time.Hour)
			}
			require.Equal(t, tc.want, total, tc.name)
		})
	}
}

func TestExtensionPassesGrowthOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := With(t.Context())
		u := Usage{Size: 10 << 20, Limit: 1 << 20}
		require.True(t, Allow(ctx, "store", u))

		u.Size *= 2
		require.False(t, Allow(ctx, "store", u))
		require.True(t, Allow(ctx, "other store", u))
		time.Sleep(firstDelay)
		require.EqualValues(t, extension, grow(ctx, &u))
	})
}

func TestCeilingFollowsShrinkingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := With(t.Context())
		u := Usage{Size: 100 << 20, Limit: 1 << 20}
		grow(ctx, &u)
		u.Size = 10 << 20
		require.EqualValues(t, minMargin, grow(ctx, &u))

		u.Size = u.Limit + 1
		require.EqualValues(t, minMargin+extension, grow(ctx, &u), "expected the delay to be reset")
	})
}
