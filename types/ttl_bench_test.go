package types_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkTTLGet measures the cost of a TTL for a read, which then has to read the clock.
func BenchmarkTTLGet(b *testing.B) {
	for _, keys := range []int{1, 1 << 18} {
		for _, ttl := range []time.Duration{0, time.Hour} {
			b.Run(fmt.Sprintf("type=string/keys=%d/ttl=%v", keys, ttl), func(b *testing.B) { benchmarkStringTTL(b, keys, ttl) })
			b.Run(fmt.Sprintf("type=cache/keys=%d/ttl=%v", keys, ttl), func(b *testing.B) { benchmarkCacheTTL(b, keys, ttl) })
		}
	}
}

const keyStride = 7919 // visits the keys in a scattered order

func benchmarkStringTTL(b *testing.B, keys int, ttl time.Duration) {
	ctx, s := b.Context(), store.New(store.Options{})
	defer func() { require.NoError(b, s.Close()) }()
	handles := make([]types.String[string], keys)
	for i := range handles {
		if handles[i] = types.NewString[string](s, strconv.Itoa(i)); ttl == 0 {
			require.NoError(b, handles[i].Set(ctx, "some value"))
		} else {
			require.NoError(b, handles[i].SetFor(ctx, "some value", ttl))
		}
	}
	for i := 0; b.Loop(); i += keyStride {
		_, _, _ = handles[i&(keys-1)].Get(ctx)
	}
}

func benchmarkCacheTTL(b *testing.B, keys int, ttl time.Duration) {
	ctx, s := b.Context(), store.New(store.Options{})
	defer func() { require.NoError(b, s.Close()) }()
	c, err := types.NewCache(s, types.CacheOptions[int, int]{MaxEntries: 1 << 19, TTL: ttl})
	require.NoError(b, err)
	for i := range keys {
		require.NoError(b, c.Set(ctx, i, i, ttl))
	}
	for i := 0; b.Loop(); i += keyStride {
		_, _, _ = c.Get(ctx, i&(keys-1))
	}
}
