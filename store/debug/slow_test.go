package debug

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/lock"
	"github.com/residedb/reside/types/queue"
)

// typedCalls returns functions that make one typed call each. They cover every fast path, if run in order.
func typedCalls(ctx context.Context, s *store.Store) []func() {
	str, n := types.NewString[string](s, "string"), types.NewCounter(s, "counter")
	hash, list := types.NewHash[string, int](s, "hash"), types.NewList[string](s, "list")
	members, zset := types.NewSet[string](s, "set"), types.NewZSet[string](s, "zset")
	return []func(){
		func() { _ = str.Set(ctx, "v") },
		func() { _ = str.SetFor(ctx, "v", time.Hour) },
		func() { _, _, _ = str.Get(ctx) },
		func() { _, _, _ = str.AppendTo(ctx, nil) },
		func() { _, _, _ = types.NewString[[]byte](s, "string").Get(ctx) },
		func() { must(types.GetMany[string](ctx, s, "string", "string")) },
		func() { must(str.Delete(ctx)) },
		func() { must(n.Incr(ctx)) },
		func() { _, _, _ = types.NewString[int64](s, "counter").Get(ctx) },
		func() { must(hash.Set(ctx, "f", 1)) },
		func() { must(hash.Add(ctx, "f", 1)) },
		func() { _, _, _ = hash.Get(ctx, "f") },
		func() { _, _, _ = types.NewHash[string, string](s, "hash").Get(ctx, "f") },
		func() { must(hash.Remove(ctx, "f")) },
		func() { must(list.PushBack(ctx, "a")) },
		func() { must(list.PushBack(ctx, "a", "b")) },
		func() { must(list.Range(ctx, 0, 1)) },
		func() { _, _, _ = list.PopFront(ctx) },
		func() { must(list.WaitPopFront(ctx)) },
		func() { must(members.Add(ctx, "m")) },
		func() { must(members.Contains(ctx, "m")) },
		func() { must(members.Remove(ctx, "m")) },
		func() { must(zset.Add(ctx, "1", 1)) },
		func() { must(zset.Add(ctx, "2", 1)) },
		func() { must(zset.Incr(ctx, "1", 1)) },
		func() { _, _, _ = zset.Score(ctx, "1") },
		func() { must(zset.Range(ctx, types.ByRank(0, 1))) },
		func() { must(zset.Remove(ctx, "1")) },
		func() { must(s.Exists(ctx, "a", "b")) },
		func() { must(types.NewTopic[string](s, "topic").Publish(ctx, "m")) },
		func() { must(script.New[int]("return redis.call('exists', 'a')").Run(ctx, s, nil)) },
		func() { _ = s.Update(ctx, func(context.Context, *store.Tx) error { return nil }) },
	}
}

func TestEachTypedCallIsCountedOnce(t *testing.T) {
	logged := openStore(t, store.Durability{Snapshots: new(persist.MemorySnapshots), Log: new(persist.MemoryLog)})
	for _, s := range []*store.Store{newStore(t, store.Options{}), logged} {
		h := newHandler(t, s, Options{})
		for round := range 2 { // the first write to a stripe needs a transaction
			for i, call := range typedCalls(t.Context(), s) {
				before := h.observer.Calls()
				call()
				require.Equal(t, before+1, h.observer.Calls(), "round %d, call %d", round, i)
			}
		}
	}
}

func TestObservedCallsDoNotAllocateMore(t *testing.T) {
	s := newStore(t, store.Options{})
	str, hash := types.NewString[string](s, "string"), types.NewHash[string, string](s, "hash")
	calls := func() {
		_ = str.Set(t.Context(), "v")
		_, _, _ = str.Get(t.Context())
		must(hash.Set(t.Context(), "f", "v"))
		must(hash.Len(t.Context()))
	}
	before := testing.AllocsPerRun(1000, calls)
	newHandler(t, s, Options{SlowThreshold: time.Hour})
	require.Equal(t, before, testing.AllocsPerRun(1000, calls))
}

// previousLine returns the position of the line before its call, as the page shows it.
func previousLine() string {
	_, _, line, _ := runtime.Caller(1)
	return fmt.Sprintf("debug/slow_test.go:%d ", line-1)
}

func TestWaitForLockIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, showAll)
		var wg sync.WaitGroup
		var update string
		hold := func(context.Context, *store.Tx) error { time.Sleep(70 * time.Millisecond); return nil }
		wg.Go(func() {
			_ = s.Update(t.Context(), hold, "cart")
			update = previousLine()
		})
		time.Sleep(20 * time.Millisecond)
		must(types.NewHash[string, int](s, "cart").Set(t.Context(), "f", 1))
		write := previousLine()
		set(t, s, "quick", "v")
		wg.Wait()
		page := plain(get(t, h, "?page=slow"))
		require.Contains(t, page, "10 ms or longer: 2.")
		require.Contains(t, page, "50 ms types.Hash.Set cart "+write+"debug.TestWaitForLockIsSlow")
		require.Contains(t, page, "70 ms store.Store.Update cart "+update)
	})
}

// slowLog is a log whose Sync takes a given time.
type slowLog struct {
	persist.MemoryLog
	delay atomic.Int64
}

func (l *slowLog) Sync() error {
	time.Sleep(time.Duration(l.delay.Load()))
	return l.MemoryLog.Sync()
}

func TestFastPathThatWaitsForDiskIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(slowLog)
		s := openStore(t, store.Durability{Snapshots: new(persist.MemorySnapshots), Log: log, Sync: store.SyncAlways})
		h := newHandler(t, s, showAll)
		hash := types.NewHash[string, string](s, "k")
		must(hash.Set(t.Context(), "f", "old"))
		log.delay.Store(int64(40 * time.Millisecond))
		var wg sync.WaitGroup
		wg.Go(func() { must(hash.Set(t.Context(), "f", "new")) })
		time.Sleep(10 * time.Millisecond)
		_, _, _ = hash.Get(t.Context(), "f")
		read := previousLine()
		wg.Wait()
		page := plain(get(t, h, "?page=slow"))
		require.Contains(t, page, "40 ms types.Hash.Set k debug/slow_test.go")
		require.Contains(t, page, "30 ms types.Hash.Get k "+read)
	})
}

func TestWaitForDataIsNotSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		h := newHandler(t, s, showAll)
		jobs := types.NewList[string](s, "jobs")
		time.AfterFunc(time.Minute, func() { must(jobs.PushBack(t.Context(), "job")) })
		must(jobs.WaitPopFront(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := jobs.WaitPopFront(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Contains(t, plain(get(t, h, "?page=slow")), "or longer: 0.")
	})
}

func TestHandlersHaveTheirOwnThresholds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		low, high := newHandler(t, s, Options{}), newHandler(t, s, Options{SlowThreshold: time.Second})
		off := newHandler(t, s, Options{SlowThreshold: -1})
		update := func(d time.Duration) {
			hold := func(context.Context, *store.Tx) error { time.Sleep(d); return nil }
			require.NoError(t, s.Update(t.Context(), hold))
		}
		for range maxSlow + 5 {
			update(20 * time.Millisecond)
		}
		page := plain(get(t, low, "?page=slow"))
		require.Contains(t, page, fmt.Sprintf("or longer: %d.", maxSlow+5))
		require.Equal(t, maxSlow, strings.Count(page, "store.Store.Update"))
		require.NoError(t, low.Close())
		update(2 * time.Second)
		require.Contains(t, plain(get(t, high, "?page=slow")), "or longer: 1.")
		require.NotContains(t, get(t, off, "?page=slow"), "store.Store.Update")
	})
}

func TestSlowLogOfServers(t *testing.T) {
	s := newStore(t, store.Options{})
	for _, key := range []string{"first", "second"} {
		send := connect(t, s)
		send("CONFIG", "SET", "slowlog-log-slower-than", "0")
		send("SET", key, "v")
		send("PING") // the entry of SET precedes this reply
	}
	page := plain(get(t, newHandler(t, s, showAll), "?page=slow"))
	require.Contains(t, page, "SET first v")
	require.Contains(t, page, "SET second v")
}

func TestCallsOfThePageAreNotListed(t *testing.T) {
	s := newStore(t, store.Options{})
	addCustomers(t, s, 1)
	must(queue.New[int](s, "q", queue.Options{}).Add(t.Context(), 1))
	h := newHandler(t, s, Options{ShowKeys: true, ShowValues: true, SlowThreshold: time.Nanosecond})
	for _, query := range []string{"", "?page=tables", customersLink, customerLink(t, h, "1"), queueLink("q")} {
		get(t, h, query)
	}
	require.NotZero(t, h.observer.Calls())
	require.Contains(t, plain(get(t, h, "?page=slow")), "or longer: 0.")
}

func TestBackgroundCallHasNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, store.Options{})
		lease := must(lock.New(s, "l", lock.Options{}).Wait(t.Context()))
		defer func() { require.NoError(t, lease.Release(t.Context())) }()
		keys := must(s.Keys(t.Context(), "*"))
		h := newHandler(t, s, Options{})
		hold := func(context.Context, *store.Tx) error { time.Sleep(15 * time.Second); return nil }
		require.NoError(t, s.Update(t.Context(), hold, keys...))
		synctest.Wait()

		page := plain(get(t, h, "?page=slow"))
		require.Regexp(t, `s lock\.\S+ `, page, "expected the renewal of the lease")
		require.Equal(t, []string{"slow_test.go"}, regexp.MustCompile(`\w+\.go`).FindAllString(page, -1))
	})
}
