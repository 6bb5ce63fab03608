package durable

import (
	"context"
	"slices"
	"time"

	"github.com/residedb/reside/internal/base/ctxcall"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
)

// A lane writes chunks to a snapshot backend, one at a time. It is not safe for concurrent use.
type lane struct {
	*snapshotSink
	ctx     context.Context
	ticker  *time.Ticker
	call    *ctxcall.Call   // the Write in progress, or nil
	size    int64           // size of its chunk in bytes
	queue   []persist.Chunk // chunks to write next
	waiting int64           // bytes of buffered chunks, including the one being written
}

func (o *snapshotSink) newLane(ctx context.Context) *lane {
	return &lane{snapshotSink: o, ctx: ctx, ticker: time.NewTicker(bufferDelay)}
}

// put writes the snapshot chunk c to the backend and waits for the write. If the backend is holding up another
// snapshot, put may instead leave c queued and return engine.ErrChunkRetained, which tells the caller not to reuse
// c's memory.
func (l *lane) put(c persist.Chunk) error {
	// The chunks of a part must reach the backend in order, so c goes after those that earlier calls have buffered.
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

// finish waits until all buffered chunks have been written.
func (l *lane) finish() error {
	for l.next() {
		err := l.wait(l.ctx, l.call)
		if err = l.end(err); err != nil {
			return err
		}
	}
	return nil
}

// next starts writing the next queued snapshot chunk to the backend, unless a write is in progress. It reports
// whether a write is in progress when it returns.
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

// end records that the current write to the snapshot backend has returned with err, and returns err.
func (l *lane) end(err error) error {
	l.call = nil
	l.lastProgress.Store(int64(time.Since(l.began)))

	// Chunks are written in order, so the finished one has reserved memory if any has.
	if l.waiting > 0 {
		l.waiting -= l.size
		l.buffered.Add(-l.size)
	}
	return err
}

// await waits for the current write to the snapshot backend. Normally it returns true and the write's error.
//
// If another snapshot is waiting to start, await may instead return false while the write is still running. A nil
// error then means that it has reserved size bytes, so that the caller can buffer its next snapshot chunk and
// continue. ErrTooSlow means that the buffer is full and the backend has stalled.
func (l *lane) await(size int64) (done bool, err error) {
	for {
		// A finished write is handled first, so that a backend that keeps up causes no buffering.
		select {
		case <-l.call.Done():
			return true, l.end(l.call.Err())
		default:
		}

		if kept, err := l.tryBuffer(size); kept || err != nil {
			return false, err
		}

		// Nothing signals that another snapshot has begun to wait, so the ticker polls for it.
		select {
		case <-l.call.Done():
		case <-l.ticker.C:
		case <-l.ctx.Done():
			// The backend may still be reading the chunk, so wait decides whether the call can be abandoned.
			err := l.wait(l.ctx, l.call)
			return true, l.end(err)
		}
	}
}

// tryBuffer reports whether a snapshot chunk of size bytes may be buffered instead of waiting for the backend, and
// reserves the memory if so. Buffering is allowed only while another snapshot is waiting to start. tryBuffer
// returns ErrTooSlow if the buffer is full and the backend has stalled.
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

	// All lanes share the limit. If each checked before adding, several could take the last free bytes.
	if total := l.buffered.Add(size); total <= maxBufferedChunkBytes {
		l.waiting += size
		return true, nil
	}
	l.buffered.Add(-size)

	stalled := now-max(asked, l.lastProgress.Load()) >= int64(stallTimeout)
	if !stalled || l.trusted || l.noTimeout {
		return false, nil
	}

	// Without this flag, abort would wait for the stalled call.
	l.abandoned.Store(true)
	return false, ErrTooSlow
}
