package backup

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"time"
)

// This file shows other stores that a Writer is alive while it appends no entries.

// takeoverDelay returns how long a backup must be silent before its writer counts as lost. interval is the writer's, in
// milliseconds. The margin exceeds maxBackoff, so that a writer that has just failed is seen to recover.
func takeoverDelay(interval int64) time.Duration {
	const margin = maxBackoff + 2*time.Second
	longest := time.Minute.Milliseconds()
	return min(3*time.Duration(min(interval, longest))*time.Millisecond+margin, time.Minute)
}

// needsHeartbeats reports whether w must not look lost.
func (w *Writer) needsHeartbeats() bool {
	return w.opts.TakeOver || w.Status().Lag > 0 || w.uploading.Load()
}

// sendHeartbeats creates an empty object after each period without an entry, until ctx is done. It has a goroutine and
// a timeout of its own, so that neither a long upload nor a backoff nor a hung request silences the writer. For the
// same reason it is the one to log a stall.
func (w *Writer) sendHeartbeats(ctx context.Context) {
	period := takeoverDelay(w.opts.Interval.Milliseconds()) / 4
	var warned time.Time
	for number := int64(1); ; number++ {
		for !w.needsHeartbeats() {
			select {
			case <-w.busy:
			case <-ctx.Done():
				return
			}
		}
		before := w.Status().Position
		if !sleep(ctx, period) {
			return
		}
		status := w.Status()
		if status.Lag-w.opts.Interval >= stallTimeout && time.Since(warned) >= stallRepeat {
			warned = time.Now()
			w.log.Emit("backup stall", slog.LevelWarn, "backup is behind: recent writes are only on this machine",
				"lag", status.Lag, "position", status.Position)
		}
		if status.Position != before || !w.needsHeartbeats() {
			continue
		}

		limited, cancel := context.WithTimeout(ctx, 2*period)
		w.sendHeartbeat(limited, objectName(heartbeatPrefix, number, w.id))
		cancel()

		// An idle store that was displaced while it could not reach the bucket must learn that before its next write.
		if w.Status().Lag == 0 {
			w.Hurry()
		}
	}
}

// sendHeartbeat replaces the earlier heartbeats with the named one. It ignores errors, because the rounds report them.
func (w *Writer) sendHeartbeat(ctx context.Context, name string) {
	if err := w.client.create(ctx, name, bytes.NewReader(nil), 0); err != nil {
		w.heartbeats = nil // the object may exist, which only a listing shows
		return
	}
	if w.heartbeats == nil {
		w.heartbeats, _ = w.client.list(ctx, heartbeatPrefix, "", parseHeartbeatName)
	}
	w.heartbeats = slices.DeleteFunc(w.heartbeats, func(old string) bool {
		return old == name || w.client.delete(ctx, old) == nil
	})
	w.heartbeats = append(w.heartbeats, name)
}
