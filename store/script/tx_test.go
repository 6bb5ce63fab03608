package script_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/script"
	"github.com/residedb/reside/types"
)

var incr = script.New[int64]("return redis.call('INCRBY', KEYS[1], ARGV[1])")

// TestWithinUpdate checks that a script sees the transaction's writes and is rolled back with it.
func TestWithinUpdate(t *testing.T) {
	s := newStore(t, store.Options{})
	n := types.NewCounter(s, "n")
	undo := errors.New("undo")
	for _, end := range []error{nil, undo} {
		require.ErrorIs(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
			before, _, err := n.In(tx).Get(ctx)
			require.NoError(t, err)
			_, err = n.In(tx).Add(ctx, 5)
			require.NoError(t, err)
			got, err := incr.Run(ctx, tx, script.Keys(n), 10)
			require.NoError(t, err)
			require.Equal(t, before+15, got)
			after, _, err := n.In(tx).Get(ctx)
			require.NoError(t, err)
			require.Equal(t, got, after)
			return end
		}), end)
		got, _, err := n.Get(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 15, got)
	}
}

// TestRunRejectsTransactionMisuse checks that Run returns the same errors as a handle for a read-only, bypassed or
// finished transaction.
func TestRunRejectsTransactionMisuse(t *testing.T) {
	s := newStore(t, store.Options{})
	var kept *store.Tx
	require.NoError(t, s.View(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		kept = tx
		_, err := incr.Run(ctx, tx, []string{"n"}, 1)
		require.ErrorIs(t, err, store.ErrReadOnly)
		_, err = incr.Run(ctx, s, []string{"n"}, 1)
		require.ErrorIs(t, err, store.ErrInTx)
		got, err := script.New[int]("return redis.call('EXISTS', KEYS[1])").Run(ctx, tx, []string{"n"})
		require.Zero(t, got)
		return err
	}))
	_, err := incr.Run(t.Context(), kept, []string{"n"}, 1)
	require.ErrorIs(t, err, store.ErrTxDone)
}

// TestConcurrentRuns checks scripts that run concurrently on private and shared keys, both declared and undeclared.
func TestConcurrentRuns(t *testing.T) {
	s := newStore(t, store.Options{})
	move := script.New[int64]("redis.call('INCR', ARGV[1]) redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[2])")
	const workers, times = 8, 300
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			own := string(rune('a' + w))
			for i := range times {
				if n, err := incr.Run(t.Context(), s, []string{own}, 1); err != nil || n != int64(i+1) {
					t.Error(own, n, err)
				}
				_, err := move.Run(t.Context(), s, []string{"common"}, "x"+own, "also")
				if err == nil {
					err = s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
						_, err := move.Run(ctx, tx, []string{"also"}, "common", "y"+own)
						return err
					})
				}
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	for _, key := range []string{"common", "also"} {
		n, _, err := types.NewCounter(s, key).Get(t.Context())
		require.NoError(t, err)
		require.EqualValues(t, 2*workers*times, n)
	}
}

// syncedLog records the last appended and the last synced position.
type syncedLog struct {
	persist.MemoryLog
	appended, synced int64
}

func (l *syncedLog) Append(all []persist.Record) error {
	l.appended = all[len(all)-1].Position
	return l.MemoryLog.Append(all)
}

func (l *syncedLog) Sync() error {
	err := l.MemoryLog.Sync()
	l.synced = l.appended
	return err
}

// TestDurableWhenRunReturns checks that, with SyncAlways, a script's writes are synced before Run returns.
func TestDurableWhenRunReturns(t *testing.T) {
	log := new(syncedLog)
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Log: log, Sync: store.SyncAlways}})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	for i := range 20 {
		n, err := incr.Run(t.Context(), s, []string{"n"}, 1)
		require.NoError(t, err)
		require.EqualValues(t, i+1, n)
		require.Equal(t, s.Position(), log.synced)
	}
	require.EqualValues(t, 20, log.synced)
}

// TestMessagesOfScripts checks that subscribers receive a script's messages only if the script succeeds.
func TestMessagesOfScripts(t *testing.T) {
	s := newStore(t, store.Options{})
	news := types.NewTopic[string](s, "news")
	messages := news.Subscribe(t.Context())
	send := script.New[int]("redis.call('PUBLISH', 'news', ARGV[1]) if ARGV[1] == 'bad' then error('bad') end return 1")
	for _, message := range []string{"good", "bad", "better"} {
		_, err := send.Run(t.Context(), s, nil, message)
		require.Equal(t, message == "bad", err != nil)
	}
	_, err := news.Publish(t.Context(), "end")
	require.NoError(t, err)
	var got []string
	for message, err := range messages {
		require.NoError(t, err)
		if message == "end" {
			break
		}
		got = append(got, message)
	}
	require.Equal(t, []string{"good", "better"}, got)
}
