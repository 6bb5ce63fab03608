package interop

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
)

// A dialFunc is the Dial method of a server or a fake.
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialServer returns the Dial method of a new server for s. It closes both when the test ends.
func dialServer(t testing.TB, s *store.Store) dialFunc {
	srv := resp.NewServer(s, resp.Options{})
	t.Cleanup(func() {
		require.NoError(t, srv.Close())
		require.NoError(t, s.Close())
	})
	return srv.Dial
}

// dialRueidis adapts dial to rueidis.
func dialRueidis(dial dialFunc) func(context.Context, string, *net.Dialer, *tls.Config) (net.Conn, error) {
	return func(ctx context.Context, address string, _ *net.Dialer, _ *tls.Config) (net.Conn, error) {
		return dial(ctx, "tcp", address)
	}
}

// inMemory runs each case with a client that is connected in memory to a new server: one on a directory, a fake, and
// one in a synctest bubble. The cases cannot share a server and a pool, because go-redis detects killed connections with
// a system call.
func inMemory[C any](t *testing.T, cases map[string]func(t *testing.T, c C), client func(t *testing.T, dial dialFunc) C) {
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		run := func(t *testing.T, dial dialFunc) { cases[name](t, client(t, dial)) }
		t.Run(name+"/directory", func(t *testing.T) {
			t.Parallel()
			s, err := store.Open(t.TempDir(), store.Options{})
			require.NoError(t, err)
			run(t, dialServer(t, s))
		})
		t.Run(name+"/fake", func(t *testing.T) {
			t.Parallel()
			run(t, redistest.New(t, redistest.Options{}).Dial)
		})

		// This one is not parallel, because go-redis shares timers between clients, and so between bubbles.
		t.Run(name+"/synctest", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				run(t, dialServer(t, redistest.New(t, redistest.Options{}).Store()))
			})
		})
	}
}

func TestGoRedisInMemory(t *testing.T) {
	for _, proto := range []int{2, 3} {
		t.Run(fmt.Sprintf("RESP%d", proto), func(t *testing.T) {
			inMemory(t, goRedisCases(), func(t *testing.T, dial dialFunc) *redis.Client {
				return newGoRedis(t, &redis.Options{Addr: ":0", Dialer: dial, Protocol: proto})
			})
		})
	}
}

func TestRueidisInMemory(t *testing.T) {
	cases := rueidisCases()
	delete(cases, "database") // it connects a second client by TCP
	for _, two := range []bool{true, false} {
		t.Run(protocol(two), func(t *testing.T) {
			inMemory(t, cases, func(t *testing.T, dial dialFunc) rueidis.Client {
				return newRueidis(t, rueidis.ClientOption{InitAddress: []string{":0"}, DialCtxFn: dialRueidis(dial), AlwaysRESP2: two})
			})
		})
	}
}

func TestRedigoInMemory(t *testing.T) {
	inMemory(t, redigoCases(), func(t *testing.T, dial dialFunc) *redigo.Pool {
		return newRedigo(t, "anywhere", redigo.DialContextFunc(dial))
	})
}

// TestClientSideCachesInMemory checks that both clients cache a value, and drop it after another client's write.
func TestClientSideCachesInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		dial := dialServer(t, redistest.New(t, redistest.Options{}).Store())
		writer := newGoRedis(t, &redis.Options{Addr: ":0", Dialer: dial})
		goRedis := newGoRedis(t, &redis.Options{Addr: ":0", Dialer: dial, ClientSideCacheConfig: &redis.ClientSideCacheConfig{}})
		other := newRueidis(t, rueidis.ClientOption{InitAddress: []string{":0"}, DialCtxFn: dialRueidis(dial)})
		for _, value := range []string{"old", "new"} {
			requireReply(t, writer.Set(ctx, "k", value, 0), "OK")
			time.Sleep(110 * time.Millisecond) // go-redis polls a connection without a file descriptor every 100 ms
			for range 10 {
				requireReply(t, goRedis.Get(ctx, "k"), value)
				expect(t, value)(other.DoCache(ctx, other.B().Get().Key("k").Cache(), time.Hour).ToString())
			}
		}
		require.Contains(t, writer.Info(ctx, "commandstats").Val(), "cmdstat_get:calls=4,")
	})
}

// TestPublishAfterSubscribe checks that a message arrives if it is published right after Subscribe, which does not wait
// for the server's reply. With few processors, the server would win that race anyway.
func TestPublishAfterSubscribe(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	fake := redistest.New(t, redistest.Options{})
	dropIn := miniredis.RunT(t)
	options := map[string]*redis.Options{
		"miniredis": {Dialer: func(context.Context, string, string) (net.Conn, error) { return dropIn.Dial() }},
		"server":    {Dialer: dialServer(t, store.New(store.Options{}))},
		"fake":      {Dialer: fake.Dial},
	}
	if runtime.GOOS == "linux" {
		options["port"] = &redis.Options{Addr: fake.Addr()}
	}
	for name, o := range options {
		client := newGoRedis(t, o)
		requireReply(t, client.Ping(t.Context()), "PONG")
		rounds := testenv.Long(3000, 300)
		missed := 0
		for i := range rounds {
			channel := fmt.Sprint(name, i)
			subscription := client.Subscribe(t.Context(), channel)
			receivers, err := client.Publish(t.Context(), channel, "hello").Result()
			require.NoError(t, err)
			if receivers == 0 {
				missed++
			}
			require.NoError(t, subscription.Close())
		}

		// A kernel under load may deliver the packets of two connections out of order, to Redis too.
		allowed := 0
		if name == "port" {
			allowed = rounds / 100
		}
		require.LessOrEqual(t, missed, allowed, name)
	}
}
