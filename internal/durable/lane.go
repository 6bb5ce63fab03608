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
	*snapshotSink
	ctx     context.Context
	ticker  *time.Ticker
	call    *ctxcall.Call   // under way, nil for none
	size    int64           // bytes of its chunk
	queue   []persist.Chunk // that come behind it
	waiting int64           // bytes of those that were kept, the one under way included
}

func (o *snapshotSink) newLane(ctx context.Context) *lane {
	return &lane{snapshotSink: o, ctx: ctx, ticker: time.NewTicker(bufferDelay)}
}

// put hands a chunk on, and returns when the place has taken it: or, with engine.ErrChunkRetained,
// when the lane keeps it.
func (l *lane) put(c persist.Chunk) error {
	l.queue = append(l.queue, c)
	for l.next() {
		done, err := l.await(int64(len(c.Effects)))
		if err != nil {
			return err
		}
		if !done {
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
	l.lastProgress.Store(int64(time.Since(l.began)))
	if l.waiting > 0 {
		l.waiting -= l.size
		l.buffered.Add(-l.size)
	}
	return err
}

// await waits for the call under way. It reports false if that should not be waited for: a
// chunk of so many bytes is kept then.
func (l *lane) await(size int64) (done bool, err error) {
	for {
		select {
		case <-l.call.Done():
			return true, l.end(l.call.Err())
		default:
		}
		if kept, err := l.tryBuffer(size); kept || err != nil {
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

// tryBuffer reports whether a chunk is to be kept, as others wait for the cut, and there is room.
func (l *lane) tryBuffer(size int64) (bool, error) {
	if !l.snap.HasWaiters() {
		l.contendedSince.Store(0)
		return false, nil
	}
	now := int64(time.Since(l.began))
	l.contendedSince.CompareAndSwap(0, now)
	asked := l.contendedSince.Load()
	if now-asked < int64(bufferDelay) {
		return false, nil
	}
	if l.buffered.Add(size) <= maxBufferedChunkBytes {
		l.waiting += size
		return true, nil
	}
	l.buffered.Add(-size)
	if now-max(asked, l.lastProgress.Load()) < int64(stallTimeout) || l.trusted || l.noTimeout {
		return false, nil
	}
	l.abandoned.Store(true)
	return false, ErrTooSlow
}
