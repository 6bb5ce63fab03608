package store_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkSlowestWrites reports the tail latency of 100-byte writes from two goroutines on a real disk. Run it
// long enough to span several log syncs. The variant without a log shows the latency that is due to the scheduler
// and the garbage collector.
//
//	go test ./store -run '^$' -bench SlowestWrites -benchtime 5000000x
func BenchmarkSlowestWrites(b *testing.B) {
	for name, d := range map[string]store.Durability{
		"log=no": {NoLog: true}, "log=everysec": {}, "log=never synced": {Sync: store.SyncNever},
	} {
		b.Run(name, func(b *testing.B) {
			d.Save, d.GrowthPercent = []store.SaveRule{}, -1
			s, err := store.Open(b.TempDir(), store.Options{Durability: d})
			require.NoError(b, err)
			value := string(make([]byte, 100))
			took := make([][]time.Duration, 2)
			var all sync.WaitGroup
			b.ResetTimer()
			for g := range took {
				took[g] = make([]time.Duration, b.N/len(took))
				all.Go(func() {
					k := types.NewString[string](s, fmt.Sprint("key", g))
					for i := range took[g] {
						began := time.Now()
						if err := k.Set(b.Context(), value); err != nil {
							b.Error(err)
							return
						}
						took[g][i] = time.Since(began)
					}
				})
			}
			all.Wait()
			b.StopTimer()
			sorted := slices.Sorted(slices.Values(slices.Concat(took...)))
			for _, of := range []int{1000, 100_000, len(sorted) + 1} {
				if n := len(sorted); n > 0 {
					b.ReportMetric(float64(sorted[max(n-1-n/of, 0)].Nanoseconds())/1e3, map[bool]string{true: "us-slowest", false: fmt.Sprintf("us-p1/%d", of)}[of > n])
				}
			}
			require.NoError(b, s.Close())
		})
	}
}
