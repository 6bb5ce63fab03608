package store_test

import (
	"context"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/oracle"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// A trap makes its spring method panic while it is set.
type trap struct{ atomic.Bool }

func (t *trap) spring() {
	if t.Load() {
		panic("trap")
	}
}

type trappedLog struct {
	persist.Log
	*trap
}

func (l trappedLog) Append(r []persist.Record) error { l.spring(); return l.Log.Append(r) }

func (l trappedLog) Size() int64 { l.spring(); return l.Log.Size() }

type trappedSnapshots struct {
	persist.Snapshotter
	*trap
	method string
}

func (s trappedSnapshots) at(method string) {
	if method == s.method {
		s.spring()
	}
}

func (s trappedSnapshots) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	s.at("Create")
	w, err := s.Snapshotter.Create(ctx, meta)
	return trappedWriter{w, s}, err
}

type trappedWriter struct {
	persist.SnapshotWriter
	of trappedSnapshots
}

func (w trappedWriter) Write(c persist.Chunk) error {
	w.of.at("Write")
	return w.SnapshotWriter.Write(c)
}
func (w trappedWriter) Commit() error { w.of.at("Commit"); return w.SnapshotWriter.Commit() }

func TestPanicInPersistenceRefusesWrites(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	for _, method := range []string{"Create", "Write", "Commit", "Append"} {
		synctest.Test(t, func(t *testing.T) {
			var heard oracle.LogBuffer
			ctx, trap := t.Context(), new(trap)
			d := store.Durability{Snapshots: trappedSnapshots{new(persist.MemorySnapshots), trap, method}}
			if method == "Append" {
				d.Log = trappedLog{new(persist.MemoryLog), trap}
			}
			s, err := store.OpenBackend(ctx, store.Options{Durability: d, Logger: heard.Logger()})
			require.NoError(t, err)
			defer func() { _ = s.Close() }()
			n := types.NewCounter(s, "n")
			trap.Store(true)
			_, _ = n.Incr(ctx)
			if method != "Append" {
				require.NoError(t, s.SaveInBackground())
			}
			time.Sleep(time.Minute)

			_, err = n.Incr(ctx)
			if method != "Append" { // a snapshot repairs the log immediately
				require.ErrorIs(t, err, store.ErrDisk, method)
				require.ErrorIs(t, err, store.ErrInternal, method)
				require.InDelta(t, 12, s.Stats().Panics, 6, "retries after a panic must back off")
			}
			require.Positive(t, heard.Count("panic contained"), method)
			trap.Store(false)
			time.Sleep(time.Minute)
			_, err = n.Incr(ctx)
			require.NoError(t, err, method)
		})
	}
}

// panickingWriter panics once, in the middle of a backup.
type panickingWriter struct{ written int }

func (w *panickingWriter) Write(b []byte) (int, error) {
	const at = 1 << 20
	if w.written += len(b); w.written >= at && w.written-len(b) < at {
		panic("panic in the caller's writer")
	}
	return len(b), nil
}

func TestPanicOfCallersWriterReachesCaller(t *testing.T) {
	s := store.New(store.Options{})
	defer func() { _ = s.Close() }()
	incompressible := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(incompressible)
	require.NoError(t, types.NewString[[]byte](s, "k").Set(t.Context(), incompressible))
	require.Panics(t, func() { _, _ = s.Backup(t.Context(), new(panickingWriter)) })
	_, err := s.Backup(t.Context(), io.Discard)
	require.NoError(t, err)
	require.Zero(t, s.Stats().Panics)
}

func TestPanicInWriteKeepsFiles(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	s, err := store.Open(dir, store.Options{})
	require.NoError(t, err)
	require.NoError(t, types.NewString[string](s, "k").Set(ctx, "good"))
	require.NoError(t, s.Save(ctx))
	require.NoError(t, types.NewString[string](s, "later").Set(ctx, "good"))

	tx := bridge.Engine(s).Begin(engine.Plan{Keys: []engine.Key{engine.KeyOf([]byte("k"))}})
	require.Panics(t, func() {
		tx.Guard(func() {
			_, _ = tx.Delete(engine.KeyOf([]byte("k")))
			panic("half done")
		})
	})
	_, _, err = types.NewString[string](s, "later").Get(ctx)
	require.ErrorIs(t, err, store.ErrInconsistent)
	require.ErrorIs(t, s.Save(ctx), store.ErrInconsistent)
	require.ErrorIs(t, s.Update(ctx, func(context.Context, *store.Tx) error { return nil }), store.ErrInconsistent)
	require.NoError(t, s.Close())

	s, err = store.Open(dir, store.Options{})
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	for _, key := range []string{"k", "later"} {
		v, _, err := types.NewString[string](s, key).Get(ctx)
		require.NoError(t, err)
		require.Equal(t, "good", v)
	}
}

// trappedClock panics in Now.
type trappedClock struct{ *trap }

func (c trappedClock) Now() time.Time { c.spring(); return time.Now() }

func (trappedClock) AfterFunc(d time.Duration, f func()) store.Timer { return time.AfterFunc(d, f) }

func TestSaveAfterPanicInBackground(t *testing.T) {
	t.Setenv(asynclog.ContainEnv, "1")
	synctest.Test(t, func(t *testing.T) {
		var heard oracle.LogBuffer
		trap := new(trap)
		s, err := store.OpenBackend(t.Context(), store.Options{
			Clock: trappedClock{trap: trap}, Logger: heard.Logger(),
			Durability: store.Durability{Snapshots: slowSnapshots{new(persist.MemorySnapshots)}},
		})
		require.NoError(t, err)
		require.NoError(t, s.SaveInBackground())
		synctest.Wait()
		trap.Store(true)
		time.Sleep(time.Minute)
		require.Positive(t, s.Stats().Panics)
		trap.Store(false)
		time.Sleep(time.Minute)
		require.NoError(t, s.Save(t.Context()))
		require.NoError(t, s.Close())
	})
}

// slowSnapshots is a Snapshotter whose Create takes one second.
type slowSnapshots struct{ persist.Snapshotter }

func (s slowSnapshots) Create(ctx context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	time.Sleep(time.Second)
	return s.Snapshotter.Create(ctx, meta)
}
