package store_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist/bucket"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// BenchmarkBackup compares the throughput of one saturating writer with and without a continuous backup. An iteration
// writes to each store for ten seconds, and its time includes the wait until the backup has caught up. The bucket is on
// the store's disk. Use -benchtime 3x.
func BenchmarkBackup(b *testing.B) {
	random := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	values := string(random)

	measure := func(backup store.Backup) (perSecond float64) {
		s, err := store.Open(b.TempDir(), store.Options{Durability: store.Durability{Backup: backup, NoCloseSnapshot: true}})
		require.NoError(b, err)
		keys := make([]types.String[string], 100_000)
		for i := range keys {
			keys[i] = types.NewString[string](s, fmt.Sprintf("key:%012d", i))
		}

		began := time.Now()
		ctx := b.Context()
		at := 0
		for time.Since(began) < 10*time.Second {
			for _, key := range keys {
				at = (at + 67) % (len(values) - 64)
				if err := key.Set(ctx, values[at:at+64]); err != nil {
					b.Fatal(err)
				}
			}
		}
		if backup.To != nil {
			require.NoError(b, s.SyncBackup(b.Context()))
		}
		perSecond = float64(s.Position()) / time.Since(began).Seconds()
		require.NoError(b, s.Close())
		return perSecond
	}

	var without, with float64
	var gaps int
	for b.Loop() {
		without += measure(store.Backup{})
		to := bucket.Dir(b.TempDir())
		with += measure(store.Backup{To: to})

		// A backup that skips records would be cheaper.
		report, err := bucket.Verify(b.Context(), to)
		require.NoError(b, err)
		gaps += report.Gaps
	}
	b.ReportMetric(without/float64(b.N), "plain-writes/s")
	b.ReportMetric(with/without, "ratio")
	b.ReportMetric(float64(gaps), "gaps")
}

// BenchmarkBackupMemory reports how much the live heap grows while a store uploads its first snapshot, and then as many
// bytes of log. plain-log-MB is for the same writes without a backup. Use -benchtime 1x.
func BenchmarkBackupMemory(b *testing.B) {
	for _, size := range []int{200e6, 2000e6} {
		b.Run(fmt.Sprintf("MB=%d", size/1e6), func(b *testing.B) {
			const valueSize = 10_000
			random := rand.NewChaCha8([32]byte{})
			value := make([]byte, valueSize)
			fill := func(s *store.Store, keys int) {
				for i := range size / valueSize {
					_, _ = random.Read(value)
					require.NoError(b, types.NewString[[]byte](s, fmt.Sprint(i%keys)).Set(b.Context(), value))
				}
			}
			dir := b.TempDir()
			s, err := store.Open(dir, store.Options{})
			require.NoError(b, err)
			fill(s, size)
			b.ReportMetric(heapGrowth(func() { fill(s, 100) }), "plain-log-MB")
			require.NoError(b, s.Close())

			to := bucket.Dir(b.TempDir())
			s, err = store.Open(dir, store.Options{Durability: store.Durability{Backup: store.Backup{To: to}}})
			require.NoError(b, err)
			b.ReportMetric(heapGrowth(func() { require.NoError(b, s.SyncBackup(b.Context())) }), "snapshot-MB")
			b.ReportMetric(heapGrowth(func() {
				fill(s, 100)
				require.NoError(b, s.SyncBackup(b.Context()))
			}), "log-MB")
			require.NoError(b, s.Close())
			b.ReportMetric(heapGrowth(func() {
				_, err := bucket.Verify(b.Context(), to)
				require.NoError(b, err)
			}), "verify-MB")
		})
	}
}

// heapGrowth calls f, and returns the largest growth of the live heap meanwhile, in MB.
func heapGrowth(f func()) float64 {
	live := func() float64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return float64(sample[0].Value.Uint64()) / 1e6
	}
	debug.FreeOSMemory()
	before := live()

	ctx, stop := context.WithCancel(context.Background())
	peak := make(chan float64)
	go func() {
		most := before
		for ctx.Err() == nil {
			most = max(most, live())
		}
		peak <- most
	}()
	f()
	stop()
	return <-peak - before
}
