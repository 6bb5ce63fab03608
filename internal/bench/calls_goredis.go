package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	original "github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/miniredis"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/resp"
)

// The row that the project's README quotes, and the peer of the fakes.
const (
	opClientGet   = "GET"
	miniredisPeer = "miniredis"
)

// replyElements is the length of the collections that clients read whole.
const replyElements = 100

// A clientPeer is a server for go-redis.
type clientPeer struct {
	name string

	// start starts the server, which runs until t ends, and returns the options of its clients.
	start func(t testing.TB) *redis.Options
}

// clientCalls makes the measured calls of go-redis. Its methods panic if they fail.
type clientCalls struct {
	client       *redis.Client
	value, large string
	script       *redis.Script
}

// dialSuite compares go-redis on a directory, connected by Dial, with go-redis on redis-server without persistence.
func dialSuite() callSuite {
	peers := []clientPeer{{reside, startEmbedded}, {redisPeer, startRedisServer}}
	return callSuite{name: ofDial, unit: wallUnit, workers: 16, rows: []callRow{
		{opClientGet, 32_000, clientSides(peers, clientCalls.get)},
		{"SET", 32_000, clientSides(peers, clientCalls.set)},
		{"A transaction of two commands", 16_000, clientSides(peers, clientCalls.transaction)},
		{"A pipeline of 16 commands", 8000, clientSides(peers, clientCalls.pipeline)},
		{"HGETALL of 100 fields", 4000, clientSides(peers, clientCalls.hGetAll)},
		{"GET of 1 MiB", 320, clientSides(peers, clientCalls.getLarge)},
		{"SET of 1 MiB", 160, clientSides(peers, clientCalls.setLarge)},
	}}
}

// fakeSuite compares the fakes with miniredis, over TCP.
func fakeSuite() callSuite {
	peers := []clientPeer{{reside, startFake}, {miniredisPeer, startOriginal}}
	dropIn := []clientPeer{{reside, startDropIn}, {miniredisPeer, startOriginal}}
	return callSuite{name: ofFake, unit: wallUnit, workers: 1, rows: []callRow{
		{"Start, SET and close", 300, lifetimeSides(peers)},
		{"The same with `store/miniredis`", 300, lifetimeSides(dropIn)},
		{"SET", 5000, clientSides(peers, clientCalls.set)},
		{"A transaction of two commands", 3000, clientSides(peers, clientCalls.transaction)},
		{"HGETALL of 100 fields", 2000, clientSides(peers, clientCalls.hGetAll)},
		{"EVALSHA", 1000, clientSides(peers, clientCalls.evalSHA)},
	}}
}

func startEmbedded(t testing.TB) *redis.Options {
	s := noError(store.Open(t.TempDir(), store.Options{}))
	srv := resp.NewServer(s, resp.Options{})
	t.Cleanup(func() {
		check(srv.Close())
		check(s.Close())
	})
	return &redis.Options{Dialer: srv.Dial}
}

func startRedisServer(t testing.TB) *redis.Options {
	return &redis.Options{Addr: oracle.StartRedis(t)}
}

func startFake(t testing.TB) *redis.Options {
	return &redis.Options{Addr: redistest.New(t, redistest.Options{}).Addr()}
}

func startDropIn(t testing.TB) *redis.Options {
	return &redis.Options{Addr: miniredis.RunT(t).Addr()}
}

func startOriginal(t testing.TB) *redis.Options {
	return &redis.Options{Addr: original.RunT(t).Addr()}
}

// connect starts the server, and returns a client that is closed when t ends.
func (p clientPeer) connect(t testing.TB) *redis.Client {
	client := redis.NewClient(p.start(t))
	t.Cleanup(func() { check(client.Close()) })
	return client
}

// clientSides returns a side for each peer. It stores the keys that the methods of clientCalls read, and repeats call.
func clientSides(peers []clientPeer, call func(clientCalls)) (sides []callSide) {
	for _, peer := range peers {
		open := func(t testing.TB) func(int) {
			c := clientCalls{
				client: peer.connect(t),
				value:  strings.Repeat("x", 100),
				large:  strings.Repeat("x", 1<<20),
				script: redis.NewScript("return redis.call('INCRBY', KEYS[1], ARGV[1])"),
			}
			c.set()
			c.setLarge()
			for i := range replyElements {
				check(c.client.HSet(background, "hash", fmt.Sprint("field:", i), c.value).Err())
			}
			return func(int) { call(c) }
		}
		sides = append(sides, callSide{peer.name, open})
	}
	return sides
}

func (c clientCalls) get() { must(noError(c.client.Get(background, "key").Result()) == c.value) }
func (c clientCalls) set() { check(c.client.Set(background, "key", c.value, 0).Err()) }
func (c clientCalls) getLarge() {
	must(len(noError(c.client.Get(background, "large").Result())) == len(c.large))
}
func (c clientCalls) setLarge() { check(c.client.Set(background, "large", c.large, 0).Err()) }
func (c clientCalls) evalSHA()  { check(c.script.Run(background, c.client, []string{"count"}, 1).Err()) }

func (c clientCalls) hGetAll() {
	must(len(noError(c.client.HGetAll(background, "hash").Result())) == replyElements)
}

func (c clientCalls) transaction() {
	p := c.client.TxPipeline()
	p.Get(background, "key")
	p.Incr(background, "count")
	noError(p.Exec(background))
}

func (c clientCalls) pipeline() {
	p := c.client.Pipeline()
	for range 8 {
		p.Get(background, "key")
		p.Set(background, "key", c.value, 0)
	}
	noError(p.Exec(background))
}

// A shortTest is a test within a measurement, whose cleanup functions run at the call of end.
type shortTest struct {
	testing.TB
	cleanups []func()
}

// Cleanup registers f to be called by end.
func (t *shortTest) Cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *shortTest) end() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}

// lifetimeSides returns a side for each peer, whose call is a whole test: it starts the server, sends one command from
// a new client, and closes both.
func lifetimeSides(peers []clientPeer) (sides []callSide) {
	for _, peer := range peers {
		open := func(t testing.TB) func(int) {
			return func(int) {
				test := &shortTest{TB: t}
				defer test.end()
				check(peer.connect(test).Set(background, "key", "value", 0).Err())
			}
		}
		sides = append(sides, callSide{peer.name, open})
	}
	return sides
}
