package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// This file decides when a directory may continue a backup whose last writer has not closed it.

// pollInterval is the time between checks of a backup that another store may be writing.
const pollInterval = 500 * time.Millisecond

// A watch observes a backup for signs of a running writer.
type watch struct {
	deadline time.Time // until when to wait for a running writer to close the backup
	onPoll   func()    // called when the bucket has answered; may be nil

	head       Entry
	heartbeats []string
	polled     time.Time     // when the last poll ended
	latency    time.Duration // of that poll
	quiet      time.Duration // for how long the bucket has been reachable and unchanged
	changes    int           // number of polls that have found a change
}

// poll updates v. It ignores w's own heartbeats.
func (w *Writer) poll(ctx context.Context, v *watch) error {
	began := time.Now()
	head := v.head

	// Listing the entries may take long, so it is repeated only if there is a new one.
	var err error
	if head.Sequence != 0 {
		_, err = w.client.header(ctx, head.Sequence+1)
	}
	if !errors.Is(err, errMissing) {
		head, err = w.client.head(ctx)
		if err != nil {
			return err
		}
	}
	heartbeats, err := w.client.list(ctx, heartbeatPrefix, "", parseHeartbeatName)
	if err != nil {
		return err
	}
	heartbeats = slices.DeleteFunc(heartbeats, func(name string) bool { return strings.HasSuffix(name, w.id) })

	isNew := func(name string) bool { return !slices.Contains(v.heartbeats, name) }
	switch {
	case v.polled.IsZero():
	case head.ID != v.head.ID || slices.ContainsFunc(heartbeats, isNew):
		v.changes++
		v.quiet = 0
	case time.Since(began) > 2*v.latency+maxBackoff/2:
		v.quiet = 0 // the outage may have silenced the writer too
	default:
		v.quiet += min(time.Since(v.polled), 2*pollInterval)
	}
	v.head = head
	v.heartbeats = heartbeats
	v.polled = time.Now()
	v.latency = v.polled.Sub(began)
	if v.onPoll != nil {
		v.onPoll()
	}
	return nil
}

// awaitRelease returns once w may append a claim to v.head, or with an *InUseError if its writer may be running. It calls
// check for each new head, and returns its error.
func (w *Writer) awaitRelease(ctx context.Context, v *watch, check func(*Entry) error) error {
	for {
		before := v.head.ID
		if err := w.poll(ctx, v); err != nil || v.head.Sequence == 0 {
			return err
		}
		if v.head.ID != before {
			if err := check(&v.head); err != nil {
				return err
			}
		}
		rel, _ := w.marker.find(&v.head)
		if v.head.Kind == KindClose || rel == sameMount {
			return nil
		}

		// A store that is already serving must not go on for long while another one may be doing the same.
		mayTakeOver := rel == sameVolume || (w.opts.TakeOver && !w.isServing())
		if mayTakeOver && v.quiet >= takeoverDelay(v.head.Interval) {
			return nil
		}

		// One change may be the late request of a writer that is lost. A writer that was active may have died since, so
		// watching goes on until its next change.
		inUse := &InUseError{Written: time.UnixMilli(v.head.Time), Active: v.changes > 0}
		isAlive := v.changes > 1 && v.quiet == 0
		if (isAlive || !mayTakeOver) && !time.Now().Before(v.deadline) {
			return inUse
		}
		if v.changes == 0 && v.quiet == 0 {
			w.log.Emit("backup wait", slog.LevelInfo, "the backup was not closed: waiting until its writer has stopped")
		}
		if !sleep(ctx, pollInterval) {
			return fmt.Errorf("%w: %w", ctx.Err(), inUse)
		}
	}
}
