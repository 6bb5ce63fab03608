package remote_test

import (
	"context"
	"errors"
	"fmt"
	"os"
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
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/queue"
	"github.com/residedb/reside/types/table"
)

const marker = "reside:unfinished-copy"

// onRedisAndReside runs test with a server of each kind.
func onRedisAndReside(t *testing.T, test func(*testing.T, *oracle.Node)) {
	t.Parallel()
	t.Run("Redis", func(t *testing.T) { test(t, oracle.NodeAt(t, oracle.StartRedis(t))) })
	t.Run("Reside", func(t *testing.T) { test(t, oracle.NodeAt(t, served(t))) })
}

func runAll(node *oracle.Node, commands string) {
	for command := range strings.SplitSeq(commands, "; ") {
		node.Must(command)
	}
}

func TestCopyFailsIfDestinationLosesKeys(t *testing.T) {
	onRedisAndReside(t, func(t *testing.T, to *oracle.Node) {
		src := local(t)
		from := oracle.NodeAt(t, serveStore(t, src))
		from.Must("MSET a new b new")
		dst := open(t, remote.Options{}, to.Addr)
		for commands, want := range map[string]string{
			"FLUSHDB":                            "has lost its key " + marker,
			"SWAPDB 0 1":                         "has lost its key " + marker,
			"SET " + marker + " another":         "has lost its key " + marker,
			"DEL a":                              `key "a": the destination has lost it`,
			"SET a old; CLIENT KILL TYPE normal": "lost a connection to the destination", // as a restart from a snapshot
		} {
			for _, duringCutover := range []bool{false, true} {
				to.Must("FLUSHALL")
				fault := sync.OnceFunc(func() { runAll(to, commands) })
				cutovers := 0
				options := remote.CopyOptions{Cutover: func(context.Context) error {
					cutovers++
					fault()
					return nil
				}}
				if !duringCutover {
					options.Progress = func(int64) { fault() }
				}
				require.ErrorContains(t, remote.Copy(t.Context(), dst, src, options), want, commands)
				require.Equal(t, duringCutover, cutovers == 1, commands)
				require.Equal(t, "1", to.Must("EXISTS", marker), commands)

				require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
				runAll(to, "SELECT 1; FLUSHDB; SELECT 0")
				requireSameContents(t, from, to)
			}
		}
	})
}

func TestCopyFailsIfDestinationEvicts(t *testing.T) {
	onRedisAndReside(t, func(t *testing.T, to *oracle.Node) {
		src := local(t)
		from := oracle.NodeAt(t, serveStore(t, src))
		value := strings.Repeat("v", 100_000)
		keys := strings.Fields("a b c d e f g h i j")
		for _, key := range keys {
			from.Must("SET", key, value, "PXAT", farFuture)
		}
		dst := open(t, remote.Options{}, to.Addr)
		to.Must("CONFIG SET maxmemory-policy volatile-random")

		// Another client's keys make up for the evicted ones, so both databases have the same number.
		evict := func() {
			to.Must("CONFIG SET maxmemory 500kb")
			to.Until("a key is evicted", func() bool {
				to.Ask("SET other 1")
				return to.Must("EXISTS", keys...) != strconv.Itoa(len(keys))
			})
			to.Must("CONFIG SET maxmemory 0")
			to.Must("DEL other")
			for i := 0; to.Must("DBSIZE") != strconv.Itoa(len(keys)+1); i++ {
				to.Must("SET", fmt.Sprint("other", i), "1")
			}
		}
		for _, options := range []remote.CopyOptions{
			{Progress: func(int64) { evict() }, Cutover: interrupt},
			{Cutover: func(context.Context) error { evict(); return nil }},
		} {
			to.Must("FLUSHALL")
			require.ErrorIs(t, remote.Copy(t.Context(), dst, src, options), store.ErrNoMemory)
		}
	})
}

func TestCopyTriesBusyKeyBeforeCutover(t *testing.T) {
	t.Parallel()
	from := oracle.NodeAt(t, served(t))
	fill(from, "HSET", "k", 40, 100_000)
	src := intercepted(t, from.Addr, func(args []string) bool {
		if args[0] == "HSCAN" {
			from.Must("HINCRBY k n 1")
		}
		return true
	})
	dst := store.New(store.Options{MaxMemory: 2 << 20, Eviction: store.NoEviction})
	defer func() { require.NoError(t, dst.Close()) }()
	err := remote.Copy(t.Context(), dst, src, remote.CopyOptions{Cutover: interrupt})
	require.ErrorIs(t, err, store.ErrNoMemory)
}

func TestCopyScansOnlyOnceIfNothingIsAmiss(t *testing.T) {
	onRedisAndReside(t, func(t *testing.T, to *oracle.Node) {
		from := oracle.NodeAt(t, served(t))
		from.Must("SET a 1")
		var scans atomic.Int32
		src := intercepted(t, from.Addr, func(args []string) bool {
			if args[0] == "SCAN" {
				scans.Add(1)
			}
			return true
		})
		options := remote.CopyOptions{Cutover: func(context.Context) error {
			scans.Store(0)
			from.Must("SET b 1")
			return nil
		}}
		require.NoError(t, remote.Copy(t.Context(), open(t, remote.Options{}, to.Addr), src, options))
		require.Zero(t, scans.Load(), "the writers do not wait for a scan")
	})
}

func TestCopyFollowsChangesOfWholeSource(t *testing.T) {
	onRedisAndReside(t, func(t *testing.T, from *oracle.Node) {
		src := open(t, remote.Options{}, from.Addr)
		for commands, want := range map[string]string{
			"SWAPDB 0 1":                   "a=1 c=1",
			"FLUSHDB; SET d 0":             "d=0",
			"MOVE b 1":                     "a=0",
			"SELECT 1; MOVE c 0; SELECT 0": "a=0 b=0 c=1",
		} {
			runAll(from, "FLUSHALL; MSET a 0 b 0; SELECT 1; MSET a 1 c 1; SELECT 0")
			dst := local(t)
			require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Cutover: func(context.Context) error {
				runAll(from, commands)
				return nil
			}}))
			var got []string
			for _, key := range must(dst.Keys(t.Context(), "*")) {
				got = append(got, key+"="+value(types.NewString[string](dst, key).Get(t.Context())))
			}
			require.ElementsMatch(t, strings.Fields(want), got, commands)
		}
	})
}

func TestCopyRefusesSameServer(t *testing.T) {
	t.Parallel()
	inProcess := local(t)
	addr := oracle.StartRedis(t)
	onRedis := open(t, remote.Options{}, addr)
	for name, test := range map[string]struct{ dst, src *store.Store }{
		"same store":              {inProcess, inProcess},
		"its own server":          {open(t, remote.Options{}, serveStore(t, inProcess)), inProcess},
		"another local database":  {inProcess.Select(1), inProcess},
		"another address":         {open(t, remote.Options{}, oracle.StartProxy(t, addr).Addr), onRedis},
		"another remote database": {open(t, remote.Options{Database: 1}, addr), onRedis},
	} {
		fillOrders(t, test.src, "", 2, "v")
		for _, prefixes := range []map[string]string{nil, toShop} {
			before := must(test.dst.Len(t.Context()))
			err := remote.Copy(hangGuard(t), test.dst, test.src, remote.CopyOptions{Replace: true, Prefixes: prefixes})
			require.ErrorContains(t, err, "on another server", name)
			require.Equal(t, 2, countOrders(t, test.src, ""), name)
			require.Equal(t, before, must(test.dst.Len(t.Context())), name)
		}
	}
}

func TestHalfCopiedDatabaseIsRefused(t *testing.T) {
	onRedisAndReside(t, func(t *testing.T, to *oracle.Node) {
		dst := open(t, remote.Options{}, to.Addr)
		require.ErrorIs(t, remote.Copy(t.Context(), dst, local(t), remote.CopyOptions{Cutover: interrupt}), errInterrupted)
		_, err := remote.Open(t.Context(), remote.Options{Addresses: []string{to.Addr}})
		require.ErrorContains(t, err, "connect with New")
		testHalfCopied(t, dst)
	})
	t.Run("in-process", func(t *testing.T) { testHalfCopied(t, local(t)) })
}

var errInterrupted = errors.New("interrupted")

func interrupt(context.Context) error { return errInterrupted }

func testHalfCopied(t *testing.T, dst *store.Store) {
	ctx := hangGuard(t)
	src := local(t)
	fillOrders(t, src, "", 2, "v")
	require.ErrorIs(t, remote.Copy(ctx, dst, src, remote.CopyOptions{Cutover: interrupt}), errInterrupted)

	const remedy = "run it again with Replace"
	_, err := table.Open[int, string](ctx, dst, "orders")
	require.ErrorContains(t, err, remedy)
	mail := queue.New[int](dst, "mail", queue.Options{})
	_, err = mail.Add(ctx, 1)
	require.ErrorContains(t, err, remedy)
	require.ErrorContains(t, mail.Run(ctx, 1, func(context.Context, queue.Job[int]) error { return nil }), remedy)
	require.ErrorContains(t, remote.Copy(ctx, local(t), dst, remote.CopyOptions{}), remedy)

	require.NoError(t, remote.Copy(ctx, dst, src, remote.CopyOptions{Replace: true}))
	require.Equal(t, 2, countOrders(t, dst, ""))
	must(mail.Add(ctx, 1))
}

func TestCopyMarkerIsNotEvicted(t *testing.T) {
	dst := store.New(store.Options{MaxMemory: 1 << 20, Eviction: store.AllKeysLRU})
	defer func() { require.NoError(t, dst.Close()) }()
	require.ErrorIs(t, remote.Copy(t.Context(), dst, local(t), remote.CopyOptions{Cutover: interrupt}), errInterrupted)
	for i := range 200 {
		require.NoError(t, types.NewString[string](dst, strconv.Itoa(i)).Set(t.Context(), strings.Repeat("v", 100_000)))
	}
	require.EqualValues(t, 1, must(dst.Exists(t.Context(), marker)))
}

func TestCopyToDirectoryIsDurable(t *testing.T) {
	t.Parallel()
	src := local(t)
	fillOrders(t, src, "", 2, "v")
	for _, durability := range []store.Durability{{Sync: store.SyncNever}, {NoLog: true}} {
		dir := t.TempDir()
		dst := must(store.Open(dir, store.Options{Durability: durability}))
		require.ErrorIs(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Cutover: interrupt}), errInterrupted)
		interrupted := t.TempDir()
		require.NoError(t, os.CopyFS(interrupted, os.DirFS(dir)))
		for range 2 {
			_, err := store.Open(interrupted, store.Options{Durability: durability})
			require.ErrorContains(t, err, "remote.Copy that has not finished")
		}

		require.NoError(t, remote.Copy(t.Context(), dst, src, remote.CopyOptions{Replace: true}))
		if durability.NoLog {
			crashed := t.TempDir()
			require.NoError(t, os.CopyFS(crashed, os.DirFS(dir)))
			recovered := must(store.Open(crashed, store.Options{Durability: durability}))
			require.Equal(t, 2, countOrders(t, recovered, ""))
			require.NoError(t, recovered.Close())
		} else {
			require.Equal(t, dst.Position(), dst.PersistenceStatus().Durable)
		}
		require.NoError(t, dst.Close())
	}
}

func TestCopyWithSyncWaitsOnlyForMarker(t *testing.T) {
	t.Parallel()
	ctx := store.WithSync(t.Context())
	src := local(t)
	oracle.NodeAt(t, serveStore(t, src)).Must("MSET a 1 b 1 c 1")
	addr := oracle.StartOther(t, "redis-8.0", "--appendonly", "yes", "--appendfsync", "always")
	var commands []string
	dst := intercepted(t, addr, func(args []string) bool {
		if args[0] == "RESTORE" || args[0] == "WAITAOF" && args[3] != "1" { // that timeout only tests the command
			commands = append(commands, args[0])
		}
		return true
	})
	require.NoError(t, remote.Copy(ctx, dst, src, remote.CopyOptions{}))
	require.Equal(t, []string{"WAITAOF", "RESTORE", "RESTORE", "RESTORE", "WAITAOF"}, commands)

	withoutLog := open(t, remote.Options{}, oracle.StartRedis(t))
	require.ErrorIs(t, remote.Copy(ctx, withoutLog, src, remote.CopyOptions{Cutover: interrupt}), store.ErrNoBackend)
	require.Zero(t, must(withoutLog.Len(ctx)))
}

func TestCopyGivesUpOnBusySource(t *testing.T) {
	for _, seconds := range []int{30, 300} {
		synctest.Test(t, func(t *testing.T) {
			src := local(t)
			left := seconds
			write := func(int64) {
				if left > 0 {
					left--
					time.Sleep(time.Second)
					require.NoError(t, types.NewString[int](src, "k").Set(t.Context(), left))
				}
			}
			write(0)
			err := remote.Copy(t.Context(), local(t), src, remote.CopyOptions{Progress: write})
			if seconds < 60 {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "the source keeps changing")
			}
		})
	}
}

// A steppedClock advances only when a test adds to it.
type steppedClock struct{ unixMilli atomic.Int64 }

func (c *steppedClock) Now() time.Time { return time.UnixMilli(c.unixMilli.Load()) }

func (*steppedClock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

// Before each command of Copy, a key and a field of each hash expire, and a key of another database is written.
func TestCopyEndsWhileSourceExpires(t *testing.T) {
	t.Parallel()
	for name, lateWrite := range map[string]string{
		"no write":    "PING",
		"new value":   "HSETEX large KEEPTTL FIELDS 1 m499 late",
		"removal":     "HDEL large m4000",
		"field's TTL": "HPERSIST small FIELDS 1 m499",
		"key's TTL":   "PEXPIREAT small " + farFuture,
		"deletion":    "DEL k499",
	} {
		t.Run(name, func(t *testing.T) {
			raceOnlyIn(t, "new value")
			const volatile = 500
			var clock steppedClock
			clock.unixMilli.Store(1000)
			stores := make([]*store.Store, 2)
			for i := range stores {
				stores[i] = store.New(store.Options{Clock: &clock})
				t.Cleanup(func() { _ = stores[i].Close() })
			}
			ctx := hangGuard(t)
			from := oracle.NodeAt(t, serveStore(t, stores[0]))
			fill(from, "HSET", "large", largeLength+volatile, 1)
			fill(from, "HSET", "small", volatile, 1)
			for i := range volatile {
				ttl := time.Duration(i+1) * time.Millisecond
				must(types.NewHash[string, string](stores[0], "large").ExpireFields(ctx, ttl, store.Always, fmt.Sprint("m", i)))
				must(types.NewHash[string, string](stores[0], "small").ExpireFields(ctx, ttl, store.Always, fmt.Sprint("m", i)))
				require.NoError(t, types.NewString[int](stores[0], fmt.Sprint("k", i)).SetFor(ctx, i, ttl))
			}

			src := intercepted(t, from.Addr, func(args []string) bool {
				if args[0] == "PING" || args[0] == "HSCAN" {
					n := clock.unixMilli.Add(1) - 1002
					from.Must("HGET large", fmt.Sprint("m", n))
					from.Must("HGET small", fmt.Sprint("m", n))
					from.Must("GET", fmt.Sprint("k", n))
					_, err := types.NewCounter(stores[0].Select(1), "elsewhere").Incr(ctx)
					assert.NoError(t, err)
				}
				return true
			})
			require.NoError(t, remote.Copy(ctx, stores[1], src, remote.CopyOptions{Cutover: func(context.Context) error {
				oracle.NodeAt(t, from.Addr).Must(lateWrite)
				return nil
			}}))
			require.NoError(t, src.Close())
			require.Less(t, clock.unixMilli.Load(), int64(1000+volatile-1), "the copy ends while fields still expire")

			to := oracle.NodeAt(t, serveStore(t, stores[1]))
			for _, query := range []string{
				"HGET large m499", "HGET large m4000", "HPEXPIRETIME small FIELDS 1 m499", "PEXPIRETIME small", "GET k499",
			} {
				require.Equal(t, from.Ask(query), to.Ask(query), query)
			}
			clock.unixMilli.Add(volatile)
			require.Equal(t, len(from.Ask("HGETALL large")), len(to.Ask("HGETALL large")))
		})
	}
}

func TestCopyIgnoresEvictionsInOtherDatabase(t *testing.T) {
	t.Parallel()
	src := local(t)
	fillOrders(t, src, "", 2, "v")
	to := oracle.NodeAt(t, oracle.StartRedis(t, "--maxmemory", "8mb", "--maxmemory-policy", "volatile-ttl"))
	to.Must("SELECT 1")
	n := 0
	dst := intercepted(t, to.Addr, func(args []string) bool {
		if args[0] != "INFO" {
			return true
		}
		for range 20 {
			n++
			to.Must("SET", strconv.Itoa(n), strings.Repeat("v", 500_000), "EX", "1000")
		}
		return true
	})
	require.NoError(t, remote.Copy(hangGuard(t), dst, src, remote.CopyOptions{}))
	require.NotContains(t, to.Must("INFO stats"), "evicted_keys:0")
}
