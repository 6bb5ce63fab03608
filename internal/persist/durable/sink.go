package durable

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
)

// A snapshotSink writes an engine snapshot to a backend. The backend may be user code, such as a network
// connection, in which any call can block indefinitely. The sink still honors its context: it abandons a call that
// has not returned one second after cancellation.
//
//	snapshot ─ chunk ▸ lane ─ Write ▸ backend
//	         ─ chunk ▸ lane ─ Write ▸
//
// The engine allows one snapshot at a time, so a slow backend could delay other snapshots, including those for
// persistence. When another snapshot is waiting, the lanes read ahead and buffer chunks in memory, up to
// maxBufferedChunkBytes. A slow backend with more than that left to write delays the others until the rest fits. A
// backend that accepts nothing for a minute fails with ErrTooSlow.
//
// Concurrent snapshots would need no buffer and no limit. But every write would have to save a preimage for each of
// them, and the memory of deleted data is not reclaimed while a snapshot is open.
type snapshotSink struct {
	ctx       context.Context
	snap      *engine.Snapshot
	trusted   bool           // the backend blocks only on the disk, so its calls are never abandoned
	noTimeout bool           // never fail with ErrTooSlow
	calls     sync.WaitGroup // backend calls in progress
	abandoned atomic.Bool    // a call has been abandoned

	created *ctxcall.Call // the call of Create, which sets to and err
	to      persist.SnapshotWriter
	err     error
	ended   bool // Commit was called

	buffered       atomic.Int64 // bytes of chunks buffered in memory
	began          time.Time
	contendedSince atomic.Int64 // when another snapshot started waiting, relative to began; 0 if none is waiting
	lastProgress   atomic.Int64 // when a call last returned, relative to began
}

// Limits that apply while another snapshot is waiting.
const (
	bufferDelay           = 100 * time.Millisecond // delay before the lanes start to buffer
	stallTimeout          = time.Minute            // how long the backend may make no progress
	maxBufferedChunkBytes = 64 << 20               // total for all lanes
)

// ErrTooSlow is returned when the destination of a snapshot accepts no data for a minute while another snapshot is
// waiting.
var ErrTooSlow = errors.New("reside: snapshot aborted: its destination accepted no data for a minute while another snapshot was waiting; use a faster destination, such as a local file")

// newSnapshotSink returns a snapshotSink that writes snap to backend. It calls backend.Create in the background.
func newSnapshotSink(ctx context.Context, snap *engine.Snapshot, backend Backend, about persist.Snapshot, noTimeout bool) *snapshotSink {
	o := &snapshotSink{ctx: ctx, snap: snap, trusted: isBuiltin(backend), noTimeout: noTimeout, began: time.Now()}

	// Create may block like any other backend call. In the background, it does not keep the lanes from buffering
	// chunks when another snapshot is waiting.
	o.created = o.begin(func() error {
		o.err = errInterrupted // if Create panics
		o.to, o.err = backend.Create(ctx, about)
		return o.err
	})
	return o
}

// isBuiltin reports whether p is one of the library's own snapshot backends.
func isBuiltin(p Backend) bool {
	switch p.(type) {
	case *snapdir.Directory, *rdb.Directory, *persist.MemorySnapshots:
		return true
	}
	return false
}

// begin runs the backend call f in a new goroutine.
func (o *snapshotSink) begin(f func() error) *ctxcall.Call {
	// The call is counted before its goroutine starts, so that abort cannot miss it.
	o.calls.Add(1)
	return ctxcall.Go(func() error {
		defer o.calls.Done()
		return f()
	})
}

// write starts a goroutine that waits for the backend's Create and, if that succeeds, calls f with the snapshot
// writer.
func (o *snapshotSink) write(f func(persist.SnapshotWriter) error) *ctxcall.Call {
	return o.begin(func() error {
		<-o.created.Done()
		if err := o.created.Err(); err != nil {
			return err
		}
		return f(o.to)
	})
}

// wait waits for c, a call to the snapshot backend, and returns its error. If ctx is done, wait may return while
// the call is still running. A call to one of the library's own backends is always awaited.
func (o *snapshotSink) wait(ctx context.Context, c *ctxcall.Call) error {
	// An abandoned call could still change the directory after Close has handed it to another store.
	if o.trusted {
		<-c.Done()
		return c.Err()
	}

	abandoned, err := c.Wait(ctx)
	if abandoned {
		o.abandoned.Store(true)
	}
	return err
}

func (o *snapshotSink) commit() error {
	// A writer gets either Commit or Abort. The flag keeps abort from calling Abort after a failed Commit.
	o.ended = true
	call := o.write(persist.SnapshotWriter.Commit)
	return o.wait(o.ctx, call)
}

// abort discards a snapshot that failed with err. It waits for all backend calls to return, aborts the snapshot
// writer, and calls onDone. If an earlier wait gave up on a call that is still running, these steps run in the
// background. abort returns err, joined with any error from aborting.
func (o *snapshotSink) abort(err error, onDone func()) error {
	end := ctxcall.Go(func() error {
		defer onDone()

		// A backend need not support an Abort during a Write, and o.to and o.err are valid only after Create has
		// returned.
		o.calls.Wait()
		if o.ended || o.err != nil {
			return nil
		}
		return o.to.Abort()
	})

	if o.abandoned.Load() {
		return err
	}
	if more := o.wait(o.ctx, end); more != nil && more != err {
		return errors.Join(err, more)
	}
	return err
}
