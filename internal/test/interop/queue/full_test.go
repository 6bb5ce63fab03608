package queue

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/test/interop/backend"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/cluster"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/limiter"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

// openIn opens a store on the file system fs.
func openIn(ctx context.Context, fs vfs.FS, o store.Options) (*store.Store, error) {
	return store.OpenContext(ctx, "", bridge.WithFS(o, fs))
}

// A fullStore is a store that a test can fill.
type fullStore struct {
	*store.Store
	fill    func() // makes the store so full that finished jobs do not make room
	errFull error
}

func fullMemory(t *testing.T) fullStore {
	s := backend.Memory(t).Open(t)
	return fullStore{s, func() { s.SetMaxMemory(1, store.NoEviction) }, store.ErrNoMemory}
}

func fullServer(t *testing.T, addr string) fullStore {
	s := backend.Backend{Addrs: []string{addr}}.Open(t)
	return fullStore{s, func() { oracle.NodeAt(t, addr).Must("CONFIG SET maxmemory 1") }, store.ErrNoMemory}
}

func fullRaft(t *testing.T) fullStore {
	const limit = 1 << 20
	o := cluster.Options{Addr: "127.0.0.1:0", Size: 1, Secret: "for this test only", MaxMemory: limit}
	node, err := cluster.Open(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = node.Close() })
	s := node.Store()
	return fullStore{s, func() { addBallast(t, s, limit*3/4) }, store.ErrNoMemory}
}

func fullDisk(t *testing.T) fullStore {
	disk := vfstest.NewMem()
	disk.SetLimit(16 << 20)
	s, err := openIn(t.Context(), disk, store.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return fullStore{s, func() { addBallast(t, s, 100_000) }, store.ErrDisk}
}

// fullServedDisk returns a client of a server whose disk the test can fill.
func fullServedDisk(t *testing.T) fullStore {
	s := fullDisk(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := resp.NewServer(s.Store, resp.Options{})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	s.Store = backend.Backend{Addrs: []string{listener.Addr().String()}}.Open(t)
	return s
}

// addBallast adds incompressible values of the given size until s rejects one.
func addBallast(t *testing.T, s *store.Store, size int) {
	value := make([]byte, size)
	random := rand.NewChaCha8([32]byte{})
	for key := 0; ; key++ {
		_, _ = random.Read(value)
		if types.NewString[[]byte](s, strconv.Itoa(key)).Set(t.Context(), value) != nil {
			return
		}
	}
}

func TestHandlersInFullStore(t *testing.T) {
	t.Parallel()
	for kind, open := range map[string]func(*testing.T) fullStore{
		"memory":      fullMemory,
		"disk":        fullDisk,
		"served disk": fullServedDisk,
		"raft":        fullRaft,
		"redis":       func(t *testing.T) fullStore { return fullServer(t, oracle.StartRedis(t)) },
		"redis-8.8":   func(t *testing.T) fullStore { return fullServer(t, oracle.StartOther(t, "redis-8.8")) },
	} {
		for name, test := range map[string]func(*testing.T, fullStore){
			"contended lock": testFullContendedLock,
			"refunds":        testFullRefunds,
			"writes":         testFullWrites,
			"transactions":   testFullTransactions,
			"net growth":     testFullNetGrowth,
			"schedule":       testFullSchedule,
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t, open(t))
			})
		}
	}
}

// drain adds jobs, fills the store, and checks that each job succeeds at its first attempt.
func (s fullStore) drain(t *testing.T, jobs, workers int, handler func(context.Context) error) {
	q := queue.New[int](s.Store, "q", patient())
	for i := range jobs {
		add(t, q, i)
	}
	s.fill()
	results := make(chan error, jobs)
	stop := start(t, q, workers, func(ctx context.Context, _ queue.Job[int]) error {
		results <- handler(ctx)
		return nil
	})
	for range jobs {
		require.NoError(t, receive(t, results))
	}
	require.NoError(t, stop())
	require.Zero(t, depth(t, q))
}

// handlerContext fills the store, and returns the context of a handler that runs until the test ends.
func (s fullStore) handlerContext(t *testing.T) context.Context {
	q := queue.New[int](s.Store, "q", patient())
	add(t, q, 0)
	s.fill()
	contexts := make(chan context.Context, 1)
	start(t, q, 1, func(ctx context.Context, _ queue.Job[int]) error {
		contexts <- ctx
		<-t.Context().Done()
		return nil
	})
	return receive(t, contexts)
}

func testFullContendedLock(t *testing.T, s fullStore) {
	// Waiters neither poll nor see the lock expire, so each release must wake them.
	l := lock.New(s.Store, "shared", lock.Options{TTL: time.Hour, PollInterval: time.Hour})
	rate, err := limiter.New(s.Store, "rate:", limiter.Limit{Rate: 1000, Burst: 1})
	require.NoError(t, err)
	var holders, lastToken atomic.Int64
	s.drain(t, 50, 8, func(ctx context.Context) error {
		return l.Do(ctx, func(ctx context.Context, token int64) error {
			defer holders.Add(-1)
			if holders.Add(1) > 1 || lastToken.Swap(token) >= token {
				return errors.New("expected one holder, and increasing tokens")
			}
			return rate.Wait(ctx, "tenant")
		})
	})
}

func testFullRefunds(t *testing.T, s fullStore) {
	ctx := s.handlerContext(t)
	rate, err := limiter.New(s.Store, "rate:", limiter.Limit{Rate: 1, Per: time.Hour})
	require.NoError(t, err)
	awaitDebt := func(hours int) {
		require.Eventually(t, func() bool {
			r, err := rate.AllowN(ctx, "k", 0)
			return err == nil && r.ResetAfter.Round(time.Hour) == time.Duration(hours)*time.Hour
		}, hangTimeout, time.Millisecond)
	}
	wait := func(debt int) (cancel func()) {
		ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
		done := make(chan error, 1)
		go func() { done <- rate.Wait(ctx, "k") }()
		awaitDebt(debt)
		return func() {
			stop()
			require.ErrorIs(t, receive(t, done), context.Canceled)
		}
	}
	require.NoError(t, rate.Wait(ctx, "k"))
	cancelFirst := wait(2)
	cancelSecond := wait(3)
	cancelThird := wait(4)
	cancelThird() // reduces the debt
	awaitDebt(3)
	cancelFirst() // leaves a gap
	cancelSecond()
	awaitDebt(1)
}

func TestLeaseIsRenewedInFullRedis(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	s := fullServer(t, addr)
	ctx := s.handlerContext(t)
	server := oracle.NodeAt(t, addr)
	server.Until("a lease is renewed", func() bool {
		err := lock.New(s.Store, "k", lock.Options{TTL: 600 * time.Millisecond}).Do(ctx,
			func(ctx context.Context, _ int64) error {
				expiry := server.Must("PEXPIRETIME k")
				server.Until("the TTL changes", func() bool { return server.Must("PEXPIRETIME k") != expiry })
				return ctx.Err()
			})
		return err == nil // a busy machine can lose a lease
	})
}

func TestBacklogThatFillsStoreDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		s := backend.Memory(t).Open(t)
		s.SetMaxMemory(limit, store.NoEviction)
		q := queue.New[string](s, "q", patient())
		rate, err := limiter.New(s, "rate:", limiter.Limit{Rate: 1})
		require.NoError(t, err)
		body := strings.Repeat("x", 10_000)
		for err == nil {
			_, err = q.Add(t.Context(), body)
		}
		require.ErrorIs(t, err, store.ErrNoMemory)

		start(t, q, 8, func(ctx context.Context, job queue.Job[string]) error {
			return lock.New(s, job.ID, lock.Options{}).Do(ctx, func(ctx context.Context, _ int64) error {
				time.Sleep(time.Minute) // longer than the TTL
				return rate.Wait(ctx, "tenant")
			})
		})
		time.Sleep(time.Hour)
		require.Zero(t, depth(t, q))
		require.Zero(t, q.Counts().Failed)
		add(t, q, body)
	})
}

func TestFinishedJobsMakeRoomForLongLivedKeys(t *testing.T) {
	t.Parallel()
	s := fullMemory(t)
	daily, err := limiter.New(s.Store, "rate:", limiter.Limit{Rate: 1, Per: 24 * time.Hour})
	require.NoError(t, err)
	var tenant atomic.Int64
	s.drain(t, 4000, 4, func(ctx context.Context) error {
		return daily.Wait(ctx, strconv.FormatInt(tenant.Add(1), 10))
	})
}

func TestExpiredKeysRestoreAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fullMemory(t)
		ctx := s.handlerContext(t)
		rate, err := limiter.New(s.Store, strings.Repeat("x", 10_000), limiter.Limit{Rate: 1})
		require.NoError(t, err)
		for round := range 3 {
			for i := range 200 {
				_, err = rate.Allow(ctx, fmt.Sprint(round, i))
				if i < 100 {
					require.NoError(t, err)
				}
			}
			require.ErrorIs(t, err, store.ErrNoMemory)
			time.Sleep(2 * time.Second)
		}
	})
}
