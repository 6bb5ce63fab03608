package store_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

// A worker makes the calls of TestRandomTransactions. Each call returns an error if it sees a broken invariant.
type worker struct {
	*randomRun
	rng       *rand.Rand
	committed []history.Transaction
}

var randomCalls = []struct {
	name string
	run  func(*worker, context.Context) error
}{
	{"update", (*worker).update}, {"update", (*worker).update}, {"view", (*worker).view},
	{"rollback", (*worker).rollBack}, {"command", (*worker).command}, {"command", (*worker).command},
	{"script", (*worker).script}, {"move token", (*worker).moveToken}, {"wait for token", (*worker).waitForToken},
	{"rename", (*worker).rename}, {"count names", (*worker).countNames},
	{"fill cache", (*worker).fillCache}, {"read cache", (*worker).readCache}, {"whole store", (*worker).wholeStore},
	{"large collection", (*worker).largeCollection},
	{"claim", (*worker).claim}, {"read beside views", (*worker).readBesideViews},
	{"write with a timeout", (*worker).writeWithTimeout}, {"grow", (*worker).grow},
}

// record runs f, and adds the transaction that f describes to the history unless f fails.
func (w *worker) record(f func(*history.Transaction) error) error {
	tx := history.Transaction{Start: w.clock.Add(1)}
	err := f(&tx)
	if tx.End = w.clock.Add(1); err == nil {
		w.committed = append(w.committed, tx)
	}
	return err
}

// pick returns between 1 and n distinct keys.
func (w *worker) pick(keys []string, n int) (picked []string) {
	for _, i := range w.rng.Perm(len(keys))[:1+w.rng.IntN(n)] {
		picked = append(picked, keys[i])
	}
	return picked
}

// pause lets other goroutines run, rarely for long enough that waiters count as starving.
// Virtual time costs nothing, so it passes more often, and sometimes for seconds.
func (w *worker) pause() {
	switch n := w.rng.IntN(200); {
	case w.virtual && n == 0:
		time.Sleep(3 * time.Second)
	case w.virtual && n < 50:
		time.Sleep(time.Duration(n) * 100 * time.Microsecond)
	case n == 0:
		time.Sleep(2 * time.Millisecond)
	case n < 100:
		runtime.Gosched()
	}
}

// timeout returns a context that is likely to end while a call waits.
func (w *worker) timeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(w.rng.IntN(500))*time.Microsecond)
}

type transactor func(context.Context, store.TxFunc, ...string) error

// transact runs fn, which uses keys, and lists all, some or none of them. With all keys, fn must run only once.
func (w *worker) transact(ctx context.Context, run transactor, keys []string, fn store.TxFunc) error {
	listed, runs := keys[:min(w.rng.IntN(2*len(keys)+1), len(keys))], 0
	err := run(ctx, func(ctx context.Context, tx *store.Tx) error {
		runs++
		return fn(ctx, tx)
	}, listed...)
	if runs > 1 && len(listed) == len(keys) {
		return fmt.Errorf("%d runs with all keys listed", runs)
	}
	return err
}

// addTo adds n to a counter, which is a string, a hash field or a score, and returns the sum.
func addTo(ctx context.Context, db store.DB, key string, n int64) (int64, error) {
	switch key[0] {
	case 's':
		return types.NewCounter(db, key).Add(ctx, n)
	case 'h':
		return types.NewHash[string, int](db, key).Add(ctx, "n", n)
	}
	sum, err := types.NewZSet[string](db, key).Incr(ctx, "n", float64(n))
	return int64(sum), err
}

func readCounters(ctx context.Context, db store.DB, h *history.Transaction, keys ...string) (err error) {
	for _, key := range keys {
		v := history.Version{Key: key}
		switch key[0] {
		case 's':
			v.N, _, err = types.NewCounter(db, key).Get(ctx)
		case 'h':
			var n int
			n, _, err = types.NewHash[string, int](db, key).Get(ctx, "n")
			v.N = int64(n)
		default:
			var score float64
			score, _, err = types.NewZSet[string](db, key).Score(ctx, "n")
			v.N = int64(score)
		}
		if err != nil {
			return err
		}
		h.Reads = append(h.Reads, v)
	}
	return nil
}

func (w *worker) update(ctx context.Context) error {
	keys := w.pick(counterKeys, 4)
	written := keys[w.rng.IntN(len(keys)):]
	return w.record(func(h *history.Transaction) error {
		return w.transact(ctx, w.s.Update, keys, func(ctx context.Context, tx *store.Tx) error {
			h.Reads, h.Writes = nil, nil
			err := readCounters(ctx, tx, h, keys[:len(keys)-len(written)]...)
			for _, key := range written {
				_, first := addTo(ctx, tx, key, uncommitted)
				w.pause()
				n, second := addTo(ctx, tx, key, 1-uncommitted)
				h.Writes, err = append(h.Writes, history.Version{Key: key, N: n}), cmp.Or(err, first, second)
			}
			_, failed := types.NewTopic[string](tx, "updates").Publish(ctx, "0")
			return cmp.Or(err, failed)
		})
	})
}

func (w *worker) view(ctx context.Context) error {
	keys := w.pick(counterKeys, 5)
	return w.record(func(h *history.Transaction) error {
		return w.transact(ctx, w.s.View, keys, func(ctx context.Context, tx *store.Tx) error {
			h.Reads = nil
			err := readCounters(ctx, tx, h, keys...)
			w.pause()
			return cmp.Or(err, readCounters(ctx, tx, h, keys...))
		})
	})
}

// rollBack damages counters in a transaction that fails, panics or is canceled.
func (w *worker) rollBack(ctx context.Context) (err error) {
	ctx, cancel := w.timeout(ctx)
	defer cancel()
	defer func() {
		if v := recover(); v != nil && v != errNo {
			panic(v)
		}
	}()
	keys := w.pick(counterKeys, 3)
	err = w.transact(ctx, w.s.Update, keys, func(ctx context.Context, tx *store.Tx) error {
		_, err := addTo(ctx, tx, keys[0], uncommitted)
		if err == nil && len(keys) == 2 {
			err = tx.Rename(ctx, keys[0], keys[1])
		} else if err == nil && len(keys) == 3 {
			_, err = tx.Delete(ctx, keys[1:]...)
		}
		if w.pause(); err == nil && w.rng.IntN(4) == 0 {
			panic(errNo)
		}
		return cmp.Or(err, errNo)
	})
	return ignore(err, errNo, context.DeadlineExceeded)
}

// ignore returns err unless it matches one of the expected errors.
func ignore(err error, expected ...error) error {
	if slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}

// ignoreLogTimeout returns err unless it reports that a write was applied, and then timed out waiting for the log.
func ignoreLogTimeout(err error) error {
	if errors.Is(err, store.ErrNotDurable) {
		return ignore(err, context.DeadlineExceeded)
	}
	return err
}

// command runs one command on counters, outside a transaction.
func (w *worker) command(ctx context.Context) error {
	return w.record(func(h *history.Transaction) error {
		switch key := w.pick(counterKeys, 1)[0]; w.rng.IntN(3) {
		case 0:
			n, err := addTo(ctx, w.s, key, 1)
			h.Writes = []history.Version{{Key: key, N: n}}
			return err
		case 1:
			return readCounters(ctx, w.s, h, key)
		}
		keys := w.pick(counterKeys[:6], 4)
		values, err := types.GetMany[int64](ctx, w.s, keys...)
		for i, v := range values {
			h.Reads = append(h.Reads, history.Version{Key: keys[i], N: v.V})
		}
		return err
	})
}

// incrScript increments the counters in ARGV[2:], whether or not they are in KEYS. It counts to ARGV[1] in the middle
// of each increment.
var incrScript = script.New[[]int64](fmt.Sprintf(`
	local sums = {}
	for i = 2, #ARGV do
		redis.call('incrby', ARGV[i], %d)
		for _ = 1, tonumber(ARGV[1]) do end
		sums[i-1] = redis.call('incrby', ARGV[i], %d)
	end
	return sums`, uncommitted, 1-uncommitted))

// script runs a short or a slow script, alone or in a transaction.
func (w *worker) script(ctx context.Context) error {
	keys, args := w.pick(counterKeys[:6], 3), []any{0}
	if w.rng.IntN(10) == 0 {
		args[0] = 200_000
	}
	for _, key := range keys {
		args = append(args, key)
	}
	return w.record(func(h *history.Transaction) error {
		run := func(ctx context.Context, db store.DB) error {
			sums, err := incrScript.Run(ctx, db, keys[:w.rng.IntN(len(keys)+1)], args...)
			h.Writes = nil
			for i, n := range sums {
				h.Writes = append(h.Writes, history.Version{Key: keys[i], N: n})
			}
			return err
		}
		if w.rng.IntN(2) == 0 {
			return run(ctx, w.s)
		}
		return w.transact(ctx, w.s.Update, keys, func(ctx context.Context, tx *store.Tx) error { return run(ctx, tx) })
	})
}

// moveToken moves a token between lists in a transaction, which may be rolled back.
func (w *worker) moveToken(ctx context.Context) error {
	keys := w.pick(tokenKeys, 2)
	return ignore(w.transact(ctx, w.s.Update, keys, func(ctx context.Context, tx *store.Tx) error {
		token, ok, err := types.NewList[int](tx, keys[0]).PopFront(ctx)
		if w.pause(); ok {
			_, err = types.NewList[int](tx, keys[len(keys)-1]).PushBack(ctx, token)
		}
		if w.pause(); err == nil && w.rng.IntN(4) == 0 {
			return errNo
		}
		return err
	}), errNo)
}

// waitForToken moves a token with a blocking call.
func (w *worker) waitForToken(ctx context.Context) error {
	var lists []types.List[int]
	for _, i := range w.rng.Perm(len(tokenKeys)) {
		lists = append(lists, types.NewList[int](w.s, tokenKeys[i]))
	}
	short, cancel := w.timeout(ctx)
	defer cancel()
	var err error
	switch w.rng.IntN(3) {
	case 0:
		_, err = lists[0].WaitMove(short, lists[1], types.Front, types.Back)
		return ignore(err, context.DeadlineExceeded)
	case 1:
		_, _, err = types.WaitPopFirst(short, types.Front, 1, lists[:2]...)
		if ignoreLogTimeout(err) != nil {
			return ignore(err, context.DeadlineExceeded)
		}
	default: // must not miss a wakeup
		if _, _, err = types.WaitPopFirst(ctx, types.Front, 1, lists...); err != nil {
			return err
		}
	}
	w.pause()
	_, err = lists[3].PushBack(ctx, 0)
	return err
}

// rename replaces a key of namesDB with another, with one command or in a transaction.
func (w *worker) rename(ctx context.Context) error {
	from, to := fmt.Sprint(w.rng.IntN(2*numNames)), fmt.Sprint(w.rng.IntN(2*numNames))
	s := w.s.Select(namesDB)
	if w.rng.IntN(3) == 0 {
		_, err := s.RenameIfAbsent(ctx, from, to)
		return ignore(err, store.ErrNoSuchKey)
	}
	return ignore(w.transact(ctx, s.Update, []string{from, to}, func(ctx context.Context, tx *store.Tx) error {
		deleted, err := tx.Delete(ctx, from)
		if w.pause(); err != nil || deleted == 0 {
			return err
		}
		created, err := types.NewString[string](tx, to).SetWith(ctx, to, types.SetOptions{If: types.IfAbsent})
		if err == nil && !created {
			return errNo
		}
		return err
	}), errNo)
}

// countNames counts the keys of namesDB, inside or outside a transaction.
func (w *worker) countNames(ctx context.Context) error {
	s := w.s.Select(namesDB)
	n, err := s.Len(ctx)
	switch w.rng.IntN(10) {
	case 0:
		var keys []string
		keys, err = s.Keys(ctx, "*")
		n = int64(len(keys))
	case 1:
		err = s.View(ctx, func(ctx context.Context, tx *store.Tx) error {
			keys, err := scanAll(ctx, tx)
			slices.Sort(keys)
			n = int64(len(slices.Compact(keys)))
			return err
		})
	}
	if err == nil && n != numNames {
		return fmt.Errorf("%d keys, want %d", n, numNames)
	}
	return err
}

const cachedHash = "fields"

func (w *worker) cacheKey() string { return fmt.Sprint("c", w.rng.IntN(1+w.rng.IntN(200))) }

// fillCache writes a key or a field that will soon expire or be evicted.
func (w *worker) fillCache(ctx context.Context) error {
	s, ttl := w.s.Select(cacheDB), time.Duration(1+w.rng.IntN(4))*time.Millisecond
	switch w.rng.IntN(4) {
	case 0:
		field := types.Pair[string, int]{Key: w.cacheKey(), Value: w.rng.Int()}
		_, err := types.NewHash[string, int](s, cachedHash).SetWith(ctx, types.HSetOptions{Expiry: types.After(ttl)}, field)
		return err
	case 1, 2:
		ttl = time.Hour
	}
	return types.NewString[string](s, w.cacheKey()).SetFor(ctx, strings.Repeat("v", w.rng.IntN(maxCachedValue)), ttl)
}

// readCache checks that keys and fields neither expire nor are evicted during a transaction.
func (w *worker) readCache(ctx context.Context) error {
	s, keys := w.s.Select(cacheDB), []string{w.cacheKey(), w.cacheKey(), w.cacheKey(), cachedHash}
	read := func(ctx context.Context, db store.DB) (string, error) {
		values, err := types.GetMany[string](ctx, db, keys[:3]...)
		fields, failed := types.NewHash[string, int](db, cachedHash).Fields(ctx)
		return fmt.Sprint(values, slices.Sorted(slices.Values(fields))), cmp.Or(err, failed)
	}
	run := []transactor{s.View, s.Update, nil}[w.rng.IntN(3)]
	if run == nil {
		_, err := read(ctx, s)
		return err
	}
	return w.transact(ctx, run, keys, func(ctx context.Context, tx *store.Tx) error {
		before, err := read(ctx, tx)
		for range 5 {
			w.pause()
		}
		after, failed := read(ctx, tx)
		if err = cmp.Or(err, failed); err == nil && before != after {
			return errors.New("the keys changed during the transaction")
		}
		return err
	})
}

// wholeStore occasionally makes a call that needs all keys.
func (w *worker) wholeStore(ctx context.Context) error {
	switch w.rng.IntN(40) {
	case 0:
		return ignore(w.s.Save(ctx), store.ErrSaving)
	case 1:
		return w.record(func(h *history.Transaction) error { return w.readBackup(ctx, h) })
	case 2:
		w.flushes.Add(1)
		defer w.flushed.Add(1)
		return ignore(w.s.Update(ctx, func(ctx context.Context, tx *store.Tx) error {
			err := tx.FlushAll(ctx)
			w.pause()
			return cmp.Or(err, errNo)
		}), errNo)
	}
	return nil
}

// readBackup reads all counters from a backup, which must hold the state at one instant.
func (w *worker) readBackup(ctx context.Context, h *history.Transaction) error {
	var b bytes.Buffer
	if _, err := w.s.Backup(ctx, &b); err != nil {
		return err
	}
	restored := store.New(store.Options{})
	defer func() { _ = restored.Close() }()
	return cmp.Or(restored.Restore(ctx, &b), readCounters(ctx, restored, h, counterKeys...))
}
