package storage

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/command"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

func newStore(t *testing.T) *store.Store {
	s := store.New(store.Options{})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func do(ctx context.Context, target *command.Target, table *Table, step func(*Tx) error) error {
	tx := NewTx(target, table)
	defer tx.Release()
	return tx.Do(ctx, Writes|Grows, step)
}

// create is a step that creates a table.
func create(tx *Tx) error {
	tx.Header()
	tx.Mark()
	tx.SetSchema([]byte("{}"))
	return nil
}

func requireState(t *testing.T, target *command.Target, table *Table, want State) {
	t.Helper()
	var got State
	require.NoError(t, do(t.Context(), target, table, func(tx *Tx) error {
		_, got = tx.State()
		return nil
	}))
	require.Equal(t, want, got)
}

func TestPanicInStepUnlocksKeysAndDiscardsWrites(t *testing.T) {
	s := newStore(t)
	table := NewTable("", "users")
	panicIn := func(target *command.Target) {
		require.PanicsWithValue(t, "step", func() {
			_ = do(t.Context(), target, table, func(tx *Tx) error {
				_ = create(tx)
				panic("step")
			})
		})
		requireState(t, target, table, Absent)
	}

	panicIn(bridge.Target(s))
	require.NoError(t, s.Update(t.Context(), func(ctx context.Context, tx *store.Tx) error {
		panicIn(bridge.Target(tx))
		return do(ctx, bridge.Target(tx), table, create)
	}, table.Keys()...))
	requireState(t, bridge.Target(s), table, Intact)
}

// keyAndLaterTable returns a key, and a table whose keys follow it in the lock order.
func keyAndLaterTable() (engine.Key, *Table) {
	const middle = 1 << 63 // the high bits of a hash select the stripe
	for i := 0; ; i++ {
		key := engine.StringKey(strconv.Itoa(i))
		table := NewTable("", strconv.Itoa(i))
		if key.Hash < middle && min(table.records.Hash, table.order.Hash) >= middle {
			return key, table
		}
	}
}

func TestStepRunsAgainIfItsWriteNeedsAnotherLock(t *testing.T) {
	s := newStore(t)
	target := bridge.Target(s)
	e := target.Engine
	other, table := keyAndLaterTable()

	// A write of the sorted set must also lock the other keys of a client that is blocked on it.
	waitCtx, cancel := context.WithCancel(t.Context())
	waited := make(chan error)
	go func() {
		lists := []types.List[string]{types.NewList[string](s, table.Keys()[1]), types.NewList[string](s, string(other.B))}
		_, _, err := types.WaitPopFirst(waitCtx, types.Front, 1, lists...)
		waited <- err
	}()
	require.Eventually(t, func() bool {
		n, _ := e.BlockingKeys()
		return n == 2
	}, time.Minute, time.Millisecond)

	// The other key stays locked until the step has given up its own locks.
	holder := e.Begin(engine.Plan{Keys: []engine.Key{other}})
	runs := 0
	require.NoError(t, do(t.Context(), target, table, func(tx *Tx) error {
		runs++
		if runs == 1 {
			go func() {
				e.Begin(engine.Plan{Keys: []engine.Key{table.order}}).Commit()
				holder.Commit()
			}()
		}
		tx.SetField([]byte("run"+strconv.Itoa(runs)), []byte("done"))
		return create(tx)
	}))
	require.Equal(t, 2, runs)
	requireState(t, target, table, Intact)
	_, found, err := types.NewHash[string, string](s, table.Name()).Get(t.Context(), "run1")
	require.NoError(t, err)
	require.False(t, found, "expected only the writes of the second run")

	cancel()
	require.ErrorIs(t, <-waited, context.Canceled)
}
