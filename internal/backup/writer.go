package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// Options configure a Writer. See store.Backup.
type Options struct {
	Bucket    persist.Bucket // nil for no backup
	Interval  time.Duration  // how long writes are collected for an upload; must be positive
	Retention time.Duration  // how far back the backup reaches; must be positive
	TakeOver  bool           // an empty directory may continue a backup that was not closed
	Timeout   time.Duration  // how long an empty directory waits for another writer to close the backup
}

// A Source is the store that a Writer copies.
type Source interface {
	// Now returns the store's time in Unix milliseconds.
	Now() int64
	// Databases returns the number of the store's databases.
	Databases() int
	// Sync syncs the log and returns its end. The next write after that end must call Writer.OnWrite.
	Sync() End
	// Read calls apply with batches of the records of history from after+1 to upTo, until apply returns false. It returns
	// persist.ErrGap if the log lacks the next record.
	Read(history string, after, upTo int64, apply func([]persist.Record) bool) error
	// Retain asks the store to keep the log after a position, in place of the last call. It may delete it anyway.
	Retain(history string, after int64)
	// OpenSnapshot opens the newest snapshot. If fresh is set, it first takes one. The store may close the result early.
	OpenSnapshot(ctx context.Context, fresh bool) (*File, error)
	// Fence makes the store reject all further writes with err.
	Fence(err error)
}

// An End is the end of a store's log.
type End struct {
	History   string // of the store's data
	Position  int64  // of the last transaction
	Durable   int64  // of the last transaction on disk
	Suspended bool   // the log takes no records until a snapshot has restarted it
}

// A File is a durable snapshot file.
type File struct {
	io.ReaderAt
	io.Closer
	Size  int64            // in bytes
	About persist.Snapshot // the snapshot's metadata
}

// Timing of a Writer.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second

	// connectTimeout is how long a store with data waits for the bucket before it opens anyway.
	connectTimeout = 5 * time.Second
	// closeTimeout is how long Close waits for the bucket, of which maintenance may take maintenanceTimeout.
	closeTimeout       = 5 * time.Second
	maintenanceTimeout = 2 * time.Second
	// A round that takes stallTimeout is logged, and again after each stallRepeat.
	stallTimeout = 30 * time.Second
	stallRepeat  = time.Minute
)

// logTopic is the topic of the messages about failed uploads.
const logTopic = "backup"

// A Writer copies a store to a bucket. Call Restore or Connect, then Start, and finally Close.
type Writer struct {
	opts     Options
	client   *client
	dir      vfs.FS
	source   Source
	log      *asynclog.Log
	progress progress

	wakeup  chan struct{} // has an element when the next round may be due
	closing chan struct{} // closed by Close
	cancel  context.CancelFunc
	result  chan error // receives the result of the goroutine

	// The goroutine owns these fields, and before Start the caller does.
	marker      marker
	opened      int64 // the position of the directory's data when the store was opened
	claimed     bool
	nextClaim   Entry   // the claim of the last attempt that has failed, or the zero Entry
	head        Entry   // the last confirmed entry
	unconfirmed *upload // the entry after head, if its upload has failed
	batch       batch
	reset       snapshotUpload // for the next reset entry
	maintenance maintenance
}

// NewWriter returns a Writer for the store in dir. It sends no request. The store must not have trimmed its log yet.
func NewWriter(dir vfs.FS, source Source, log *asynclog.Log, opts Options) (*Writer, error) {
	marks, err := readMarker(dir)
	if err != nil {
		return nil, err
	}
	if len(marks) > 0 {
		last := marks.confirmed()
		source.Retain(last.history, last.position)
	}
	return &Writer{
		opts:    opts,
		client:  &client{bucket: opts.Bucket, log: log},
		dir:     dir,
		source:  source,
		log:     log,
		wakeup:  make(chan struct{}, 1),
		closing: make(chan struct{}),
		marker:  marks,
	}, nil
}

// Start begins the uploads.
func (w *Writer) Start() {
	w.progress.assumeBehind(w.source.Now())
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.result = make(chan error, 1)
	go func() {
		err := contain(w.log, func() error { return w.run(ctx) })
		w.stopMaintenance()
		if errors.Is(err, ErrConflict) {
			w.fence(err)
		} else if err != nil && ctx.Err() == nil {
			w.report(err)
			w.progress.stop(err)
		}
		w.result <- err
	}()
}

// OnWrite notifies w of a write at the given time, in Unix milliseconds. It does not block, and calls nothing else.
func (w *Writer) OnWrite(clock int64) {
	w.progress.onWrite(clock)
	w.wake()
}

// Hurry makes w upload the pending writes without waiting for the end of the interval.
func (w *Writer) Hurry() {
	w.progress.hurry()
	w.wake()
}

func (w *Writer) wake() {
	select {
	case w.wakeup <- struct{}{}:
	default: // a wakeup is pending
	}
}

// Status returns the state of the backup.
func (w *Writer) Status() Status { return w.progress.status() }

// Sync waits until the bucket has all writes so far, or ctx is done.
func (w *Writer) Sync(ctx context.Context) error { return w.progress.await(ctx, w.wake) }

// Close uploads the remaining writes and marks the backup as closed. If that fails or takes longer than closeTimeout, it
// returns ErrIncomplete. Calls of Sync that still wait return closed. The store must accept no more writes.
func (w *Writer) Close(closed error) error {
	timeout := time.AfterFunc(closeTimeout, w.cancel)
	close(w.closing)
	err := <-w.result
	timeout.Stop()
	w.cancel()
	w.progress.stop(closed)
	if err == nil {
		return nil
	}

	status := w.Status()
	if errors.Is(err, context.Canceled) {
		err = cmp.Or(status.Err, errCloseTimeout)
	}
	w.log.Emit("backup close", slog.LevelError, "backup was not closed, and may lack the last writes",
		"position", status.Position, "error", err)
	return fmt.Errorf("%w: it ends at position %d, and was not closed: %w", ErrIncomplete, status.Position, err)
}

var errCloseTimeout = asynclog.Errorf("the uploads took longer than %v", closeTimeout)

// run uploads in rounds until w is closed, fenced or canceled.
func (w *Writer) run(ctx context.Context) error {
	// A program that runs only briefly gets its periodic snapshots here.
	w.startMaintenance(ctx, true)
	for !w.isClosing() {
		if err := w.retry(ctx, w.round); err != nil {
			return err
		}
		w.startMaintenance(ctx, !w.isClosing())
		w.awaitRound()
	}

	deadline := time.NewTimer(maintenanceTimeout)
	defer deadline.Stop()
	for {
		if err := w.retry(ctx, w.round); err != nil {
			return err
		}
		w.startMaintenance(ctx, false)
		if !w.maintenance.isRunning() {
			break
		}
		if ended := w.awaitMaintenance(deadline.C); !ended {
			w.stopMaintenance()
			break
		}
	}
	return w.retry(ctx, func(ctx context.Context) error {
		// The round does nothing, unless the last attempt has found that the bucket has changed.
		if err := w.round(ctx); err != nil {
			return err
		}
		return w.appendClose(ctx)
	})
}

func (w *Writer) isClosing() bool {
	select {
	case <-w.closing:
		return true
	default:
		return false
	}
}

// awaitRound waits until a round is due, maintenance has ended, or w is closing.
func (w *Writer) awaitRound() {
	for {
		var due <-chan time.Time
		if at, ok := w.progress.due(w.opts.Interval); ok {
			due = time.After(time.Until(at))
		} else {
			w.batch.release()
		}
		select {
		case <-w.wakeup:
			continue
		case <-due:
		case <-w.closing:
		case result := <-w.maintenance.done:
			w.endMaintenance(result)
		}
		return
	}
}

// retry calls attempt until it succeeds, finds a conflict, or ctx is done. It reports failures and stalls.
func (w *Writer) retry(ctx context.Context, attempt func(context.Context) error) error {
	stopWatching := w.watchForStall()
	defer stopWatching()

	closing := w.closing
	pause := minBackoff
	for {
		err := contain(w.log, func() error { return attempt(ctx) })
		switch {
		case err == nil:
			w.report(nil)
			return nil
		case errors.Is(err, ErrConflict):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case !errors.Is(err, errAgain):
			w.report(err)
		}

		select {
		case <-time.After(pause):
			pause = min(2*pause, maxBackoff)
		case <-closing:
			// A long pause would use up the time of Close.
			closing = nil
			pause = minBackoff
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// watchForStall logs the lag periodically, until stop is called.
func (w *Writer) watchForStall() (stop func()) {
	done := make(chan struct{})
	timer := time.AfterFunc(stallTimeout, func() {
		for {
			status := w.Status()
			w.log.Emit("backup stall", slog.LevelWarn, "backup is behind: recent writes are only on this machine",
				"lag", status.Lag, "position", status.Position)
			select {
			case <-time.After(stallRepeat):
			case <-done:
				return
			}
		}
	})
	return func() {
		timer.Stop()
		close(done)
	}
}

// report records the result of an attempt to upload.
func (w *Writer) report(err error) {
	wasFailing := w.progress.setUploadErr(err)
	if err != nil {
		w.log.Emit(logTopic, asynclog.Retrying, "backup failed, and is retried", "error", err)
	} else if wasFailing {
		w.log.Resolved(logTopic)
		w.log.Emit(logTopic, slog.LevelInfo, "backup works again")
	}
}

// fence stops the store's writes, because they can never reach the backup.
func (w *Writer) fence(err error) {
	w.source.Fence(err)
	w.source.Retain("", 0)
	w.progress.setUploadErr(err)
	w.progress.stop(err)
	w.log.Emit("backup conflict", slog.LevelError, "another store has continued the backup: writes are rejected")
}
