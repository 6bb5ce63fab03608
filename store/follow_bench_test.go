package store_test

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// trackingFollower tracks the position of the last record appended to a Follower.
type trackingFollower struct {
	replicate.Follower
	last atomic.Int64
}

func (a *trackingFollower) Append(ctx context.Context, records []persist.Record) error {
	err := a.Follower.Append(ctx, records)
	a.last.Store(records[len(records)-1].Position)
	return err
}

// BenchmarkFollowed sets 64-byte strings on a primary with zero to two in-process followers, and waits until they
// have caught up.
func BenchmarkFollowed(b *testing.B) {
	for _, followers := range []int{0, 1, 2} {
		b.Run(fmt.Sprintf("followers=%d", followers), func(b *testing.B) {
			ctx := context.Background()
			p := store.New(store.Options{Backlog: replicate.Backlog{Lag: 1 << 40}})
			all, told := make([]*store.Store, followers), make([]trackingFollower, followers)
			for i := range all {
				all[i] = store.New(store.Options{Follower: true})
				told[i].Follower = all[i].Follower()
				follow(b, p, &told[i], replicate.Options{})
			}
			keys := make([]types.String[string], 1<<14)
			for i := range keys {
				keys[i] = types.NewString[string](p, fmt.Sprintf("key:%012d", i))
			}
			value := string(make([]byte, 64))
			b.ResetTimer()
			for i := range b.N {
				if err := keys[i&(len(keys)-1)].Set(ctx, value); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "written/s")
			for i := range told {
				for told[i].last.Load() < p.Position() {
					runtime.Gosched()
				}
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "followed/s")
			b.StopTimer()
			for _, s := range append(all, p) {
				require.NoError(b, s.Close())
			}
		})
	}
}
