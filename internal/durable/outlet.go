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

// outlet writes a cut to a place that may be a caller's own, such as a connection, where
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
type outlet struct {
	ctx     context.Context
	cut     *engine.Snapshot
	trusted bool           // its calls return when the disk does: they are waited for
	patient bool           // it is never given up because others wait
	calls   sync.WaitGroup // that have not returned
	left    atomic.Bool    // some of them are left to themselves

	created *ctxcall.Call // sets to and err
	to      persist.SnapshotWriter
	err     error
	ended   bool // Commit was called

	kept  atomic.Int64 // bytes in memory
	began time.Time
	asked atomic.Int64 // since when others wait for the cut, from began on; 0 if nobody does
	moved atomic.Int64 // when a call has returned last
}

// What an outlet lets happen while others wait for the cut.
const (
	waitFor   = 100 * time.Millisecond // before the lanes read on
	giveUp    = time.Minute            // when no call returns
	mostAside = 64 << 20               // bytes in memory
)

// ErrTooSlow says that what a snapshot is written to has taken nothing for a minute, while
// another snapshot waited.
var ErrTooSlow = errors.New("reside: the snapshot was taken from too slowly, and another one waited")

// newOutlet begins a snapshot.
func newOutlet(ctx context.Context, cut *engine.Snapshot, place Place, about persist.Snapshot, patient bool) *outlet {
	o := &outlet{ctx: ctx, cut: cut, trusted: isOwn(place), patient: patient, began: time.Now()}
	o.created = o.begin(func() error {
		o.err = errInterrupted // if Create panics
		o.to, o.err = place.Create(ctx, about)
		return o.err
	})
	return o
}

// isOwn reports whether a place is one of the library's.
func isOwn(p Place) bool {
	switch p.(type) {
	case *snapshot.Directory, *rdb.Directory, *persist.MemorySnapshots:
		return true
	}
	return false
}

// begin begins a call of the place.
func (o *outlet) begin(f func() error) *ctxcall.Call {
	o.calls.Add(1)
	return ctxcall.Go(func() error {
		defer o.calls.Done()
		return f()
	})
}

// write begins a call of the writer, once there is one.
func (o *outlet) write(f func(persist.SnapshotWriter) error) *ctxcall.Call {
	return o.begin(func() error {
		<-o.created.Done()
		if err := o.created.Err(); err != nil {
			return err
		}
		return f(o.to)
	})
}

// wait waits for a call.
func (o *outlet) wait(ctx context.Context, c *ctxcall.Call) error {
	if o.trusted {
		<-c.Done()
		return c.Err()
	}
	left, err := c.Wait(ctx)
	if left {
		o.left.Store(true)
	}
	return err
}

func (o *outlet) commit() error {
	o.ended = true
	return o.wait(o.ctx, o.write(persist.SnapshotWriter.Commit))
}

// drop ends a snapshot that has failed, when all calls have returned. If some are left to
// themselves nobody waits for that; over is called then.
func (o *outlet) drop(err error, over func()) error {
	end := ctxcall.Go(func() error {
		defer over()
		o.calls.Wait()
		if o.ended || o.err != nil {
			return nil
		}
		return o.to.Abort()
	})
	if o.left.Load() {
		return err
	}
	if more := o.wait(o.ctx, end); more != nil && more != err {
		return errors.Join(err, more)
	}
	return err
}
