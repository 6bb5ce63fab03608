package engine

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/test/testenv"
)

// move transfers 1 between two keys under l. It discovers the keys one at a time, yields between the steps, and
// restarts when necessary.
func move(l *Lease, from, to Key) error {
	for {
		err := step(l, from, -1)
		if err == nil {
			runtime.Gosched()
			err = step(l, to, 1)
		}
		if err != ErrRestart {
			return err
		}
		if err := l.Restart(); err != nil {
			return err
		}
	}
}

// step adds n to the integer at k under l.
func step(l *Lease, k Key, n int) error {
	tx, err := l.EnterKey(context.Background(), &k)
	if err != nil {
		return err
	}
	defer l.Leave()
	return plus(tx, k, n)
}

func plus(tx *Tx, k Key, n int) error {
	e, err := tx.LookupAs(k, String)
	if err != nil {
		return err
	}
	was := 0
	if e != nil {
		was, _ = strconv.Atoi(string(e.Bytes()))
	}
	return tx.PutString(k, []byte(strconv.Itoa(was+n)), 0)
}

// TestLeaseStress transfers amounts under leases that commit, roll back, time out or end with Close. Meanwhile
// other goroutines lock keys, read counters and take snapshots. The sum must always be 0.
func TestLeaseStress(t *testing.T) {
	e := newEngine(t, Options{Stripes: 8})
	const keys = 12
	k := func(i int) Key { return key("n%d", i) }
	ctx := context.Background()
	var all sync.WaitGroup
	for i := range 4 {
		r := testenv.Rand(t, i)
		all.Go(func() {
			for {
				within, cancel := context.WithTimeout(ctx, time.Duration(r.IntN(2000))*time.Microsecond)
				l, _ := e.Lease(within)
				err := l.Begin([]Key{k(r.IntN(keys))}, false)
				if err == nil {
					err = move(l, k(r.IntN(keys)), k(r.IntN(keys)))
					end := l.Commit
					if err != nil || r.IntN(4) == 0 {
						end = l.Rollback
					}
					if _, closed := end(); closed != nil {
						err = closed
					}
				}
				l.End()
				cancel()
				if errors.Is(err, ErrClosed) {
					return
				}
			}
		})
	}
	all.Go(func() {
		r := testenv.Rand(t, 4)
		for {
			tx, err := e.BeginCtx(ctx, Plan{Keys: []Key{k(r.IntN(keys)), k(r.IntN(keys))}})
			if err != nil {
				return
			}
			tx.Commit()
			if tx, err = e.BeginKeyCtx(ctx, key("other")); err != nil {
				return
			}
			tx.Commit()
		}
	})
	for end := time.Now().Add(500 * time.Millisecond); time.Now().Before(end); {
		requireSum(t, e, keys)
		e.Stats()
		e.Position()
		c, err := e.Snapshot(ctx, nil)
		require.NoError(t, err)
		_, err = c.Digest(ctx)
		require.NoError(t, err)
		c.Close()
	}
	e.Close()
	all.Wait()
	requireSum(t, e, keys)
	require.EqualValues(t, 1, e.slowPath.Load(), "slowPath must count only the Close once all leases have ended")
	for _, s := range e.all {
		require.Nil(t, s.reserved)
	}
}

func requireSum(t *testing.T, e *Engine, keys int) {
	tx := e.Begin(Plan{AllKeys: true})
	defer tx.Commit()
	sum := 0
	for i := range keys {
		if ent, err := tx.LookupNoEffects(key("n%d", i)); err == nil && ent != nil {
			n, _ := strconv.Atoi(string(ent.Bytes()))
			sum += n
		}
	}
	require.Zero(t, sum)
}

// TestLeaseWaitCanceled checks that waiting for a leased stripe ends with the context, for every way to begin or
// extend a transaction, and that the caller then holds no locks.
func TestLeaseWaitCanceled(t *testing.T) {
	e := newEngine(t, Options{Stripes: 8})
	l, _ := e.Lease(t.Context())
	defer l.End()
	mine := keyIn(e, 5)
	require.NoError(t, l.Begin([]Key{mine}, false))
	for name, begin := range map[string]func(ctx context.Context) (*Tx, error){
		"a key":    func(ctx context.Context) (*Tx, error) { return e.BeginKeyCtx(ctx, mine) },
		"a reader": func(ctx context.Context) (*Tx, error) { return e.ReadKeyCtx(ctx, mine) },
		"a set": func(ctx context.Context) (*Tx, error) {
			return e.BeginCtx(ctx, Plan{Keys: []Key{keyIn(e, 2), mine, keyIn(e, 7)}})
		},
		"all": func(ctx context.Context) (*Tx, error) { return e.BeginCtx(ctx, Plan{AllKeys: true}) },
		"growth": func(ctx context.Context) (*Tx, error) {
			tx, err := e.BeginKeyCtx(ctx, keyIn(e, 2))
			require.NoError(t, err)
			_, err = tx.LookupNoEffects(mine)
			require.ErrorIs(t, err, ErrRestart)
			return tx.RestartCtx(ctx)
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
		_, err := begin(ctx)
		require.ErrorIs(t, err, context.DeadlineExceeded, name)
		cancel()
		for i := range 8 {
			if i != 5 {
				e.BeginKey(keyIn(e, i)).Commit()
			}
		}
	}
	require.NoError(t, errOf(l.Rollback()))
	e.BeginKey(mine).Commit()
}

// TestBeginFailsAfterClose checks that a transaction that was already waiting for its key when the engine closed
// gets ErrClosed. A reader may still proceed, which loses no data.
func TestBeginFailsAfterClose(t *testing.T) {
	for name, begin := range map[string]func(e *Engine, k Key) (*Tx, error){
		"a key": func(e *Engine, k Key) (*Tx, error) { return e.BeginKeyCtx(t.Context(), k) },
		"keys":  func(e *Engine, k Key) (*Tx, error) { return e.BeginCtx(t.Context(), Plan{Keys: []Key{k}}) },
	} {
		t.Run(name, func(t *testing.T) {
			e := New(Options{Stripes: 4})
			l, _ := e.Lease(t.Context()) // forces the slow path, which checks again after locking
			defer l.End()
			k := keyIn(e, 2)
			held, closed, came := e.BeginKey(k), make(chan struct{}), make(chan error, 1)
			go func() {
				tx, err := begin(e, k)
				if err == nil {
					tx.Commit()
				}
				came <- err
			}()
			<-time.After(20 * time.Millisecond) // let it start waiting; it fails either way
			go func() {
				defer close(closed)
				e.Close()
			}()
			<-e.Done()
			held.Commit()
			require.ErrorIs(t, <-came, ErrClosed)
			<-closed
		})
	}
}

func TestBlockedReadIsServedDuringView(t *testing.T) {
	e := newEngine(t, Options{})
	held := key("held")
	written := key("written")
	w := &Waiter{Keys: []Key{held, written}, Kind: String, ReadOnly: true}
	w.Try = func(tx *Tx) error { return errOf(tx.Lookup(held)) }
	e.Begin(Plan{Keys: w.Keys}).Park(w)

	view, _ := e.Lease(t.Context())
	defer view.End()
	require.NoError(t, view.Begin([]Key{held}, true))
	tx := e.BeginKey(written)
	for tx.PutString(written, nil, 0) == ErrRestart {
		tx = tx.Restart(written)
	}
	tx.Commit()

	served := !e.Cancel(w)
	require.NoError(t, errOf(view.Rollback()))
	require.True(t, served)
}

// holdKeys reserves keys for d, as an Update that takes that long does.
func holdKeys(t *testing.T, e *Engine, d time.Duration, keys ...Key) {
	l, _ := e.Lease(t.Context())
	defer l.End()
	require.NoError(t, l.Begin(keys, false))
	time.Sleep(d)
	_, err := l.Commit()
	require.NoError(t, err)
}

func TestCommandWaitsOnlyForHolder(t *testing.T) {
	const hold = 4 * time.Millisecond
	keys := []Key{key("a"), key("b")}
	for _, c := range []struct{ held, needed []Key }{{keys[:1], keys[:1]}, {keys, keys}, {keys, keys[:1]}, {keys, keys[1:]}} {
		synctest.Test(t, func(t *testing.T) {
			e := newEngine(t, Options{})
			var wg sync.WaitGroup
			for range 20 {
				wg.Go(func() { holdKeys(t, e, hold, c.held...) })
				synctest.Wait()
			}
			for range 10 {
				time.Sleep(time.Millisecond)
				start := time.Now()
				var commands sync.WaitGroup
				for range 3 {
					commands.Go(func() { e.Begin(Plan{Keys: c.needed}).Commit() })
				}
				commands.Wait()
				require.LessOrEqual(t, time.Since(start), hold)
			}
			wg.Wait()
		})
	}
}

func TestCommandsAndShortLeasesTakeTurns(t *testing.T) {
	const hold = minFavor / 4
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Options{})
		var wg sync.WaitGroup
		for range 40 {
			wg.Go(func() { holdKeys(t, e, hold, key("a")) })
			synctest.Wait()
		}
		for _, want := range []time.Duration{hold, minFavor, minFavor} {
			start := time.Now()
			e.BeginKey(key("a")).Commit()
			require.Equal(t, want, time.Since(start))
			synctest.Wait()
		}
		wg.Wait()
	})
}

// A command also waits in the queue of a key that is free, if it needs another one that is not.
func TestBlockedCommandDoesNotDelayOlderLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Options{})
		var wg sync.WaitGroup
		wg.Go(func() { holdKeys(t, e, time.Hour, key("slow")) })
		wg.Go(func() { holdKeys(t, e, time.Millisecond, key("a")) })
		synctest.Wait()
		wg.Go(func() {
			start := time.Now()
			holdKeys(t, e, 0, key("a"))
			require.Equal(t, time.Millisecond, time.Since(start))
		})
		synctest.Wait()
		wg.Go(func() { e.Begin(Plan{Keys: []Key{key("a"), key("slow")}}).Commit() })
		wg.Wait()
	})
}

func TestLargeRollbackUnlocksStripes(t *testing.T) {
	// fill logs many undo records. Their rollback starts a command on another key of the stripe, and yields to it.
	fill := func(tx *Tx, overlapped *bool) {
		done := make(chan struct{})
		require.NoError(t, tx.PutString(key("k"), nil, 0))
		for i := range 1000 * undoBatch {
			tx.onUndo(func() {
				if i%(undoBatch/2) == 0 && !*overlapped {
					select {
					case <-done:
						*overlapped = true
					case <-time.After(2 * time.Millisecond): // a mutex is handed to a waiter after a millisecond
					}
				}
			})
		}
		e := tx.eng
		tx.onUndo(func() {
			go func() {
				e.BeginKey(key("other")).Commit()
				close(done)
			}()
		})
	}

	t.Run("Update", func(t *testing.T) {
		e := newEngine(t, Options{Stripes: 1})
		l, _ := e.Lease(t.Context())
		defer l.End()
		require.NoError(t, l.Begin(nil, false))
		tx, err := l.Enter(t.Context(), []Key{key("k")}, false)
		require.NoError(t, err)
		var overlapped bool
		fill(tx, &overlapped)
		l.Leave()
		_, err = l.Rollback()
		require.NoError(t, err)
		require.True(t, overlapped)
		require.False(t, exists(t, e, key("k")))
		checkAccounts(t, e)
	})

	t.Run("slow script", func(t *testing.T) {
		e := newEngine(t, Options{Stripes: 1})
		tx := e.Begin(Plan{Keys: []Key{key("k")}, Undo: true})
		long, err := tx.BeginLong()
		require.NoError(t, err)
		long.Enter(nil)
		var overlapped bool
		fill(tx, &overlapped)
		long.Leave()
		long.End()
		tx.Rollback()
		require.True(t, overlapped)
		require.False(t, exists(t, e, key("k")))
		checkAccounts(t, e)
	})
}
