package store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// cancelGrace is how long a call may go on when its context has ended.
const cancelGrace = time.Second

// stall runs a call with a context of a minute, which it is to end with, and meanwhile and
// afterwards others, which are not to notice it.
func stall(t *testing.T, call func(ctx context.Context) error, others func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began, done := time.Now(), make(chan error, 1)
	go func() { done <- call(ctx) }()
	synctest.Wait()
	require.Empty(t, done, "it does not wait")
	others()
	require.Less(t, time.Since(began), 2*cancelGrace, "others have waited for it")
	require.ErrorIs(t, <-done, context.DeadlineExceeded)
	require.LessOrEqual(t, time.Since(began), time.Minute+cancelGrace)
	others()
	require.Less(t, time.Since(began), time.Minute+3*cancelGrace, "others have waited for it afterwards")
}

// TestReadersThatStall hold nobody up, and what reads them ends with its context.
func TestReadersThatStall(t *testing.T) {
	for name, c := range map[string]struct {
		write func(*store.Store, io.Writer) error
		read  func(context.Context, *store.Store, io.Reader) error
	}{
		"import": {export, func(ctx context.Context, s *store.Store, r io.Reader) error {
			_, err := s.Import(ctx, r, store.ImportOptions{})
			return err
		}},
		"import in place": {export, func(ctx context.Context, s *store.Store, r io.Reader) error {
			_, err := s.Import(ctx, r, store.ImportOptions{Replace: true})
			return err
		}},
		"restore": {backup, func(ctx context.Context, s *store.Store, r io.Reader) error { return s.Restore(ctx, r) }},
		"the past": {backup, func(ctx context.Context, _ *store.Store, r io.Reader) error {
			_, err := store.OpenPast(ctx, r, store.Point{Position: 1 << 40}, store.Options{})
			return err
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(name)
			s := sized(t, 2000)
			var all bytes.Buffer
			require.NoError(t, c.write(s, &all))
			for _, some := range []int{0, 10, all.Len() / 2} {
				from, to := io.Pipe()
				go func() { _, _ = to.Write(all.Bytes()[:some]) }()
				digest, err := s.Digest(t.Context())
				require.NoError(t, err)
				stall(t, func(ctx context.Context) error { return c.read(ctx, s, from) }, func() {
					require.NoError(t, types.NewString[string](s, "0").Set(t.Context(), "new"))
					require.NoError(t, types.NewString[string](s, "0").Set(t.Context(), string(bytes.Repeat([]byte("v"), 1000))))
					now, err := s.Digest(t.Context())
					require.NoError(t, err)
					require.Equal(t, digest, now)
				})
				require.NoError(t, to.Close())
			}
			require.NoError(t, s.Close())
		})
	}
}

func export(s *store.Store, w io.Writer) error {
	_, err := s.Export(context.Background(), w, store.ExportOptions{})
	return err
}

func backup(s *store.Store, w io.Writer) error {
	_, err := s.Backup(context.Background(), w)
	return err
}

// storeOn is a store that is kept in a place, with so many kilobytes.
func storeOn(t *testing.T, in persist.Snapshotter, kilobytes int) *store.Store {
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Snapshots: in, Save: []store.SaveRule{}}})
	require.NoError(t, err)
	putMany(t, s, kilobytes)
	return s
}

// requireResponsive does with a store what a call that stalls is not to hold up.
func requireResponsive(t *testing.T, s *store.Store, save error) {
	require.NoError(t, types.NewString[string](s, "0").Set(t.Context(), "new"))
	require.Positive(t, s.Stats().Memory)
	require.NoError(t, export(s, io.Discard))
	require.ErrorIs(t, s.Save(t.Context()), save)
	_, err := s.Digest(t.Context())
	require.NoError(t, err)
}

// TestWritersThatStall hold nobody up, and what writes to them ends with its context. Then
// nothing more is written.
func TestWritersThatStall(t *testing.T) {
	for name, write := range map[string]func(context.Context, *store.Store, io.Writer) error{
		"export": func(ctx context.Context, s *store.Store, w io.Writer) error {
			_, err := s.Export(ctx, w, store.ExportOptions{Progress: func(rdb.Report) { require.NoError(t, ctx.Err()) }})
			return err
		},
		"backup": func(ctx context.Context, s *store.Store, w io.Writer) error {
			_, err := s.Backup(ctx, w)
			return err
		},
	} {
		for _, kilobytes := range []int{1, 8000} {
			synctest.Test(t, func(t *testing.T) {
				t.Log(name, kilobytes)
				s := storeOn(t, new(persist.MemorySnapshots), kilobytes)
				to := &steppedWriter{next: make(chan struct{})}
				stall(t, func(ctx context.Context) error { return write(ctx, s, to) }, func() { requireResponsive(t, s, nil) })
				require.NoError(t, s.Close())
				close(to.next)
				synctest.Wait()
				require.Equal(t, 1, to.begun)
			})
		}
	}
}

// stalling is a place for snapshots, and a follower, of which a call takes for ever.
type stalling struct {
	persist.MemorySnapshots
	call  string
	until chan struct{}
	calls atomic.Int32 // under way
}

func (s *stalling) enter(call string) {
	s.calls.Add(1)
	defer s.calls.Add(-1)
	if call == s.call {
		<-s.until
	}
}

// Create may stall.
func (s *stalling) Create(_ context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	s.enter("create")
	w, err := s.MemorySnapshots.Create(context.Background(), meta)
	return &stallingWriter{w, s}, err
}

type stallingWriter struct {
	persist.SnapshotWriter
	s *stalling
}

// Write may stall.
func (w *stallingWriter) Write(c persist.Chunk) error {
	w.s.enter("write")
	return w.SnapshotWriter.Write(c)
}

// Commit may stall.
func (w *stallingWriter) Commit() error {
	w.s.enter("commit")
	return w.SnapshotWriter.Commit()
}

// State is that of a follower that has nothing.
func (s *stalling) State(context.Context) (replicate.State, error) {
	s.enter("state")
	return replicate.State{}, nil
}

// Continue is not called.
func (s *stalling) Continue(context.Context, replicate.State) error { return errors.New("continue") }

// Append may stall.
func (s *stalling) Append(context.Context, []persist.Record) error {
	s.enter("append")
	return nil
}

// TestStalledSnapshotBackend are waited for no longer than a context lasts. Until they have
// returned nothing else is asked of them.
func TestStalledSnapshotBackend(t *testing.T) {
	for _, call := range []string{"create", "write", "commit"} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(call)
			place := &stalling{call: call, until: make(chan struct{})}
			s := storeOn(t, place, 8000)
			stall(t, s.Save, func() { requireResponsive(t, s, store.ErrSaving) })
			require.Positive(t, place.calls.Load())
			close(place.until)
			synctest.Wait()
			require.Zero(t, place.calls.Load())
			requireResponsive(t, s, nil)
			require.NoError(t, s.Close())
		})
		synctest.Test(t, func(t *testing.T) {
			place := &stalling{call: call, until: make(chan struct{})}
			s := storeOn(t, place, 8000)
			stall(t, s.Save, func() {})
			require.NoError(t, s.Close(), "it does not wait")
			close(place.until)
		})
	}
}

// TestFollowersThatStall are waited for no longer than a stream lasts.
func TestFollowersThatStall(t *testing.T) {
	for _, call := range []string{"state", "create", "write", "commit", "append"} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(call)
			f := &stalling{call: call, until: make(chan struct{})}
			s := storeOn(t, new(persist.MemorySnapshots), 8000)
			stall(t, func(ctx context.Context) error { return s.Replicate(ctx, f, replicate.Options{Patience: time.Hour}) }, func() { requireResponsive(t, s, nil) })
			require.Positive(t, f.calls.Load())
			require.Zero(t, s.ReplicationStatus().Followers)
			require.NoError(t, s.Close())
			close(f.until)
		})
	}
}

// TestStalledExportTimesOutForSave: what is more than is kept in memory has to be
// taken first; a writer that takes nothing is given up.
func TestStalledExportTimesOutForSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeOn(t, new(persist.MemorySnapshots), 80_000)
		to, done := &steppedWriter{next: make(chan struct{})}, make(chan error, 1)
		go func() { done <- export(s, to) }()
		synctest.Wait()
		time.Sleep(time.Hour)
		require.Empty(t, done, "it may take its time while nobody waits")
		began := time.Now()
		saved := make(chan error, 1)
		go func() { saved <- s.Save(t.Context()) }()
		for range 5 {
			to.next <- struct{}{}
			time.Sleep(50 * time.Second)
			require.Empty(t, saved)
		}
		require.NoError(t, <-saved)
		require.ErrorIs(t, <-done, store.ErrTooSlow)
		require.Less(t, time.Since(began), 6*time.Minute)
		require.NoError(t, s.Close())
		close(to.next)
	})
}
