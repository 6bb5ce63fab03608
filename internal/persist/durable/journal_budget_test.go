package durable

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs/vfstest"
	"github.com/residedb/reside/internal/persist/wal"
	"github.com/residedb/reside/internal/test/testenv"
)

// smallDisk returns a disk of 1000 KiB, and a function that returns the options for a store on it.
func smallDisk() (*vfstest.Faults, func() Options) {
	m := vfstest.NewMem()
	m.SetLimit(1000 << 10)
	d := vfstest.NewFaults(m)
	return d, func() Options {
		return Options{
			Snapshots: snapdir.New(d, snapdir.Options{}), Log: wal.Open(d, wal.Options{NoMappedTail: true}),
			Dir: d, InDir: true, Policy: Always, Config: Config{GrowthPercent: 100, GrowthMinSize: 64 << 20},
		}
	}
}

// overwrite returns a transaction that has set one key to incompressible values of the given sizes in KiB. It skips
// Admit, like a writer that was admitted earlier.
func (e managedEngine) overwrite(t *testing.T, sizes ...int) *engine.Tx {
	key := engine.KeyOf([]byte("k"))
	tx := e.Begin(engine.Plan{Keys: []engine.Key{key}})
	for _, size := range sizes {
		value := make([]byte, size<<10)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)
		require.NoError(t, tx.PutString(key, value, 0))
	}
	return tx
}

// TestOverflowWhileSnapshotWaits lets the log overflow while a snapshot waits for the writer's lock. That snapshot must
// delete the log, because the disk has room for two snapshots, but not for the log as well.
func TestOverflowWhileSnapshotWaits(t *testing.T) {
	_, options := smallDisk()
	ctx, e := t.Context(), openManaged(t, options())
	require.NoError(t, e.AwaitCommit(ctx, e.overwrite(t, 200).Commit()))

	tx, saved := e.overwrite(t, 420, 420), make(chan error)
	go func() { saved <- e.k.Save(ctx) }()
	require.Eventually(t, func() bool { return e.k.StatusAt(0).Saving }, testenv.HangTimeout, time.Millisecond)
	require.NoError(t, e.AwaitCommit(ctx, tx.Commit()))
	require.NoError(t, <-saved)
	require.NoError(t, e.put(ctx, "next"))
	e.reopen(t, options()).close(t)
}

// TestWritesDuringOverflowSnapshot commits writes after the snapshot that is to end an overflow has begun.
func TestWritesDuringOverflowSnapshot(t *testing.T) {
	for name, c := range map[string]struct{ writes, snapshots int }{"fit": {1, 1}, "exceed the disk": {20, 2}} {
		t.Run(name, func(t *testing.T) {
			d, options := smallDisk()
			ctx, e := t.Context(), openManaged(t, options())
			written, resume := make(chan struct{}), make(chan struct{})
			pause := sync.OnceFunc(func() { close(written); <-resume })
			d.Inject(func(call vfstest.Call) error {
				if call.Op == vfstest.OpRename {
					pause()
				}
				return nil
			})
			last := e.overwrite(t, 900, 100).Commit()
			<-written
			for range c.writes {
				last = e.overwrite(t, 100).Commit()
			}
			close(resume)
			require.NoError(t, e.AwaitCommit(ctx, last))
			require.NoError(t, e.put(ctx, "next"))
			s := e.k.Status()
			require.EqualValues(t, c.snapshots, s.Save.Count+s.Rewrite.Count)
			e.reopen(t, options()).close(t)
		})
	}
}

// TestBacklogIsNotWokenByEachSpaceCheck takes the place of the monitor, and ends checks that find no room, as they do
// while a file system frees blocks late.
func TestBacklogIsNotWokenByEachSpaceCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, checks = 100, 20
		_, options := smallDisk()
		e := openManaged(t, options())
		defer e.close(t)
		synctest.Wait()
		monitor := e.k.space
		endCheck := func() {
			synctest.Wait()
			monitor.mu.Lock()
			defer monitor.mu.Unlock()
			close(monitor.next)
			monitor.next = nil
		}
		monitor.running = true
		e.k.journal.setBudget(0, budget{})

		ctx := &countingContext{Context: t.Context()}
		var all sync.WaitGroup
		for range writers {
			all.Go(func() { require.NoError(t, e.Admit(ctx)) })
		}
		for range checks {
			endCheck()
		}
		synctest.Wait()
		e.k.journal.setBudget(0, unlimited)
		endCheck()
		all.Wait()
		require.Less(t, ctx.waits.Load(), int64(2*writers))
	})
}
