package remote_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/wire"
	"github.com/residedb/reside/internal/wire/bufconn"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

const (
	// largeLength is enough elements for a key to be copied in pieces.
	largeLength = 4200

	ordersRecords = "reside:table:{orders}:records"
	ordersOrder   = "reside:table:{orders}:order"

	farFuture = "4102444800000"
)

// intercepted returns a store for addr that calls before with each command, one at a time, before it sends the command.
// If before returns false, the connection is closed instead.
func intercepted(t *testing.T, addr string, before func(args []string) bool) *store.Store {
	var mu sync.Mutex
	forward := func(client net.Conn, server *oracle.Client) {
		defer server.Close()
		in := wire.NewReader(client)
		for {
			words, err := in.Next()
			if err != nil {
				return
			}
			var args []string
			for _, w := range words {
				args = append(args, string(w))
			}
			mu.Lock()
			ok := before(args)
			mu.Unlock()
			if !ok || server.Send(args...) != nil {
				return
			}
		}
	}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		server, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		near, far := bufconn.New(bufconn.Options{Client: server.LocalAddr(), Server: server.RemoteAddr()})
		go forward(far, oracle.NewClient(server))
		go func() {
			_, _ = io.Copy(far, server)
			_ = far.Close()
		}()
		return near, nil
	}
	return open(t, remote.Options{Dial: dial, RetryTimeout: -1, Timeout: time.Minute}, addr)
}

// fill adds n elements to a key with HSET, SADD or ZADD. The values of a hash have the given size.
func fill(node *oracle.Node, command, key string, n, valueSize int) {
	args := []string{key}
	for i := range n {
		member := fmt.Sprint("m", i)
		switch command {
		case "HSET":
			args = append(args, member, strings.Repeat("v", valueSize))
		case "SADD":
			args = append(args, member)
		case "ZADD":
			args = append(args, fmt.Sprint(float64(i)/3), member)
		}
	}
	node.Must(command, args...)
}

// allFields returns the FIELDS argument for a hash to which fill has added n elements.
func allFields(n int) []string {
	args := []string{"FIELDS", strconv.Itoa(n)}
	for i := range n {
		args = append(args, fmt.Sprint("m", i))
	}
	return args
}

// fillOrders sets n records of the table "orders".
func fillOrders(t testing.TB, s *store.Store, prefix string, n int, value string) {
	ctx := t.Context()
	orders := must(table.OpenWith[int](ctx, s, "orders", table.Options[string]{Prefix: prefix}))
	for key := range n {
		if err := orders.Set(ctx, key, value); err != nil {
			t.Fatal(err)
		}
	}
}

func requireSameContents(t *testing.T, want, got *oracle.Node) {
	t.Helper()
	wantLines := strings.Split(oracle.Contents(t, want.Client), "\n")
	gotLines := strings.Split(oracle.Contents(t, got.Client), "\n")
	require.Equal(t, len(wantLines), len(gotLines), "the number of keys")
	for i := range wantLines {
		require.True(t, wantLines[i] == gotLines[i], "want %.80s\ngot  %.80s", wantLines[i], gotLines[i])
	}
}

func TestCopySendsLargeKeysInPieces(t *testing.T) {
	t.Parallel()
	reside := func(t *testing.T) string { return served(t) }
	redis := func(t *testing.T) string { return oracle.StartRedis(t) }
	redis8 := func(t *testing.T) string { return oracle.StartOther(t, "redis-8.0") }
	for name, c := range map[string]struct {
		from, to      func(*testing.T) string
		fieldTTLs     bool
		noMemoryUsage bool
	}{
		"Reside to Redis 8":    {from: reside, to: redis8, fieldTTLs: true},
		"Redis 8 to Reside":    {from: redis8, to: reside, fieldTTLs: true},
		"without MEMORY USAGE": {from: redis, to: redis, noMemoryUsage: true},
	} {
		t.Run(name, func(t *testing.T) {
			from := oracle.NodeAt(t, c.from(t))
			to := oracle.NodeAt(t, c.to(t))
			fill(from, "HSET", "large hash", largeLength, 1)
			fill(from, "HSET", "large values", 15, 100_000)
			fill(from, "SADD", "large set", largeLength, 0)
			fill(from, "ZADD", "large zset", largeLength, 0)
			from.Must("ZADD", "large zset", "inf", "a", "-inf", "b", "5e-324", "c", "9007199254740993", "d")
			from.Must("PEXPIREAT", "large set", farFuture)
			fill(from, "HSET", "large outlier", 600, 1)
			from.Must("HSET", "large outlier", "a", strings.Repeat("v", 300_000), "b", strings.Repeat("v", 300_000))
			fill(from, "HSET", "small", 100, 10)
			for i := 0; c.fieldTTLs && i < 700; i++ {
				deadline := fmt.Sprint(4102444800000 + int64(i))
				from.Must("HPEXPIREAT", "large hash", deadline, "FIELDS", "1", fmt.Sprint("m", i))
			}
			if c.noMemoryUsage {
				from.Must("ACL SETUSER default -memory")
			}
			to.Must("SET", "large hash", "old")
			to.Must("PEXPIREAT", "large hash", farFuture)

			var dumped []string
			src := intercepted(t, from.Addr, func(args []string) bool {
				if args[0] == "DUMP" {
					dumped = append(dumped, args[1])
				}
				return true
			})
			dst := intercepted(t, to.Addr, func(args []string) bool {
				assert.Less(t, len(args), 3999)
				assert.Less(t, len(strings.Join(args, "")), 400_000)
				return true
			})
			require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
			require.Equal(t, []string{"small"}, dumped)
			require.Zero(t, src.Stats().Remote.Errors)
			requireSameContents(t, from, to)
			if c.fieldTTLs {
				query := append([]string{"large hash"}, allFields(largeLength)...)
				require.Equal(t, from.Ask("HPEXPIRETIME", query...), to.Ask("HPEXPIRETIME", query...))
			}
		})
	}
}

func TestCopyToleratesRepeatedElements(t *testing.T) {
	t.Parallel()
	from := oracle.NodeAt(t, oracle.StartRedis(t))
	to := oracle.NodeAt(t, served(t))
	fill(from, "SADD", "set", largeLength, 0)
	scans := 0
	attempts := 0
	src := intercepted(t, from.Addr, func(args []string) bool {
		if args[0] == "SSCAN" {
			scans++
			if args[2] == "0" {
				attempts++
			}
			if scans == 4 {
				args[2] = "0"
			}
		}
		return true
	})
	require.NoError(t, remote.Copy(t.Context(), open(t, remote.Options{}, to.Addr), src, remote.CopyOptions{}))
	require.Equal(t, 1, attempts)
	requireSameContents(t, from, to)
}

func TestCopyNeverPublishesEvictedKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before   string // the command before which the staged key is evicted
		volatile int    // the number of fields with a TTL
	}{
		"between pieces":               {before: "HSET"},
		"when complete":                {before: "EVALSHA"},
		"between pieces, all volatile": {before: "HSET", volatile: largeLength},
		"when complete, all volatile":  {before: "EVALSHA", volatile: largeLength},
	} {
		t.Run(name, func(t *testing.T) {
			raceOnlyIn(t, "between pieces", "when complete")
			src := local(t)
			from := oracle.NodeAt(t, serveStore(t, src))
			fill(from, "HSET", "k", largeLength, 1)
			if c.volatile > 0 {
				from.Must("HPEXPIREAT k "+farFuture, allFields(c.volatile)...)
			}
			to := oracle.NodeAt(t, served(t))
			to.Must("SET k old")

			var evictions atomic.Int32 // that remain
			var staged, evicted string
			dst := intercepted(t, to.Addr, func(args []string) bool {
				if args[0] == c.before && staged != evicted && evictions.Add(-1) >= 0 {
					to.Must("DEL", staged)
					evicted = staged
				}
				if args[0] == "HSET" {
					staged = args[1]
				}
				return true
			})
			evictions.Store(100)
			err := remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true})
			require.ErrorIs(t, err, store.ErrNoMemory)
			require.ErrorContains(t, err, `key "k": the destination has evicted`)
			require.Equal(t, "old", to.Must("GET k"))
			require.Equal(t, "2", to.Must("DBSIZE"), "the key and the marker")

			evictions.Store(1)
			require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
			requireSameContents(t, from, to)
		})
	}
}

func TestCopyLetsStagedFieldsExpire(t *testing.T) {
	t.Parallel()
	for volatile, want := range map[int]string{100: strconv.Itoa(largeLength - 100), largeLength: "0"} {
		// The destination's clock is ahead, so the fields expire as soon as they get their TTLs.
		src := store.New(store.Options{Clock: pastClock{}})
		t.Cleanup(func() { _ = src.Close() })
		from := oracle.NodeAt(t, serveStore(t, src))
		fill(from, "HSET", "k", largeLength, 1)
		from.Must("HEXPIRE k 3600", allFields(volatile)...)
		dst := local(t)
		require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{}))
		require.Equal(t, want, oracle.NodeAt(t, serveStore(t, dst)).Must("HLEN k"))
	}
}

// A pastClock is a day behind.
type pastClock struct{}

func (pastClock) Now() time.Time { return time.Now().Add(-24 * time.Hour) }

func (pastClock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

func TestCopyPublishesWholeTables(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ records, size int }{
		"both keys large":    {largeLength, 1},
		"only records large": {40, 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			src := local(t)
			from := oracle.NodeAt(t, serveStore(t, src))
			fillOrders(t, src, "", c.records, strings.Repeat("v", c.size))
			orders := must(table.Open[int, string](t.Context(), src, "orders"))
			to := oracle.NodeAt(t, oracle.StartRedis(t))

			// The table changes during each attempt until the cutover.
			var stopped atomic.Bool
			added := 0
			published := 0
			dst := intercepted(t, to.Addr, func(args []string) bool {
				if args[0] == "HSET" && !stopped.Load() {
					added++
					assert.NoError(t, orders.SetFor(t.Context(), -added, "new", time.Hour))
				}
				if args[0] == "EVALSHA" {
					published++
					assert.Subset(t, args, []string{ordersRecords, ordersOrder})
					assert.Equal(t, "0", to.Must("EXISTS", ordersRecords, ordersOrder))
				}
				return true
			})
			options := remote.CopyOptions{Cutover: func(context.Context) error {
				assert.Equal(t, "1", to.Must("DBSIZE"), "only the marker")
				stopped.Store(true)
				return nil
			}}
			require.NoError(t, remote.Copy(t.Context(), dst, src, options))
			require.Positive(t, added)
			require.Equal(t, 1, published)
			requireSameContents(t, from, to)
		})
	}
}

func TestCopyDetectsChangeAfterLastPiece(t *testing.T) {
	t.Parallel()
	from := oracle.NodeAt(t, oracle.StartRedis(t))
	to := oracle.NodeAt(t, served(t))
	fill(from, "SADD", "set", largeLength, 0)
	src := intercepted(t, from.Addr, func(args []string) bool {
		if args[0] == "PEXPIRETIME" {
			from.Must("SADD set late")
		}
		return true
	})
	dst := open(t, remote.Options{}, to.Addr)
	require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Progress: func(int64) {
		require.Contains(t, []string{"0", strconv.Itoa(largeLength + 1)}, to.Must("SCARD set"))
	}}))
	requireSameContents(t, from, to)
}

func TestCopySendsQuietTableOnce(t *testing.T) {
	t.Parallel()
	src := local(t)
	fillOrders(t, src, "", largeLength, "v")
	to := oracle.NodeAt(t, served(t))
	to.Must("HSET", ordersRecords, "old", "old")
	var published atomic.Int32
	var once sync.Once
	dst := intercepted(t, to.Addr, func(args []string) bool {
		if args[0] == "EVALSHA" {
			published.Add(1)
		}
		if args[0] == "SCAN" && !slices.ContainsFunc(args, func(a string) bool { return strings.Contains(a, "*:") }) {
			once.Do(func() { fillOrders(t, src, "", 1, "changed before it is read") })
		}
		return true
	})
	options := remote.CopyOptions{Replace: true, Progress: func(int64) {
		assert.EqualValues(t, 1, published.Load(), "the first batch publishes the table")
	}}
	require.NoError(t, remote.Copy(t.Context(), dst, src, options))
	require.EqualValues(t, 1, published.Load())
}

func TestCopyRemovesStagedKeys(t *testing.T) {
	t.Parallel()
	src := local(t)
	from := oracle.NodeAt(t, serveStore(t, src))
	fill(from, "SADD", "set", largeLength, 0)
	to := oracle.NodeAt(t, oracle.StartRedis(t))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	pieces := 0
	killed := intercepted(t, to.Addr, func(args []string) bool {
		if args[0] == "SADD" {
			pieces++
		}
		return pieces < 3
	})
	dst := intercepted(t, to.Addr, func(args []string) bool {
		if args[0] == "SADD" {
			cancel()
		}
		return true
	})
	require.ErrorIs(t, remote.Copy(ctx, dst, src, remote.CopyOptions{}), context.Canceled)
	require.Equal(t, []string{marker}, must(dst.Keys(t.Context(), "*")), "a canceled copy cleans up")

	require.Error(t, remote.Copy(t.Context(), killed, src, remote.CopyOptions{}))
	to.Must("DEL", marker)
	require.Contains(t, to.Must("RANDOMKEY"), "set:reside-copy:")

	third := local(t)
	require.NoError(t, remote.Copy(t.Context(), third, dst, remote.CopyOptions{}))
	require.Zero(t, must(third.Len(t.Context())), "leftovers are not copied")

	from.Must("SET set:reside-copy:mine 1")
	require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{}))
	requireSameContents(t, from, to)
}

func TestCopyStagesInSameSlotAndPrefix(t *testing.T) {
	t.Parallel()
	servers := oracle.StartCluster(t, valkeyOrRedis(t), 3, 0)
	for _, addr := range servers.Addrs {
		oracle.NodeAt(t, addr).Must("ACL SETUSER shop on >password ~shop:* +@all")
	}
	dst := open(t, remote.Options{Username: "shop", Password: "password"}, servers.Addrs...)
	src := local(t)
	from := oracle.NodeAt(t, serveStore(t, src))
	fillOrders(t, src, "shop:", largeLength, "v")
	for _, key := range []string{"shop:plain", "shop:{tag}", "shop:{open", "shop:{}empty", "shop:close}"} {
		fill(from, "SADD", key, largeLength, 0)
	}
	require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{}))

	back := local(t)
	require.NoError(t, remote.Copy(t.Context(), back, dst, remote.CopyOptions{}))
	requireSameContents(t, from, oracle.NodeAt(t, serveStore(t, back)))
}

func TestCopyRetainsOldValueIfRenameIsDenied(t *testing.T) {
	t.Parallel()
	src := local(t)
	fill(oracle.NodeAt(t, serveStore(t, src)), "SADD", "k", largeLength, 0)
	to := oracle.NodeAt(t, oracle.StartRedis(t))
	to.Must("SET k old")
	to.Must("ACL SETUSER default -rename -restore")
	dst := open(t, remote.Options{}, to.Addr)
	require.Error(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
	require.Equal(t, "old", to.Must("GET k"))
	require.Equal(t, "2", to.Must("DBSIZE"), "the key and the marker")
}

func TestCopySendsWholeKeyIfPiecesAreDenied(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"-rename", "-@scripting", "-sadd", "-sscan", "resetkeys ~k"} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			from := oracle.NodeAt(t, oracle.StartRedis(t))
			to := oracle.NodeAt(t, oracle.StartRedis(t))
			fill(from, "SADD", "k", largeLength, 0)
			from.Must("ACL SETUSER default " + rule)
			to.Must("ACL SETUSER default " + rule)
			var log oracle.LogBuffer
			src := open(t, remote.Options{Logger: log.Logger()}, from.Addr)
			require.NoError(t, remote.Copy(t.Context(), open(t, remote.Options{}, to.Addr), src, remote.CopyOptions{}))
			require.Equal(t, from.Must("SCARD k"), to.Must("SCARD k"))
			require.Equal(t, "1", to.Must("DBSIZE"))
			require.NoError(t, src.Close())
			require.Equal(t, 1, log.Count("sends a large key whole"))
		})
	}
}

func TestCopiedTableIsProtectedAndAccounted(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	src := local(t)
	fillOrders(t, src, "", largeLength, "v")
	dst := store.New(store.Options{MaxMemory: 4 << 20, Eviction: store.AllKeysLRU})
	defer func() { require.NoError(t, dst.Close()) }()
	empty := dst.Stats().Memory
	for range 2 {
		require.NoError(t, remote.Copy(ctx, dst, src, remote.CopyOptions{Replace: true}))
	}
	usage := value(src.MemoryUsage(ctx, ordersOrder))
	require.InEpsilon(t, usage, value(dst.MemoryUsage(ctx, ordersOrder)), 0.5, "the encoding of a table's sorted set")
	for i := range 200 {
		require.NoError(t, types.NewString[string](dst, strconv.Itoa(i)).Set(ctx, strings.Repeat("v", 100_000)))
	}
	require.Less(t, must(dst.Len(ctx)), int64(100))
	require.EqualValues(t, 2, must(dst.Exists(ctx, ordersRecords, ordersOrder)))

	must(dst.Delete(ctx, must(dst.Keys(ctx, "*"))...))
	require.InDelta(t, empty, dst.Stats().Memory, 32<<10)
}

func TestCopyEndsWhileRecordsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		src := local(t)
		orders := must(table.Open[int, string](ctx, src, "orders"))
		const records = 100
		for key := range records {
			require.NoError(t, orders.SetFor(ctx, key, "v", time.Duration(key+1)*time.Second))
		}
		rounds := 0
		slowly := func(int64) {
			rounds++
			time.Sleep(2100 * time.Millisecond) // the maintenance does not run at the same instant
		}
		require.NoError(t, remote.Copy(ctx, local(t), src, remote.CopyOptions{Progress: slowly}))
		require.Equal(t, 1, rounds)

		stored := types.NewHash[string, string](src, ordersRecords)
		before := must(stored.Len(ctx))
		time.Sleep(10 * time.Second)
		require.Less(t, must(stored.Len(ctx)), before, "the table deletes expired records again")
		runtime.KeepAlive(orders)
	})
}
