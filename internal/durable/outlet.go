package durable

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/persist/snapshot"
)

// snapshotSink writes a cut to a place that may be a caller's own, such as a connection, where
// any call may take for ever. It ends with its context all the same: what has not returned
// a second later is left to itself.
//
//	cut ─ chunk ▸ lane ─ Write ▸ place
//	    ─ chunk ▸ lane ─ Write ▸
//
// There is one cut at a time, and others may wait for it: a snapshot that is to make the
// store last, for one. When somebody does the lanes read on, and keep in memory what the
// place has not taken. That has a limit: a place which is slow, and has more to take than
// that, holds up others until it has not; one that takes nothing for a minute is given up.
//
// With several cuts at a time there would be nothing to keep, and no limit. But whoever
// changes something would have to save it for each of them, and while a cut is open the
// memory of what was deleted is not tidied up.
type snapshotSink struct {
	ctx       context.Context
	snap      *engine.Snapshot
	trusted   bool           // its calls return when the disk does: they are waited for
	noTimeout bool           // it is never given up because others wait
	calls     sync.WaitGroup // that have not returned
	abandoned atomic.Bool    // some of them are left to themselves

	created *ctxcall.Call // sets to and err
	to      persist.SnapshotWriter
	err     error
	ended   bool // Commit was called

	buffered       atomic.Int64 // bytes in memory
	began          time.Time
	contendedSince atomic.Int64 // since when others wait for the cut, from began on; 0 if nobody does
	lastProgress   atomic.Int64 // when a call has returned last
}

// What an outlet lets happen while others wait for the cut.
const (
	bufferDelay           = 100 * time.Millisecond // before the lanes read on
	stallTimeout          = time.Minute            // when no call returns
	maxBufferedChunkBytes = 64 << 20               // bytes in memory
)

// ErrTooSlow says that what a snapshot is written to has taken nothing for a minute, while
// another snapshot waited.
var ErrTooSlow = errors.New("reside: the snapshot was taken from too slowly, and another one waited")

// newSnapshotSink begins a snapshot.
func newSnapshotSink(ctx context.Context, snap *engine.Snapshot, backend Backend, about persist.Snapshot, noTimeout bool) *snapshotSink {
	o := &snapshotSink{ctx: ctx, snap: snap, trusted: isBuiltin(backend), noTimeout: noTimeout, began: time.Now()}
	o.created = o.begin(func() error {
		o.err = errInterrupted // if Create panics
		o.to, o.err = backend.Create(ctx, about)
		return o.err
	})
	return o
}

// isBuiltin reports whether a place is one of the library's.
func isBuiltin(p Backend) bool {
	switch p.(type) {
	case *snapshot.Directory, *rdb.Directory, *persist.MemorySnapshots:
		return true
	}
	return false
}

// begin begins a call of the place.
func (o *snapshotSink) begin(f func() error) *ctxcall.Call {
	o.calls.Add(1)
	return ctxcall.Go(func() error {
		defer o.calls.Done()
		return f()
	})
}

// write begins a call of the writer, once there is one.
func (o *snapshotSink) write(f func(persist.SnapshotWriter) error) *ctxcall.Call {
	return o.begin(func() error {
		<-o.created.Done()
		if err := o.created.Err(); err != nil {
			return err
		}
		return f(o.to)
	})
}

// wait waits for a call.
func (o *snapshotSink) wait(ctx context.Context, c *ctxcall.Call) error {
	if o.trusted {
		<-c.Done()
		return c.Err()
	}
	left, err := c.Wait(ctx)
	if left {
		o.abandoned.Store(true)
	}
	return err
}

func (o *snapshotSink) commit() error {
	o.ended = true
	return o.wait(o.ctx, o.write(persist.SnapshotWriter.Commit))
}

// abort ends a snapshot that has failed, when all calls have returned. If some are left to
// themselves nobody waits for that; over is called then.
func (o *snapshotSink) abort(err error, onDone func()) error {
	end := ctxcall.Go(func() error {
		defer onDone()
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
