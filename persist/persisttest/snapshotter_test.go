package persisttest

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/test/testenv"
	"github.com/residedb/reside/persist"
)

// faults holds overrides that each break one Snapshotter operation.
type faults struct {
	create func(ctx context.Context, about persist.Snapshot) (context.Context, persist.Snapshot)
	write  func(w persist.SnapshotWriter, c persist.Chunk) error
	commit func(w persist.SnapshotWriter, about persist.Snapshot) error
	abort  func(w persist.SnapshotWriter) error
	open   func(s persist.Snapshotter, ctx context.Context) (persist.SnapshotReader, error)
	next   func(r persist.SnapshotReader) (persist.Chunk, error)
	close  func() error
}

// wrong is a Snapshotter with faults.
type wrong struct {
	persist.Snapshotter
	*faults
}

func (s wrong) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	said := about
	if s.create != nil {
		ctx, about = s.create(ctx, about)
	}
	w, err := s.Snapshotter.Create(ctx, about)
	return wrongWriter{w, s.faults, said}, err
}

func (s wrong) Open(ctx context.Context) (persist.SnapshotReader, error) {
	if s.open != nil {
		r, err := s.open(s.Snapshotter, ctx)
		return wrongReader{r, s.faults}, err
	}
	r, err := s.Snapshotter.Open(ctx)
	return wrongReader{r, s.faults}, err
}

type wrongWriter struct {
	persist.SnapshotWriter
	*faults
	about persist.Snapshot
}

func (w wrongWriter) Write(c persist.Chunk) error {
	if w.write != nil {
		return w.write(w.SnapshotWriter, c)
	}
	return w.SnapshotWriter.Write(c)
}

func (w wrongWriter) Commit() error {
	if w.commit != nil {
		return w.commit(w.SnapshotWriter, w.about)
	}
	return w.SnapshotWriter.Commit()
}

func (w wrongWriter) Abort() error {
	if w.abort != nil {
		return w.abort(w.SnapshotWriter)
	}
	return w.SnapshotWriter.Abort()
}

type wrongReader struct {
	persist.SnapshotReader
	*faults
}

func (r wrongReader) Next() (persist.Chunk, error) {
	if r.next != nil {
		return r.next(r.SnapshotReader)
	}
	return r.SnapshotReader.Next()
}

func (r wrongReader) Close() error {
	if r.close != nil {
		return r.close()
	}
	return r.SnapshotReader.Close()
}

// failures returns the names of the conformance cases that the Snapshotter fails.
func failures(t *testing.T, open func() persist.Snapshotter) (failed []string) {
	for _, c := range snapshotterCases() {
		if err := c.check(snapshotFixture{t.Context(), open}); err != nil {
			t.Log(c.name, ":", err)
			failed = append(failed, c.name)
		}
	}
	return failed
}

// chunkBuffer retains chunks and writes them only at commit.
type chunkBuffer struct {
	mu   sync.Mutex
	kept []persist.Chunk
}

func (k *chunkBuffer) write(_ persist.SnapshotWriter, c persist.Chunk) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.kept = append(k.kept, c)
	return nil
}

func (k *chunkBuffer) commit(w persist.SnapshotWriter, _ persist.Snapshot) error {
	for _, c := range k.kept {
		if err := w.Write(c); err != nil {
			return err
		}
	}
	k.kept = nil
	return w.Commit()
}

// reverse commits the buffered chunks in reverse order.
func (k *chunkBuffer) reverse(w persist.SnapshotWriter, about persist.Snapshot) error {
	slices.Reverse(k.kept)
	return k.commit(w, about)
}

func (k *chunkBuffer) copying(w persist.SnapshotWriter, c persist.Chunk) error {
	c.Effects = slices.Clone(c.Effects)
	return k.write(w, c)
}

var errAny = errors.New("any")

// onCreate returns a fault that alters the snapshot's metadata.
func onCreate(change func(*persist.Snapshot)) faults {
	return faults{create: func(ctx context.Context, about persist.Snapshot) (context.Context, persist.Snapshot) {
		change(&about)
		return ctx, about
	}}
}

// onWrite returns a fault that alters each chunk written.
func onWrite(change func(*persist.Chunk)) faults {
	return faults{write: func(w persist.SnapshotWriter, c persist.Chunk) error {
		change(&c)
		return w.Write(c)
	}}
}

// onCommit returns a fault that makes Commit succeed without committing when really returns false.
func onCommit(really func(persist.Snapshot) bool) faults {
	return faults{commit: func(w persist.SnapshotWriter, about persist.Snapshot) error {
		if !really(about) {
			return nil
		}
		return w.Commit()
	}}
}

// onNext returns a fault that alters the results of Next.
func onNext(change func(*persist.Chunk, *error)) faults {
	return faults{next: func(r persist.SnapshotReader) (persist.Chunk, error) {
		c, err := r.Next()
		change(&c, &err)
		return c, err
	}}
}

// withoutContext returns faults that ignore context cancellation when writing and when reading.
func withoutContext() (writing, reading faults) {
	writing.create = func(ctx context.Context, about persist.Snapshot) (context.Context, persist.Snapshot) {
		return context.WithoutCancel(ctx), about
	}
	reading.open = func(s persist.Snapshotter, ctx context.Context) (persist.SnapshotReader, error) {
		return s.Open(context.WithoutCancel(ctx))
	}
	return writing, reading
}

// anotherError calls s.Open and replaces ErrNoSnapshot with a different error.
func anotherError(s persist.Snapshotter, ctx context.Context) (persist.SnapshotReader, error) {
	r, err := s.Open(ctx)
	if errors.Is(err, persist.ErrNoSnapshot) {
		err = errAny
	}
	return r, err
}

// TestSnapshotterSuiteDetectsFaults runs the suite on implementations that each break one part of the contract.
func TestSnapshotterSuiteDetectsFaults(t *testing.T) {
	testenv.Slow(t)
	var keeps, turns chunkBuffer
	var most int64
	var shared []byte
	deafWriting, deafReading := withoutContext()
	for name, c := range map[string]struct {
		faults faults
		found  []string // cases that must fail; others may fail too
	}{
		"none":                    {},
		"retains borrowed chunks": {faults{write: keeps.write, commit: keeps.commit}, []string{"Open returns the committed snapshot"}},
		"order of chunks":         {faults{write: turns.copying, commit: turns.reverse}, []string{"keys that span chunks"}},
		"commits at abort":        {faults{abort: persist.SnapshotWriter.Commit}, []string{"an aborted snapshot is invisible"}},
		"abort after commit":      {faults{abort: func(persist.SnapshotWriter) error { return errAny }}, []string{"Abort after Commit does nothing"}},
		"never commits":           {onCommit(func(persist.Snapshot) bool { return false }), []string{"Open returns the committed snapshot"}},
		"no empty snapshot":       {onCommit(func(a persist.Snapshot) bool { return a.Keys > 0 }), []string{"a snapshot may have no chunks"}},
		"newest by position": {onCommit(func(a persist.Snapshot) bool {
			newer := a.Position >= most
			most = max(most, a.Position)
			return newer
		}), []string{"Open returns the snapshot committed last"}},
		"drops bytes":            {onWrite(func(c *persist.Chunk) { c.Effects = c.Effects[:min(len(c.Effects), 1<<20)] }), []string{"big chunks"}},
		"drops keys":             {onWrite(func(c *persist.Chunk) { c.Keys = min(c.Keys, 2) }), []string{"Open returns the committed snapshot"}},
		"forgets the clock":      {onCreate(func(a *persist.Snapshot) { a.Clock = 0 }), []string{"Open returns the committed snapshot"}},
		"numbers of 32 bits":     {onCreate(func(a *persist.Snapshot) { a.Position = int64(int32(a.Position)) }), []string{"zero and large metadata values are preserved"}},
		"writes without context": {deafWriting, []string{"calls fail with a canceled context", "cancellation fails reads and writes in progress"}},
		"reads without context":  {deafReading, []string{"calls fail with a canceled context", "cancellation fails reads and writes in progress"}},
		"wrong error when empty": {faults{open: anotherError}, []string{"an empty backend has no snapshot"}},
		"reuses the read buffer": {onNext(func(c *persist.Chunk, _ *error) {
			shared = append(shared[:0], c.Effects...)
			c.Effects = shared
		}), []string{"the caller owns the bytes that Next returns"}},
		"an error at the end": {onNext(func(_ *persist.Chunk, err *error) {
			if errors.Is(*err, io.EOF) {
				*err = errAny
			}
		}), []string{"Open returns the committed snapshot", "Next keeps returning EOF"}},
		"an error of Close": {faults{close: func() error { return errAny }}, []string{"a reader can be closed early"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := &persist.MemorySnapshots{}
			failed := failures(t, func() persist.Snapshotter { return wrong{m, &c.faults} })
			if name == "none" {
				require.Empty(t, failed)
				return
			}
			require.NotEmpty(t, c.found)
			require.Subset(t, failed, c.found)
		})
	}
}

// TestSnapshotterSuiteDetectsLostSnapshot uses a backend that loses its snapshot when it is reopened.
func TestSnapshotterSuiteDetectsLostSnapshot(t *testing.T) {
	failed := failures(t, func() persist.Snapshotter { return &persist.MemorySnapshots{} })
	require.Contains(t, failed, "Open returns the committed snapshot")
}

// visible wrongly exposes a snapshot before Commit.
type visible struct{ persist.MemorySnapshots }

type visibleWriter struct{ persist.SnapshotWriter }

func (v *visible) Create(ctx context.Context, about persist.Snapshot) (persist.SnapshotWriter, error) {
	w, err := v.MemorySnapshots.Create(ctx, about)
	if err != nil {
		return nil, err
	}
	return visibleWriter{w}, w.Commit()
}

func (visibleWriter) Write(persist.Chunk) error { return nil }
func (visibleWriter) Commit() error             { return nil }

func TestSnapshotterSuiteDetectsEarlyVisibility(t *testing.T) {
	v := &visible{}
	failed := failures(t, func() persist.Snapshotter { return v })
	require.Contains(t, failed, "a snapshot is invisible before Commit")
	require.Contains(t, failed, "an aborted snapshot is invisible")
}

func TestLongValuesHaveEveryType(t *testing.T) {
	var names []string
	for kind := range longValues(100) {
		names = append(names, engine.Kind(kind).String())
	}
	require.ElementsMatch(t, engine.KindNames(), names, "longValues in snapshotter_cases.go needs every type")
}
