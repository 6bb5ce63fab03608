package remote_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/redistest"
	"github.com/residedb/reside/store/remote"
	"github.com/residedb/reside/types"
	"github.com/residedb/reside/types/table"
)

// turnLease is the longest time for which a holder delays others.
const turnLease = time.Second

// A delayedConn adds a latency to each write, on the clock of a synctest bubble.
type delayedConn struct {
	net.Conn
	latency time.Duration
}

func (c delayedConn) Write(p []byte) (int, error) {
	time.Sleep(c.latency)
	return c.Conn.Write(p)
}

// A buyer stands for a process. It has a store of its own, and counts what happens to its calls.
type buyer struct {
	store           *store.Store
	stock           *table.Table[int, int]
	runs, successes atomic.Int64
}

// newBuyer returns a buyer whose round trips to server take the given time. Its table has the keys 0 and 1.
func newBuyer(t *testing.T, server *redistest.Server, latency time.Duration, o remote.Options) *buyer {
	o.Addresses = []string{"server:6379"}
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := server.Dial(ctx, network, address)
		return delayedConn{c, latency}, err
	}
	return buyerOn(t, remote.New(o))
}

func buyerOn(t *testing.T, s *store.Store) *buyer {
	t.Cleanup(func() { _ = s.Close() })
	b := &buyer{store: s, stock: must(table.Open[int, int](t.Context(), s, "stock"))}
	for key := range 2 {
		require.NoError(t, b.stock.Upsert(t.Context(), key, func(*int, bool) error { return nil }))
	}
	return b
}

func addOne(n *int) error {
	*n++
	return nil
}

// transact runs f in a transaction, and counts its runs.
func (b *buyer) transact(ctx context.Context, f store.TxFunc) error {
	return b.store.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
		b.runs.Add(1)
		return f(ctx, tx)
	})
}

// buy increments the record 0 in a transaction, which calls meanwhile after it has read the record.
func (b *buyer) buy(ctx context.Context, meanwhile func()) error {
	return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
		return b.stock.In(tx).Update(ctx, 0, func(n *int) error {
			meanwhile()
			return addOne(n)
		})
	})
}

func (b *buyer) buyAtOnce(ctx context.Context, _ int) error { return b.buy(ctx, func() {}) }

func (b *buyer) bought(ctx context.Context) int { return value(b.stock.Get(ctx, 0)) }

// A purchase is a call that increments something. The argument is the number of the calling goroutine.
type purchase func(b *buyer, ctx context.Context, caller int) error

// compete divides callers among buyers, and lets them make n purchases in all. It returns the runs per purchase.
func compete(t *testing.T, buyers []*buyer, callers int, n int64, call purchase) float64 {
	var started atomic.Int64
	var wg sync.WaitGroup
	for caller := range callers {
		b := buyers[caller%len(buyers)]
		wg.Go(func() {
			for started.Add(1) <= n && assert.NoError(t, call(b, t.Context(), caller)) {
				b.successes.Add(1)
			}
		})
	}
	wg.Wait()

	var runs int64
	for _, b := range buyers {
		runs += b.runs.Load()
	}
	return float64(runs) / float64(n)
}

// turnKeys returns the names of the keys that hold turns.
func turnKeys(t *testing.T, s *store.Store) []string { return must(s.Keys(t.Context(), "*turn*")) }

func TestConflictingCallsTakeTurns(t *testing.T) {
	for _, test := range []struct {
		name  string
		call  purchase
		total func(*buyer, context.Context) int
	}{
		{"record in a transaction", (*buyer).buyAtOnce, (*buyer).bought},
		{"Table.Update", func(b *buyer, ctx context.Context, _ int) error {
			return b.stock.Update(ctx, 0, func(n *int) error {
				b.runs.Add(1)
				return addOne(n)
			})
		}, (*buyer).bought},
		{"watched key", func(b *buyer, ctx context.Context, caller int) error {
			return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
				return errors.Join(increment(ctx, tx, "n"), increment(ctx, tx, "own:"+strconv.Itoa(caller)))
			})
		}, func(b *buyer, ctx context.Context) int { return value(types.NewString[int](b.store, "n").Get(ctx)) }},
		{"two records in either order", func(b *buyer, ctx context.Context, caller int) error {
			return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
				stock := b.stock.In(tx)
				return errors.Join(stock.Update(ctx, caller%2, addOne), stock.Update(ctx, 1-caller%2, addOne))
			})
		}, (*buyer).bought},
		{"range", func(b *buyer, ctx context.Context, _ int) error {
			return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
				n, err := b.stock.In(tx).Len(ctx)
				if err != nil {
					return err
				}
				return b.stock.In(tx).Set(ctx, int(n), 0)
			})
		}, func(b *buyer, ctx context.Context) int { return int(must(b.stock.Len(ctx))) - 2 }},
	} {
		t.Run(test.name, func(t *testing.T) {
			raceOnlyIn(t, "Table.Update", "two records in either order")
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const purchases = 480
				server := redistest.New(t, redistest.Options{})
				var buyers []*buyer
				for _, latency := range []time.Duration{100 * time.Microsecond, time.Millisecond, 2 * time.Millisecond} {
					buyers = append(buyers, newBuyer(t, server, latency, remote.Options{}))
				}

				runs := compete(t, buyers, 32, purchases, test.call)
				require.Less(t, runs, 2.0)
				for _, b := range buyers {
					require.Greater(t, int(b.successes.Load()), purchases/len(buyers)/2)
				}
				require.Equal(t, purchases, test.total(buyers[0], t.Context()))
				require.Empty(t, turnKeys(t, server.Store()))
			})
		})
	}
}

func TestTurnsOnRealServers(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) []string{
		"server":  func(t *testing.T) []string { return []string{oracle.StartRedis(t)} },
		"cluster": func(t *testing.T) []string { return oracle.StartCluster(t, "", 3, 0).Addrs },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const purchases = 300
			addrs := start(t)
			var buyers []*buyer
			for range 3 {
				buyers = append(buyers, buyerOn(t, open(t, remote.Options{}, addrs...)))
			}
			require.Less(t, compete(t, buyers, 32, purchases, (*buyer).buyAtOnce), 3.0)
			require.Equal(t, purchases, buyers[0].bought(t.Context()))
		})
	}
}

func TestUncontendedCallsTakeNoTurns(t *testing.T) {
	testenv.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		b := newBuyer(t, server, time.Millisecond, remote.Options{})
		require.NoError(t, b.buyAtOnce(t.Context(), 0)) // opens a connection and loads the scripts

		start := time.Now()
		const calls = 1000
		for range calls {
			require.NoError(t, b.buyAtOnce(t.Context(), 0))
		}
		require.Equal(t, calls*2*time.Millisecond, time.Since(start), "expected one round trip to read, and one to commit")
	})
}

func TestTurnsReachProcessThatAlwaysWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		near := newBuyer(t, server, 2*time.Millisecond, remote.Options{})
		far := newBuyer(t, server, 20*time.Millisecond, remote.Options{})
		var done atomic.Bool
		var wg sync.WaitGroup
		wg.Go(func() {
			for !done.Load() {
				assert.NoError(t, near.stock.Update(t.Context(), 0, addOne))
			}
		})
		defer wg.Wait()
		defer done.Store(true)

		require.NoError(t, far.buyAtOnce(t.Context(), 0))
		require.NoError(t, far.store.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			_, _, err := far.stock.In(tx).Get(ctx, 0)
			return err
		}))
	})
}

// holdTurn starts a purchase of b that has a conflict, and then blocks in its turn until the test ends.
func holdTurn(t *testing.T, server *redistest.Server, b *buyer) {
	holding := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		runs := 0
		_ = b.buy(t.Context(), func() {
			runs++
			if runs == 1 {
				interfere(t, server)
				return
			}
			close(holding)
			<-t.Context().Done()
		})
	})
	t.Cleanup(wg.Wait)
	<-holding
	require.Len(t, turnKeys(t, server.Store()), 1)
}

// interfere increments the record 0 without a turn.
func interfere(t *testing.T, server *redistest.Server) {
	stock := must(table.Open[int, int](t.Context(), server.Store(), "stock"))
	assert.NoError(t, stock.Update(t.Context(), 0, addOne))
}

// buyAfterConflict makes a purchase whose first runs have a conflict.
func (b *buyer) buyAfterConflict(ctx context.Context, t *testing.T, server *redistest.Server, conflicts int) error {
	return b.buy(ctx, func() {
		if conflicts > 0 {
			conflicts--
			interfere(t, server)
		}
	})
}

func TestHolderDelaysOthersForOneLease(t *testing.T) {
	for _, holder := range []string{"in this process", "in another process"} {
		t.Run(holder, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// The server's clock stands still, so no TTL can help.
				server := redistest.New(t, redistest.Options{Store: store.Options{Clock: redistest.NewClock(time.Now())}})
				b := newBuyer(t, server, 0, remote.Options{})
				other := b
				if holder != "in this process" {
					other = newBuyer(t, server, 0, remote.Options{})
				}
				holdTurn(t, server, other)

				start := time.Now()
				require.NoError(t, b.buyAfterConflict(t.Context(), t, server, 1))
				require.InDelta(t, turnLease.Seconds(), time.Since(start).Seconds(), 0.1)
			})
		})
	}
}

func TestDeadProcessesDelayOthersForOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		closed := newBuyer(t, server, 0, remote.Options{})
		holdTurn(t, server, closed)
		list := types.NewString[string](server.Store(), turnKeys(t, server.Store())[0])
		require.NoError(t, closed.store.Close())
		require.Empty(t, turnKeys(t, server.Store()), "expected Close to end the turn")

		require.NoError(t, list.Set(t.Context(), "three dead processes"))
		start := time.Now()
		require.NoError(t, newBuyer(t, server, 0, remote.Options{}).buyAfterConflict(t.Context(), t, server, 1))
		require.InDelta(t, turnLease.Seconds(), time.Since(start).Seconds(), 0.1)
	})
}

// In an overload, the call that has waited longest is about to time out.
func TestTurnGoesToCallWithTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 100 * time.Millisecond
		server := redistest.New(t, redistest.Options{})
		b := newBuyer(t, server, 0, remote.Options{})
		require.NoError(t, b.buyAfterConflict(t.Context(), t, server, 2)) // makes the record contended

		var wg sync.WaitGroup
		var order []int // each call appends in its turn
		for i, timeout := range []time.Duration{time.Hour, work + work/2, time.Hour} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			wg.Go(func() {
				_ = b.buy(ctx, func() {
					order = append(order, i)
					time.Sleep(work)
				})
			})
			synctest.Wait()
		}
		wg.Wait()
		require.Equal(t, []int{0, 2}, order)
	})
}

func TestWaitForTurnEnds(t *testing.T) {
	const soon = turnLease / 10
	for _, test := range []struct {
		name    string
		options remote.Options
		prepare func(*buyer, context.CancelFunc)
		want    error
	}{
		{"context", remote.Options{}, func(_ *buyer, cancel context.CancelFunc) { time.AfterFunc(soon, cancel) }, context.Canceled},
		{"Close", remote.Options{}, func(b *buyer, _ context.CancelFunc) {
			time.AfterFunc(soon, func() { _ = b.store.Close() })
		}, store.ErrClosed},
		{"RetryTimeout", remote.Options{RetryTimeout: soon}, func(*buyer, context.CancelFunc) {}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := redistest.New(t, redistest.Options{})
				b := newBuyer(t, server, 0, test.options)
				holdTurn(t, server, newBuyer(t, server, 0, remote.Options{}))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				test.prepare(b, cancel)

				start := time.Now()
				require.ErrorIs(t, b.buyAfterConflict(ctx, t, server, 1), test.want)
				require.InDelta(t, soon.Seconds(), time.Since(start).Seconds(), 0.01)
			})
		})
	}
}

func TestHolderOfTurnStillValidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		b := newBuyer(t, server, 0, remote.Options{})
		require.NoError(t, b.buyAfterConflict(t.Context(), t, server, 5))
		require.Equal(t, 6, b.bought(t.Context()))
		require.Empty(t, turnKeys(t, server.Store()))
	})
}

func TestPanicEndsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		b := newBuyer(t, server, 0, remote.Options{})
		runs := 0
		fail := func() {
			runs++
			if runs%2 == 0 {
				panic("in the turn")
			}
			interfere(t, server)
		}
		require.Panics(t, func() { _ = b.buy(t.Context(), fail) })
		require.Empty(t, turnKeys(t, server.Store()))
		require.Panics(t, func() {
			_ = b.stock.Update(t.Context(), 0, func(n *int) error {
				fail()
				return addOne(n)
			})
		})
		require.Empty(t, turnKeys(t, server.Store()))
	})
}

// A record that most calls leave unchanged, such as a price, must not make them run one at a time after a conflict.
func TestNoTurnsOnUnchangedRecord(t *testing.T) {
	const work = 10 * time.Millisecond
	keep := func(*int) error {
		time.Sleep(work)
		return nil
	}
	for name, call := range map[string]purchase{
		"read": func(b *buyer, ctx context.Context, caller int) error {
			return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error {
				_, _, err := b.stock.In(tx).Get(ctx, 0)
				time.Sleep(work)
				return errors.Join(err, increment(ctx, tx, strconv.Itoa(caller)))
			})
		},
		"same value": func(b *buyer, ctx context.Context, _ int) error { return b.stock.Update(ctx, 0, keep) },
		"same value in a transaction": func(b *buyer, ctx context.Context, _ int) error {
			return b.transact(ctx, func(ctx context.Context, tx *store.Tx) error { return b.stock.In(tx).Update(ctx, 0, keep) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			raceOnlyIn(t, "same value")
			synctest.Test(t, func(t *testing.T) {
				const callers, calls = 16, 800
				server := redistest.New(t, redistest.Options{})
				b := newBuyer(t, server, 100*time.Microsecond, remote.Options{})
				require.NoError(t, b.buyAfterConflict(t.Context(), t, server, 2))

				start := time.Now()
				compete(t, []*buyer{b}, callers, calls, call)
				require.Less(t, time.Since(start), 2*calls*work/callers)
			})
		})
	}
}

// A transaction that can never commit must not take turns until it is abandoned.
func TestHopelessTransactionStopsTakingTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redistest.New(t, redistest.Options{})
		b := newBuyer(t, server, 5*time.Millisecond, remote.Options{Logger: new(oracle.LogBuffer).Logger()})
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			err := b.buy(t.Context(), func() {
				time.Sleep(400 * time.Millisecond)
				interfere(t, server)
			})
			assert.ErrorIs(t, err, store.ErrChanged)
		})

		var delayed int
		for start := time.Now(); time.Since(start) < 10*time.Second; {
			began := time.Now()
			require.NoError(t, b.buyAtOnce(t.Context(), 0))
			if time.Since(began) > 200*time.Millisecond {
				delayed++
			}
		}
		require.Positive(t, delayed)
		require.Less(t, delayed, 5)
	})
}

func TestNoTurnsWithoutMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const purchases = 100
		server := redistest.New(t, redistest.Options{})
		refusals := server.Fault(redistest.Fault{Command: "EVALSHA", Key: "*:turn:*", Error: redistest.OutOfMemory})
		b := newBuyer(t, server, 100*time.Microsecond, remote.Options{})
		compete(t, []*buyer{b}, 8, purchases, (*buyer).buyAtOnce)
		require.Equal(t, purchases, b.bought(t.Context()))
		require.Equal(t, 1, refusals.Fired())
	})
}

func TestNoTurnsWithoutPermission(t *testing.T) {
	t.Parallel()
	admin := oracle.NodeAt(t, oracle.StartRedis(t))
	admin.Must("ACL SETUSER app on >password ~app:* +@all")
	var log oracle.LogBuffer
	s := open(t, remote.Options{Username: "app", Password: "password", Logger: log.Logger()}, admin.Addr)

	runs := 0
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		err := increment(ctx, tx, "app:n")
		runs++
		if runs <= 3 {
			admin.Must("INCR app:n")
		}
		return err
	}))
	require.Equal(t, 4, intAt(t, s, "app:n"))
	require.NoError(t, s.Close())
	require.Empty(t, must(admin.Do("ACL", "LOG")).Elems)
	require.Equal(t, 1, log.Count("cannot take turns"))
	require.Contains(t, log.String(), "reside:turn:*")
}
