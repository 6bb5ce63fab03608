package queue

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hibiken/asynq"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/types/queue"
)

// A peer is a queue implementation under measurement.
type peer struct {
	add func(payload []byte) error
	// run starts workers that call handler for each job. stop waits until all results are stored.
	run func(workers int, handler func()) (stop func() error)
}

func residePeer(b *testing.B, on backend.Backend, o queue.JobOptions) peer {
	q := queue.New[[]byte](on.Open(b), "bench", queue.Options{})
	ctx := b.Context()
	return peer{
		add: func(payload []byte) error {
			_, err := q.AddWith(ctx, payload, o)
			return err
		},
		run: func(workers int, handler func()) func() error {
			return start(b, q, workers, func(context.Context, queue.Job[[]byte]) error {
				handler()
				return nil
			})
		},
	}
}

func asynqPeer(b *testing.B) peer {
	redis := asynq.RedisClientOpt{Addr: backend.Redis(b).Addrs[0]}
	client := asynq.NewClient(redis)
	b.Cleanup(func() { _ = client.Close() })
	ctx := b.Context()
	return peer{
		add: func(payload []byte) error {
			_, err := client.EnqueueContext(ctx, asynq.NewTask("bench", payload))
			return err
		},
		run: func(workers int, handler func()) func() error {
			server := asynq.NewServer(redis, asynq.Config{Concurrency: workers, LogLevel: asynq.FatalLevel})
			require.NoError(b, server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
				handler()
				return nil
			})))
			return func() error {
				server.Shutdown()
				return nil
			}
		},
	}
}

// addJobs adds b.N jobs of 100 bytes from g goroutines.
func (p peer) addJobs(b *testing.B, g int) {
	payload := make([]byte, 100)
	var all sync.WaitGroup
	for first := range g {
		all.Go(func() {
			for i := first; i < b.N; i += g {
				if err := p.add(payload); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// process measures the time until g workers have started the last of b.N waiting jobs.
func (p peer) process(b *testing.B, g int) {
	p.addJobs(b, 16)
	var count atomic.Int64
	done := make(chan struct{})
	b.ResetTimer()
	stop := p.run(g, func() {
		if count.Add(1) == int64(b.N) {
			close(done)
		}
	})
	receive(b, done)
	b.StopTimer()
	require.NoError(b, stop())
}

// BenchmarkQueue measures adding and processing jobs. g is the number of producers or workers.
func BenchmarkQueue(b *testing.B) {
	var plain queue.JobOptions
	limited := queue.JobOptions{Limit: queue.Limit{Rate: 1e6}} // the rate is never reached
	peers := []struct {
		name string
		open func(*testing.B) peer
	}{
		{"asynq", asynqPeer},
		{"reside_on_redis", func(b *testing.B) peer { return residePeer(b, backend.Redis(b), plain) }},
		{"limited_on_redis", func(b *testing.B) peer { return residePeer(b, backend.Redis(b), limited) }},
		{"reside", func(b *testing.B) peer { return residePeer(b, backend.Memory(b), plain) }},
	}
	for _, op := range []struct {
		name    string
		measure func(peer, *testing.B, int)
	}{{"add", peer.addJobs}, {"process", peer.process}} {
		for _, g := range []int{1, 16} {
			for _, p := range peers {
				b.Run(fmt.Sprintf("op=%s/g=%d/peer=%s", op.name, g, p.name), func(b *testing.B) {
					opened := p.open(b)
					b.ResetTimer()
					op.measure(opened, b, g)
				})
			}
		}
	}
}
