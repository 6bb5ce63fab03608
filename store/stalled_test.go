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

	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/replicate"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types"
)

// cancelGrace is how long a call may continue after its context is done.
const cancelGrace = time.Second

// stall checks that call blocks until its one-minute deadline and then returns promptly. It runs others during and
// after the call, and checks that they are not delayed.
func stall(t *testing.T, call func(ctx context.Context) error, others func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began, done := time.Now(), make(chan error, 1)
	go func() { done <- call(ctx) }()
	synctest.Wait()
	require.Empty(t, done, "the call must block until its deadline")
	others()
	require.Less(t, time.Since(began), 2*cancelGrace, "the stalled call must not delay other calls")
	require.ErrorIs(t, <-done, context.DeadlineExceeded)
	require.LessOrEqual(t, time.Since(began), time.Minute+cancelGrace)
	others()
	require.Less(t, time.Since(began), time.Minute+3*cancelGrace, "the timed-out call must not delay later calls")
}

// TestReadersThatStall checks that a stalled io.Reader blocks no other call, and that the call reading it ends with
// its context.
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
		"OpenPast": {backup, func(ctx context.Context, _ *store.Store, r io.Reader) error {
			_, err := store.OpenPast(ctx, r, store.Point{Position: 1 << 40}, store.Options{})
			return err
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(name)
			s := sized(t, testenv.Race(500, 2000))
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

// storeOn returns a store that saves snapshots to in and holds the given number of 1 kB values.
func storeOn(t *testing.T, in persist.Snapshotter, kilobytes int) *store.Store {
	s, err := store.OpenBackend(t.Context(), store.Options{Durability: store.Durability{Snapshots: in, Save: []store.SaveRule{}}})
	require.NoError(t, err)
	putMany(t, s, kilobytes)
	return s
}

// requireResponsive runs the operations that a stalled call must not block. Save must return the error save.
func requireResponsive(t *testing.T, s *store.Store, save error) {
	require.NoError(t, types.NewString[string](s, "0").Set(t.Context(), "new"))
	require.Positive(t, s.Stats().Memory)
	require.NoError(t, export(s, io.Discard))
	require.ErrorIs(t, s.Save(t.Context()), save)
	_, err := s.Digest(t.Context())
	require.NoError(t, err)
}

// TestWritersThatStall checks that a stalled io.Writer blocks no other call, and that the call writing to it ends
// with its context and writes nothing more.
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

// stalling is a Snapshotter and a Follower whose method named by call blocks until the channel until is closed.
type stalling struct {
	persist.MemorySnapshots
	call  string
	until chan struct{}
	calls atomic.Int32 // calls in progress
}

func (s *stalling) enter(call string) {
	s.calls.Add(1)
	defer s.calls.Add(-1)
	if call == s.call {
		<-s.until
	}
}

func (s *stalling) Create(_ context.Context, meta persist.Snapshot) (persist.SnapshotWriter, error) {
	s.enter("create")
	w, err := s.MemorySnapshots.Create(context.Background(), meta)
	return &stallingWriter{w, s}, err
}

type stallingWriter struct {
	persist.SnapshotWriter
	s *stalling
}

func (w *stallingWriter) Write(c persist.Chunk) error {
	w.s.enter("write")
	return w.SnapshotWriter.Write(c)
}

func (w *stallingWriter) Commit() error {
	w.s.enter("commit")
	return w.SnapshotWriter.Commit()
}

// State reports an empty follower.
func (s *stalling) State(context.Context) (replicate.State, error) {
	s.enter("state")
	return replicate.State{}, nil
}

// Continue is never expected to be called.
func (s *stalling) Continue(context.Context, replicate.State) error { return errors.New("continue") }

func (s *stalling) Append(context.Context, []persist.Record) error {
	s.enter("append")
	return nil
}

// kilobytesToStall returns the size of the store for a test in which the given call stalls. The race detector is slow
// on large data, so it gets a large store only if the snapshot stalls halfway.
func kilobytesToStall(call string) int {
	if call == "write" {
		return 8000
	}
	return testenv.Race(100, 8000)
}

// TestStalledSnapshotBackend checks that Save ends with its context, and that no new snapshot starts until the
// stalled call has returned.
func TestStalledSnapshotBackend(t *testing.T) {
	for _, call := range []string{"create", "write", "commit"} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(call)
			place := &stalling{call: call, until: make(chan struct{})}
			s := storeOn(t, place, kilobytesToStall(call))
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
			s := storeOn(t, place, kilobytesToStall(call))
			stall(t, s.Save, func() {})
			require.NoError(t, s.Close(), "Close must not wait for the stalled backend")
			close(place.until)
		})
	}
}

// TestFollowersThatStall checks that Replicate ends with its context, whichever follower call is blocked.
func TestFollowersThatStall(t *testing.T) {
	testenv.Slow(t)
	for _, call := range []string{"state", "create", "write", "commit", "append"} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(call)
			f := &stalling{call: call, until: make(chan struct{})}
			s := storeOn(t, new(persist.MemorySnapshots), kilobytesToStall(call))
			stall(t, func(ctx context.Context) error { return s.Replicate(ctx, f, replicate.Options{Timeout: time.Hour}) }, func() { requireResponsive(t, s, nil) })
			require.Positive(t, f.calls.Load())
			require.Zero(t, s.ReplicationStatus().Followers)
			require.NoError(t, s.Close())
			close(f.until)
		})
	}
}

// TestStalledExportTimesOutForSave checks that Save waits for an export too large to buffer as long as its writer
// makes progress, and that the export fails with ErrTooSlow once it does not.
func TestStalledExportTimesOutForSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeOn(t, new(persist.MemorySnapshots), 80_000)
		to, done := &steppedWriter{next: make(chan struct{})}, make(chan error, 1)
		go func() { done <- export(s, to) }()
		synctest.Wait()
		time.Sleep(time.Hour)
		require.Empty(t, done, "a slow export must not time out while no other snapshot is waiting")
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
