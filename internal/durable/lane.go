package durable

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// lane hands chunks to a place, one after another. One goroutine uses it.
type lane struct {
	*outlet
	ctx     context.Context
	ticker  *time.Ticker
	call    *ctxcall.Call   // under way, nil for none
	size    int64           // bytes of its chunk
	queue   []persist.Chunk // that come behind it
	waiting int64           // bytes of those that were kept, the one under way included
}

func (o *outlet) newLane(ctx context.Context) *lane {
	return &lane{outlet: o, ctx: ctx, ticker: time.NewTicker(waitFor)}
}

// put hands a chunk on, and returns when the place has taken it: or, with engine.ErrChunkRetained,
// when the lane keeps it.
func (l *lane) put(c persist.Chunk) error {
	l.queue = append(l.queue, c)
	for l.next() {
		over, err := l.await(int64(len(c.Effects)))
		if err != nil {
			return err
		}
		if !over {
			return engine.ErrChunkRetained
		}
	}
	return nil
}

// finish returns when the place has taken all.
func (l *lane) finish() error {
	for l.next() {
		if err := l.end(l.wait(l.ctx, l.call)); err != nil {
			return err
		}
	}
	return nil
}

// next sees to it that a call is under way. It reports false if there is nothing to do.
func (l *lane) next() bool {
	if l.call != nil {
		return true
	}
	if len(l.queue) == 0 {
		return false
	}
	c := l.queue[0]
	l.queue = slices.Delete(l.queue, 0, 1)
	l.size = int64(len(c.Effects))
	l.call = l.write(func(to persist.SnapshotWriter) error { return to.Write(c) })
	return true
}

// end notes that the call has returned.
func (l *lane) end(err error) error {
	l.call = nil
	l.moved.Store(int64(time.Since(l.began)))
	if l.waiting > 0 {
		l.waiting -= l.size
		l.kept.Add(-l.size)
	}
	return err
}

// await waits for the call under way. It reports false if that should not be waited for: a
// chunk of so many bytes is kept then.
func (l *lane) await(size int64) (over bool, err error) {
	for {
		select {
		case <-l.call.Done():
			return true, l.end(l.call.Err())
		default:
		}
		if kept, err := l.keep(size); kept || err != nil {
			return false, err
		}
		select {
		case <-l.call.Done():
		case <-l.ticker.C:
		case <-l.ctx.Done():
			return true, l.end(l.wait(l.ctx, l.call))
		}
	}
}

// keep reports whether a chunk is to be kept, as others wait for the cut, and there is room.
func (l *lane) keep(size int64) (bool, error) {
	if !l.cut.HasWaiters() {
		l.asked.Store(0)
		return false, nil
	}
	now := int64(time.Since(l.began))
	l.asked.CompareAndSwap(0, now)
	asked := l.asked.Load()
	if now-asked < int64(waitFor) {
		return false, nil
	}
	if l.kept.Add(size) <= mostAside {
		l.waiting += size
		return true, nil
	}
	l.kept.Add(-size)
	if now-max(asked, l.moved.Load()) < int64(giveUp) || l.trusted || l.patient {
		return false, nil
	}
	l.left.Store(true)
	return false, ErrTooSlow
}
