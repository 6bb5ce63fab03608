package store_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/residedb/reside/internal/test/history"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// The calls of TestRandomTransactions in this file check the rules for time, waiting and memory.

// timeDB has keys and fields that expire, but are never evicted.
const timeDB = 4

// claim takes a key or a field for a few milliseconds, unless an earlier claim still lasts. It stores the bounds of the
// claim's expiration time, with which the next claim checks its own result.
func (w *worker) claim(ctx context.Context) error {
	n := w.rng.IntN(4)
	key := fmt.Sprint("claim", n)
	boundsKey := key + ":bounds"
	ttl := time.Duration(1+w.rng.IntN(20)) * time.Millisecond
	take := func(ctx context.Context, tx *store.Tx) (bool, error) {
		if n%2 == 0 {
			return types.NewString[string](tx, key).SetWith(ctx, "1", types.SetOptions{If: types.IfAbsent, Expiry: types.After(ttl)})
		}
		options := types.HSetOptions{If: types.IfAbsent, Expiry: types.After(ttl)}
		return types.NewHash[string, int](tx, key).SetWith(ctx, options, types.Pair[string, int]{})
	}

	return w.transact(ctx, w.s.Select(timeDB).Update, []string{boundsKey, key}, func(ctx context.Context, tx *store.Tx) error {
		bounds := types.NewString[[2]int64](tx, boundsKey)
		expiry, _, err := bounds.Get(ctx)
		if err != nil {
			return err
		}
		w.pause()
		before := time.Now()
		taken, err := take(ctx, tx)
		after := time.Now()
		switch {
		case err != nil:
			return err
		case taken && after.UnixMilli() < expiry[0]:
			return errors.New("a claim was taken before the previous one had expired")
		case !taken && before.UnixMilli() > expiry[1]:
			return errors.New("a claim has outlived its TTL")
		}

		w.pause()
		if again, err := take(ctx, tx); again || err != nil {
			return cmp.Or(err, errors.New("a claim has expired during the transaction"))
		}
		if !taken {
			return nil
		}
		return bounds.Set(ctx, [2]int64{before.Add(ttl).UnixMilli(), after.Add(ttl).UnixMilli()})
	})
}

// viewedHash is a large hash in timeDB with field TTLs. Only Views reserve it, apart from flushes.
const viewedHash = "viewed"

// readBesideViews holds viewedHash in a View, writes to it, or checks that reading it takes no virtual time.
func (w *worker) readBesideViews(ctx context.Context) error {
	s := w.s.Select(timeDB)
	h := types.NewHash[string, int](s, viewedHash)
	switch w.rng.IntN(4) {
	case 0:
		return w.transact(ctx, s.View, []string{viewedHash}, func(ctx context.Context, tx *store.Tx) error {
			before, err := h.In(tx).Len(ctx)
			w.pause()
			after, failed := h.In(tx).Len(ctx)
			if err = cmp.Or(err, failed); err == nil && before != after {
				return errors.New("a field has expired during a View")
			}
			return err
		})
	case 1:
		field := types.Pair[string, int]{Key: fmt.Sprint(largeLen + w.rng.IntN(8))}
		return errorOf(h.SetWith(ctx, types.HSetOptions{Expiry: types.After(2 * time.Millisecond)}, field))
	}

	flushed := w.flushed.Load()
	start := time.Now()
	_, _, err := h.Get(ctx, fmt.Sprint(largeLen))
	if w.rng.IntN(4) == 0 {
		_, err = h.Fields(ctx)
	}
	metFlush := w.flushes.Load() != flushed
	if took := time.Since(start); w.virtual && took > 0 && !metFlush {
		return fmt.Errorf("a read has waited %v for a View", took)
	}
	return err
}

// writeWithTimeout increments a counter unless it has to wait. A call that fails but has an effect breaks the history.
func (w *worker) writeWithTimeout(ctx context.Context) error {
	ctx, cancel := w.timeout(ctx)
	defer cancel()
	key := w.pick(counterKeys, 1)[0]
	err := w.record(func(h *history.Transaction) error {
		n, err := addTo(ctx, w.s, key, 1)
		h.Writes = []history.Version{{Key: key, N: n}}
		return ignoreLogTimeout(err)
	})
	if deadline, _ := ctx.Deadline(); w.virtual && time.Now().After(deadline) {
		return errors.New("a write has waited beyond its deadline")
	}
	return ignore(err, context.DeadlineExceeded)
}

// maxCachedValue is the size of the largest value in cacheDB.
const maxCachedValue = 3000

// grow writes or deletes many cached keys in a transaction, which may be rolled back.
func (w *worker) grow(ctx context.Context) error {
	keys := make([]string, 1+w.rng.IntN(40))
	for i := range keys {
		keys[i] = fmt.Sprint("c", w.rng.IntN(200))
	}
	deletes := w.rng.IntN(3) == 0
	return ignore(w.transact(ctx, w.s.Select(cacheDB).Update, keys, func(ctx context.Context, tx *store.Tx) error {
		for _, key := range keys {
			var err error
			if deletes {
				_, err = tx.Delete(ctx, key)
			} else {
				err = types.NewString[string](tx, key).SetFor(ctx, strings.Repeat("v", maxCachedValue), time.Hour)
			}
			if err != nil {
				return err
			}
		}
		w.pause()
		if w.rng.IntN(2) == 0 {
			return errNo
		}
		return nil
	}), errNo)
}

// checkMemory fails if the store exceeds its limit by more than the overdraft, the slack and one write of each worker.
func (w *worker) checkMemory() error {
	limit := w.maxMemory + w.maxMemory/16 + w.maxMemory/128 + numWorkers*(maxCachedValue+500)
	if used := w.s.Stats().Memory; used > limit {
		return fmt.Errorf("%d bytes are in use, want at most %d", used, limit)
	}
	return nil
}
