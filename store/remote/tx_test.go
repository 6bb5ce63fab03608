package remote_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/hashslot"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/storetest"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	lua "github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// increment reads a counter and sets it to the next value.
func increment(ctx context.Context, tx *store.Tx, key string) error {
	c := types.NewString[int](tx, key)
	n, _, err := c.Get(ctx)
	if err != nil {
		return err
	}
	return c.Set(ctx, n+1)
}

func intAt(t *testing.T, s *store.Store, key string) int {
	return value(types.NewString[int](s, key).Get(t.Context()))
}

func TestUpdateRetriesConflicts(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{RetryTimeout: 10 * time.Minute}, oracle.StartRedis(t))
	var all sync.WaitGroup
	const callers = 16
	rounds := testenv.Short(25, 8)
	for range callers {
		all.Go(func() {
			for range rounds {
				assert.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					return errors.Join(increment(ctx, tx, "a"), increment(ctx, tx, "b"))
				}))
				assert.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
					a, _, _ := types.NewString[int](tx, "a").Get(ctx)
					b, _, _ := types.NewString[int](tx, "b").Get(ctx)
					if a != b {
						return fmt.Errorf("a is %d and b is %d", a, b)
					}
					return nil
				}))
			}
		})
	}
	all.Wait()
	require.Equal(t, callers*rounds, intAt(t, s, "b"))
}

func TestResultsAreValidated(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	stock, soldOut := types.NewString[int](s, "stock"), errors.New("sold out")
	for name, transact := range map[string]func(context.Context, store.TxFunc, ...string) error{"Update": s.Update, "View": s.View} {
		require.NoError(t, stock.Set(t.Context(), 0))
		var seen []int
		err := transact(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			if seen = append(seen, value(stock.In(tx).Get(ctx))); len(seen) < 3 {
				require.NoError(t, stock.Set(t.Context(), len(seen)))
			}
			return []error{soldOut, nil, soldOut}[len(seen)-1]
		})
		require.Equal(t, soldOut, err, name)
		require.Equal(t, []int{0, 1, 2}, seen, name)
	}
}

func TestUpdateGivesUpAfterRetryTimeout(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{RetryTimeout: 20 * time.Millisecond}, oracle.StartRedis(t))
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		err := increment(ctx, tx, "k")
		must(types.NewCounter(s, "k").Incr(t.Context()))
		return err
	})
	require.ErrorIs(t, err, store.ErrChanged)
}

func TestOverwrittenKeyIsNotWatched(t *testing.T) {
	t.Parallel()
	s, runs := open(t, remote.Options{}, oracle.StartRedis(t)), 0
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		runs++
		k := types.NewString[int](s, "k")
		require.NoError(t, k.In(tx).Set(ctx, 1))
		require.Equal(t, 1, value(k.In(tx).Get(ctx)))
		return k.Set(t.Context(), 2)
	}))
	require.Equal(t, []int{1, 1}, []int{runs, intAt(t, s, "k")})
}

// TestOneWorkerCommitsMessage lets a second worker take a message over, and commit, while the first is in its
// transaction.
func TestOneWorkerCommitsMessage(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	jobs := types.NewStream[string](s, "jobs")
	g := jobs.Group("g").Retry(time.Millisecond, 0)
	for name, transact := range map[string]func(store.TxFunc) error{
		"Update":       func(fn store.TxFunc) error { return s.Update(t.Context(), fn) },
		"Watch.Update": func(fn store.TxFunc) error { return must(s.Watch(t.Context(), "jobs")).Update(t.Context(), fn) },
		"Update with a copy": func(fn store.TxFunc) error {
			return s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
				must(tx.Copy(ctx, "jobs", "backup"))
				return fn(ctx, tx)
			})
		},
	} {
		require.NoError(t, s.Flush(t.Context()))
		must(g.Create(t.Context(), types.EntryID{}))
		must(jobs.Add(t.Context(), "pay"))
		work := func(consumer string, meanwhile func()) error {
			m := must(firstOf(g.Messages(t.Context(), consumer)))
			return transact(func(ctx context.Context, tx *store.Tx) error {
				if mine, err := m.In(tx).Ack(ctx); !mine {
					return err
				}
				meanwhile()
				return increment(ctx, tx, "paid-by:"+consumer)
			})
		}
		err := work("a", sync.OnceFunc(func() { require.NoError(t, work("b", func() {})) }))
		require.Equal(t, name == "Watch.Update", errors.Is(err, store.ErrChanged), "%s: %v", name, err)
		require.Equal(t, []int{0, 1}, []int{intAt(t, s, "paid-by:a"), intAt(t, s, "paid-by:b")}, name)
	}
}

func TestAckDoesNotConflictWithProducers(t *testing.T) {
	t.Parallel()
	s, runs := open(t, remote.Options{}, oracle.StartRedis(t)), 0
	l := largeIn(s)
	l.fill(t, 60)
	many := make([]string, 20000) // more than a script can pass to one command
	for i := range many {
		many[i] = strconv.Itoa(i)
	}
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		runs++
		require.EqualValues(t, 1, must(l.stream.Group("g").In(tx).Ack(ctx, types.EntryID{Ms: 1})))
		must(l.stream.Add(t.Context(), "more"))
		must(l.stream.Group("g").Ack(t.Context(), types.EntryID{Ms: 2}))
		_, err := types.NewList[string](tx, "many").PushBack(ctx, many...)
		return err
	}))
	require.Equal(t, 1, runs)
	require.Len(t, must(l.stream.Group("g").Pending(t.Context(), types.EntryID{}, types.LastID, 0)), 48)
	require.Equal(t, many, must(types.NewList[string](s, "many").Range(t.Context(), 0, -1)))
}

func TestDeniedWriteCommitsNothing(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t, "--user", "app", "on", ">secret", "~*", "+@all", "-sadd")
	s := open(t, remote.Options{Username: "app", Password: "secret"}, addr)
	g := types.NewStream[string](s, "jobs").Group("g")
	must(g.Create(t.Context(), types.EntryID{}))
	must(types.NewStream[string](s, "jobs").Add(t.Context(), "job"))
	m := must(firstOf(g.Messages(t.Context(), "c")))
	for _, guarded := range []bool{false, true} {
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			if guarded {
				must(m.In(tx).Ack(ctx))
			}
			require.NoError(t, increment(ctx, tx, "n"))
			_, err := types.NewSet[int](tx, "set").Add(ctx, 1)
			return err
		})
		require.ErrorContains(t, err, "no permissions")
		require.NotErrorIs(t, err, remote.ErrUnknown)
		require.Zero(t, intAt(t, s, "n"))
		require.Len(t, must(g.Pending(t.Context(), types.EntryID{}, types.LastID, 0)), 1)
	}
}

func TestUpdateWithoutScripts(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t, "--user", "app", "on", ">secret", "~*", "+@all", "-@scripting", "-@dangerous", "-client")
	s := open(t, remote.Options{Username: "app", Password: "secret"}, addr)
	for range 2 {
		require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return increment(ctx, tx, "n") }))
	}
	require.Equal(t, 2, intAt(t, s, "n"))
}

// TestDeniedMultiWritesNothing covers a server that would run the queued commands one by one, despite a conflict.
func TestDeniedMultiWritesNothing(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t, "--user", "app", "on", ">secret", "~*", "+@all", "-multi")
	s := open(t, remote.Options{Username: "app", Password: "secret"}, addr)
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return increment(ctx, tx, "n") })
	require.ErrorContains(t, err, "'multi'")
	require.NotErrorIs(t, err, remote.ErrUnknown)
	require.Zero(t, intAt(t, s, "n"))
}

// loseReply is a connection that closes instead of reading the reply to an EXEC, while remaining is positive.
type loseReply struct {
	net.Conn
	remaining *atomic.Int64
	doomed    atomic.Bool
}

func (c *loseReply) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("\r\nEXEC\r\n")) && c.remaining.Add(-1) >= 0 {
		c.doomed.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *loseReply) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.doomed.Load() {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return n, err
}

func TestLostReplyToCommit(t *testing.T) {
	t.Parallel()
	var remaining atomic.Int64
	s := open(t, remote.Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		return &loseReply{Conn: c, remaining: &remaining}, err
	}}, oracle.StartRedis(t))
	runs := 0
	warm := func() {
		require.NoError(t, s.View(t.Context(), func(context.Context, *store.Tx) error { return nil }, "n"))
	}
	warm() // a new connection sends an EXEC of its own
	remaining.Store(1)
	err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { runs++; return increment(ctx, tx, "n") })
	require.ErrorIs(t, err, remote.ErrUnknown)
	until(t, func() bool { return intAt(t, s, "n") == 1 })
	require.Equal(t, 1, runs)

	warm()
	remaining.Store(1)
	require.NoError(t, s.View(t.Context(), func(context.Context, *store.Tx) error { runs++; return nil }, "n"))
	require.Equal(t, 3, runs, "View must be retried after a lost reply")
}

func TestUpdateOnCluster(t *testing.T) {
	t.Parallel()
	c := oracle.StartCluster(t, "", 2, 0)
	s := open(t, remote.Options{RetryTimeout: 10 * time.Minute}, c.Addrs...)
	both := func(first, second string) store.TxFunc {
		return func(ctx context.Context, tx *store.Tx) error {
			_ = increment(ctx, tx, first)
			_ = increment(ctx, tx, second) // the error ends the transaction even so
			return nil
		}
	}
	var apart *remote.SlotsError
	require.ErrorAs(t, s.Update(t.Context(), both("a", "b")), &apart)
	require.Equal(t, []string{"a", "b"}, apart.Keys)
	require.Zero(t, must(s.Len(t.Context())))

	// While the slot migrates, a key that the new owner has not received yet must not be treated as missing.
	require.NoError(t, s.Update(t.Context(), both("{b}moved", "{b}left")))
	mover, slot := c.From(0), hashslot.KeySlot([]byte("b"))
	mover.BeginMove(slot, 1)
	mover.MoveKey("{b}moved")
	require.NoError(t, s.Update(t.Context(), both("{b}moved", "{b}moved")))
	done, before := make(chan error, 1), s.Stats().Remote.Retries
	go func() { done <- s.Update(t.Context(), both("{b}moved", "{b}left")) }()
	until(t, func() bool { return len(done) > 0 || s.Stats().Remote.Retries > before+2 })
	mover.MoveSlot(slot, 1)
	require.NoError(t, <-done)
	require.Equal(t, []int{4, 2}, []int{intAt(t, s, "{b}moved"), intAt(t, s, "{b}left")})
}

func TestUpdateUsesServerClock(t *testing.T) {
	t.Parallel()
	server := redistest.New(t, redistest.Options{Store: store.Options{Clock: redistest.NewClock(time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC))}})
	s := open(t, remote.Options{Dial: server.Dial}, server.Addr())
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		require.NoError(t, types.NewString[int](tx, "k").Set(ctx, 1))
		_, err := tx.Expire(ctx, "k", time.Minute)
		return err
	}))
	require.Equal(t, time.Minute, value(s.TTL(t.Context(), "k")))
}

// TestTransactionRules compares the rules of Update and View on a local and on a remote store.
func TestTransactionRules(t *testing.T) {
	t.Parallel()
	far := open(t, remote.Options{}, oracle.StartRedis(t))
	remote.TreatKeysAsLarge(far)
	for name, story := range txScenarios {
		require.Equal(t, storetest.RunScenario(t, story, local(t)), storetest.RunScenario(t, story, far), name)
	}
}

var txScenarios = map[string]storetest.Scenario{
	"misuse": func(outer context.Context, s *store.Store, note func(...any)) {
		var kept *store.Tx
		n := types.NewCounter(s, "n")
		note(s.View(outer, func(ctx context.Context, tx *store.Tx) error {
			_, written := n.In(tx).Incr(ctx)
			_, unjoined := n.Incr(ctx)
			note(errors.Is(written, store.ErrReadOnly), errors.Is(unjoined, store.ErrInTx), errors.Is(s.Update(ctx, nil), store.ErrInTx))
			kept = tx
			return nil
		}, "n"))
		note(n.In(kept).Incr(outer))
	},
	"panic and cancellation": func(ctx context.Context, s *store.Store, note func(...any)) {
		func() {
			defer func() { note(recover()) }()
			_ = s.Update(ctx, func(ctx context.Context, tx *store.Tx) error { panic(increment(ctx, tx, "n") == nil) })
		}()
		short, cancel := context.WithCancel(ctx)
		note(s.Update(short, func(ctx context.Context, tx *store.Tx) error {
			defer cancel()
			return increment(ctx, tx, "n")
		}))
		note(s.Exists(ctx, "n"))
	},
	"scripts and sorts see whole keys": func(ctx context.Context, s *store.Store, note func(...any)) {
		must(types.NewList[string](s, "l").PushBack(ctx, "a", "b"))
		must(types.NewHash[string, int](s, "w:a").Set(ctx, "f", 2))
		must(types.NewHash[string, int](s, "w:b").Set(ctx, "f", 1))
		must(types.NewSet[int](s, "s").Add(ctx, 1))
		var notes []any
		note(s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			must(types.NewList[string](tx, "l").PushBack(ctx, "c"))
			must(types.NewHash[string, int](tx, "w:a").Set(ctx, "g", 0))
			must(types.NewSet[int](tx, "s").Add(ctx, 2))
			sorted := must(tx.Sort(ctx, "l", store.SortOptions{By: "w:*->f"}))
			read := lua.New[int64](`redis.call('SET', 's', 'x') return redis.call('HLEN', 'w:a') + redis.call('RPUSH', KEYS[1], 'd')`)
			notes = []any{sorted, must(read.Run(ctx, tx, []string{"l"})), must(tx.Type(ctx, "s"))}
			return nil
		}))
		note(notes...)
		note(types.NewList[string](s, "l").Range(ctx, 0, -1))
		note(types.NewString[string](s, "s").Get(ctx))
	},
	"messages": func(ctx context.Context, s *store.Store, note func(...any)) {
		l := types.NewStream[string](s, "jobs")
		must(l.Group("g").Create(ctx, types.EntryID{}))
		note(l.AddAs(ctx, types.EntryID{Ms: 1}, "a"), l.AddAs(ctx, types.EntryID{Ms: 2}, "b"), l.AddAs(ctx, types.EntryID{Ms: 3}, "c"))
		var notes []any
		note(s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			notes = nil
			for m, err := range l.Group("g").In(tx).Messages(ctx, "c") {
				if notes = append(notes, m.V, errors.Is(err, store.ErrEmpty)); m.V == "b" {
					notes = append(notes, must(m.Ack(ctx)))
				}
			}
			return nil
		}))
		note(notes...)
		for _, p := range must(l.Group("g").Pending(ctx, types.EntryID{}, types.LastID, 0)) {
			note(p.ID, p.Consumer, p.Tries)
		}
	},
}

func TestUpdatePublishesAtCommit(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, oracle.StartRedis(t))
	topic, received := types.NewTopic[string](s, "news"), make(chan string, 10)
	go func() {
		for text, err := range topic.Subscribe(t.Context()) {
			if err != nil {
				return
			}
			received <- text
		}
	}()
	until(t, func() bool { return must(topic.Subscribers(t.Context())) == 1 })
	for _, failure := range []error{errors.New("rolled back by the test"), nil} {
		require.Equal(t, failure, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			require.EqualValues(t, 1, must(topic.In(tx).Publish(ctx, fmt.Sprint(failure == nil))))
			must(lua.New[int64](`return redis.call('PUBLISH', 'news', 'script')`).Run(ctx, tx, nil))
			return failure
		}))
	}
	require.Equal(t, []string{"true", "script"}, []string{<-received, <-received})
}

func TestTransactionRefusesCallsOnAllKeys(t *testing.T) {
	t.Parallel()
	s := open(t, remote.Options{}, served(t))
	second := func(_ any, err error) error { return err }
	for i, fn := range []store.TxFunc{
		func(ctx context.Context, tx *store.Tx) error { return second(tx.Keys(ctx, "*")) },
		func(ctx context.Context, tx *store.Tx) error {
			return second(firstOf(tx.Scan(ctx, store.ScanOptions{})))
		},
		func(ctx context.Context, tx *store.Tx) error { return tx.Flush(ctx) },
		func(ctx context.Context, tx *store.Tx) error { return second(tx.Select(1).Exists(ctx, "k")) },
		func(ctx context.Context, tx *store.Tx) error {
			return second(lua.New[[]string](`return redis.call('KEYS', '*')`).Run(ctx, tx, nil))
		},
		func(ctx context.Context, tx *store.Tx) error {
			return second(lua.New[string](`redis.call('SELECT', 1) return redis.call('SET', 'k', 1)`).Run(ctx, tx, nil))
		},
	} {
		require.ErrorIs(t, s.Update(t.Context(), fn), store.ErrRemote, i)
	}
}

func TestBusyExecIsRetried(t *testing.T) {
	t.Parallel()
	for nth := 1; nth <= 2; nth++ { // a new connection tests MULTI and EXEC before it commits
		fake := redistest.New(t, redistest.Options{})
		s := open(t, remote.Options{}, fake.Addr())
		fake.Fault(redistest.Fault{Command: "EXEC", Nth: nth, Error: "BUSY Redis is busy running a script."})
		err := s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error { return increment(ctx, tx, "n") })
		require.NoError(t, err, "EXEC %d", nth)
		require.Equal(t, 1, intAt(t, s, "n"))
	}
}
