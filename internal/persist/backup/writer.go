package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// Options configure a Writer. See store.Backup.
type Options struct {
	Bucket    persist.Bucket // nil for no backup
	Interval  time.Duration  // how long writes are collected for an upload; must be positive
	Retention time.Duration  // how far back the backup reaches; must be positive
	TakeOver  bool           // another directory may continue a backup that was not closed; enables heartbeats
	Timeout   time.Duration  // how long to wait for another writer to close the backup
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
	History     string // of the store's data
	Position    int64  // of the last transaction
	Durable     int64  // of the last transaction on disk
	Expirations int64  // number of transactions since the store was opened that have only expired keys
	Suspended   bool   // the log takes no records until a snapshot has restarted it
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
	// connectTimeout is how long a store with data waits for the bucket before it opens anyway.
	connectTimeout = 5 * time.Second
	// closeTimeout is how long Close waits for the bucket, of which maintenance may take maintenanceTimeout.
	closeTimeout       = 5 * time.Second
	maintenanceTimeout = 2 * time.Second
	// An upload that is late by stallTimeout is logged, and again after each stallRepeat.
	stallTimeout = 30 * time.Second
	stallRepeat  = time.Minute
	// outageTimeout is how long uploads must fail before the bucket counts as broken.
	outageTimeout = 30 * time.Second
)

// logTopic is the topic of the messages about failed uploads.
const logTopic = "backup"

// A Writer copies a store to a bucket. Call Restore or Connect, then Start, and finally Close.
type Writer struct {
	id       string // random; names the heartbeats
	opts     Options
	client   *client
	dir      vfs.FS
	source   Source
	log      *asynclog.Log
	lastLoss atomic.Int64 // in Unix ms; see LastLoss
	progress progress

	wakeup  chan struct{} // has an element when the next round may be due
	busy    chan struct{} // has an element when heartbeats may have become necessary
	closing chan struct{} // closed by Close
	cancel  context.CancelFunc
	result  chan error // receives the result of the goroutine

	closeTimer *time.Timer // set by Close before it closes closing
	closeBy    time.Time   // when closeTimer fires

	uploading  atomic.Bool // a snapshot is being uploaded
	heartbeats []string    // those in the bucket, or nil if unknown; owned by sendHeartbeats

	// The goroutine owns these fields, and before Start the caller does.
	marker      marker
	opened      int64 // the position of the directory's data when the store was opened
	hasData     bool  // the directory has data, so that it needs no restore
	claimed     bool
	isVisitor   bool      // the backup has come from another directory, and the store has not written since
	nextClaim   Entry     // the claim of the last attempt that has failed, or the zero Entry
	head        Entry     // the last confirmed entry, or the one before nextClaim
	headSeen    time.Time // when it was first seen
	unconfirmed *upload   // the entry after head, if its upload has failed
	batch       batch
	reset       snapshotUpload // for the next reset entry
	maintenance maintenance
}

// NewWriter returns a Writer for the store in dir. It sends no request. The store must not have trimmed its log yet.
func NewWriter(dir vfs.FS, source Source, log *asynclog.Log, opts Options) (*Writer, error) {
	m, err := readMarker(dir)
	if err != nil {
		return nil, err
	}
	if len(m.marks) > 0 {
		last := m.confirmed()
		source.Retain(last.history, last.position)
	}
	return &Writer{
		id:      newID(),
		opts:    opts,
		client:  &client{bucket: opts.Bucket, log: log, retries: true},
		dir:     dir,
		source:  source,
		log:     log,
		wakeup:  make(chan struct{}, 1),
		busy:    make(chan struct{}, 1),
		closing: make(chan struct{}),
		marker:  m,
	}, nil
}

// Start begins the uploads.
func (w *Writer) Start() {
	w.progress.assumeBehind(w.source.Now())
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.result = make(chan error, 1)
	w.client = &client{bucket: w.opts.Bucket, log: w.log}
	go func() {
		var heartbeats sync.WaitGroup
		alive, stopHeartbeats := context.WithCancel(ctx)
		heartbeats.Go(func() { w.sendHeartbeats(alive) })
		err := contain(w.log, func() error { return w.run(ctx) })
		stopHeartbeats()
		w.stopMaintenance()
		if errors.Is(err, ErrConflict) {
			w.fence(err)
		} else if err != nil && ctx.Err() == nil {
			w.report(err)
			w.progress.stop(err)
		}
		heartbeats.Wait()
		for _, name := range w.heartbeats {
			_ = w.client.delete(ctx, name) // otherwise the next writer's first heartbeat does
		}
		w.result <- err
	}()
}

// isServing reports whether the store may have accepted writes.
func (w *Writer) isServing() bool { return w.cancel != nil }

// OnWrite notifies w of a write at the given time, in Unix milliseconds. It does not block, and calls nothing else.
func (w *Writer) OnWrite(clock int64) {
	w.progress.onWrite(clock)
	w.wake()
}

// Hurry makes w upload the pending writes and check the backup, without waiting for the end of the interval.
func (w *Writer) Hurry() {
	w.progress.requestCheck()
	w.wake()
}

func (w *Writer) wake() {
	signal(w.wakeup)
	signal(w.busy)
}

// signal adds an element to c, unless it has one.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Status returns the state of the backup.
func (w *Writer) Status() Status { return w.progress.status() }

// IsBroken reports whether the uploads keep failing. A slow bucket is not broken, and one that hangs is after a timeout.
func (w *Writer) IsBroken() bool { return w.progress.hasFailedFor(outageTimeout) }

// LastLoss returns when w last found that the bucket had lost objects, or the Unix epoch. Status does not report that,
// because w uploads the current data again.
func (w *Writer) LastLoss() time.Time { return time.UnixMilli(w.lastLoss.Load()) }

func (w *Writer) noteLoss() { w.lastLoss.Store(time.Now().UnixMilli()) }

// Sync waits until the bucket has all writes so far, or ctx is done.
func (w *Writer) Sync(ctx context.Context) error { return w.progress.await(ctx, w.wake) }

// Close uploads the remaining writes and marks the backup as closed. If that fails or takes longer than closeTimeout, it
// returns ErrIncomplete; see pauseTimeout for the exceptions. Calls of Sync that still wait return closed. The store
// must accept no more writes.
func (w *Writer) Close(closed error) error {
	w.closeTimer = time.AfterFunc(closeTimeout, w.cancel)
	w.closeBy = time.Now().Add(closeTimeout)
	close(w.closing)
	err := <-w.result
	w.closeTimer.Stop()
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

// pauseTimeout stops the timeout of Close until resume is called. It is for steps whose duration depends on the size of
// the backup, and that follow a request that has succeeded. Their own requests still have timeouts.
func (w *Writer) pauseTimeout() (resume func()) {
	if !w.isClosing() || !w.closeTimer.Stop() {
		return func() {}
	}
	left := time.Until(w.closeBy)
	return func() {
		w.closeBy = time.Now().Add(left)
		w.closeTimer.Reset(left)
	}
}

// run uploads in rounds until w is closed, fenced or canceled.
func (w *Writer) run(ctx context.Context) error {
	for !w.isClosing() {
		if err := w.retry(ctx, w.round); err != nil {
			return err
		}
		w.startMaintenance(ctx, !w.isClosing())
		w.awaitRound(ctx)
	}

	w.progress.requestCheck()
	if err := w.retry(ctx, w.round); err != nil {
		return err
	}

	// A program whose runs are all shorter than a snapshot would otherwise never get one, nor delete anything.
	if w.snapshotAge() >= 2*w.snapshotPeriod() || w.head.Weight >= 2*w.head.maxWeight() {
		w.finishSnapshot(ctx)
	}
	deadline := time.After(maintenanceTimeout)
	for {
		if err := w.retry(ctx, w.round); err != nil {
			return err
		}
		w.startMaintenance(ctx, false)
		if ended := w.awaitMaintenance(ctx, deadline); !ended {
			break
		}
	}
	w.stopMaintenance()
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
func (w *Writer) awaitRound(ctx context.Context) {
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
			w.endMaintenance(ctx, result)
		}
		return
	}
}

// retry calls attempt until it succeeds, finds a conflict, or ctx is done. It reports failures.
func (w *Writer) retry(ctx context.Context, attempt func(context.Context) error) error {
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
		case w.makeRoom(ctx, err, pause == maxBackoff):
			continue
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
	w.markDisplaced()
	w.source.Retain("", 0)
	w.progress.setUploadErr(err)
	w.progress.stop(err)
	w.log.Emit("backup conflict", slog.LevelError, "another store has continued the backup: writes are rejected")
}
