package interop

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
)

var remoteTurns = flag.Int("remote.turns", 0, "number of runs of each client in TestSpeedOfRemote; 0 skips the test")

// caller is a named client operation on a key.
type caller struct {
	name string
	call func(key string) error
}

// TestSpeedOfRemote compares handles on a remote redis-server with direct use of client libraries, and near cache
// hits with reads of an in-process store.
func TestSpeedOfRemote(t *testing.T) {
	if *remoteTurns == 0 {
		t.Skip("needs the flag -remote.turns")
	}
	const value = "sixteen bytes ok"
	ctx, at := context.Background(), []string{oracle.StartRedis(t)}
	far, near := remote.New(remote.Options{Addresses: at}), remote.New(remote.Options{Addresses: at, Near: remote.Near{Patterns: []string{"key:*"}}})
	here, g := store.New(store.Options{}), redis.NewClient(&redis.Options{Addr: at[0], PoolSize: 50})
	r, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: at})
	require.NoError(t, err)
	defer r.Close()
	one, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: at, PipelineMultiplex: -1})
	require.NoError(t, err)
	defer one.Close()
	defer func() { _, _, _, _ = far.Close(), near.Close(), here.Close(), g.Close() }()
	get := func(s *store.Store) func(string) error {
		return func(k string) error { _, _, err := types.NewString[string](s, k).Get(ctx); return err }
	}
	for _, goroutines := range []int{1, 50} {
		compareRates(t, "SET", goroutines, 1000,
			caller{"handles", func(k string) error { return types.NewString[string](far, k).Set(ctx, value) }},
			caller{"rueidis", func(k string) error { return r.Do(ctx, r.B().Set().Key(k).Value(value).Build()).Error() }},
			caller{"go-redis", func(k string) error { return g.Set(ctx, k, value, 0).Err() }})
		compareRates(t, "GET", goroutines, 1000, caller{"handles", get(far)},
			caller{"rueidis", func(k string) error { _, err := r.Do(ctx, r.B().Get().Key(k).Build()).ToString(); return err }},
			caller{"rueidis, one link", func(k string) error { _, err := one.Do(ctx, one.B().Get().Key(k).Build()).ToString(); return err }},
			caller{"go-redis", func(k string) error { return g.Get(ctx, k).Err() }})
	}
	require.NoError(t, remote.Copy(ctx, here, far, remote.CopyOptions{}))
	compareRates(t, "hit", 1, 200000, caller{"near cache", get(near)}, caller{"local store", get(here)},
		caller{"rueidis's cache", func(k string) error { return r.DoCache(ctx, r.B().Get().Key(k).Cache(), time.Hour).Error() }})
}

// remoteFloors holds the minimum throughput of handles relative to each peer, by number of goroutines.
var remoteFloors = map[int]map[string]float64{1: {"rueidis": 0.8, "local store": 0.8}, 50: {"rueidis": 0.95, "go-redis": 1.5}}

// compareRates measures the peers in interleaved runs. It logs each peer's median rate and the first peer's speedup
// over it, and checks remoteFloors.
func compareRates(t *testing.T, what string, goroutines, calls int, peers ...caller) {
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = fmt.Sprint("key:", i)
	}
	rates, ratios := make([][]float64, len(peers)), make([][]float64, len(peers))
	for turn := range *remoteTurns {
		for i, p := range peers {
			var all sync.WaitGroup
			began := time.Now()
			for range goroutines {
				all.Go(func() {
					for n := range calls {
						if err := p.call(keys[n%len(keys)]); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			all.Wait()
			rates[i] = append(rates[i], float64(goroutines*calls)/time.Since(began).Seconds())
			ratios[i] = append(ratios[i], rates[0][turn]/rates[i][turn])
		}
	}
	median := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	for i, p := range peers {
		t.Logf("%s, %2d goroutines, %-18s %9.0f a second, the first %.2f times that", what, goroutines, p.name, median(rates[i]), median(ratios[i]))
		if floor := remoteFloors[goroutines][p.name]; median(ratios[i]) < floor {
			t.Errorf("%s with %d goroutines is slower than %.2f times the rate of %s", what, goroutines, floor, p.name)
		}
	}
}
