package table

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/store"
	"github.com/residedb/reside/types/table/internal/storage"
)

// Pauses between two runs of the maintenance. They are in real time, because a test's clock may stand still.
const (
	maintenancePause = 250 * time.Millisecond
	failurePause     = 5 * time.Second
)

// maintenance is the state of a table's background work: reclaiming expired records, and indexing pending ones. A call
// that notices such work starts a goroutine, which ends when the work is done or the store is closed. An idle table
// thus has no goroutine or timer, and needs no Close method.
type maintenance struct {
	nextExpiry atomic.Int64  // the earliest expiration time that a call has seen, or 0
	behind     []atomic.Bool // for each declared index, whether it should catch up
	running    atomic.Bool
	notBefore  atomic.Pointer[time.Time] // nil before the first run
}

// noteExpiry records the results of storage.Tx.Expiry, and has expired records reclaimed.
func (h handle) noteExpiry(next int64, due bool) {
	if h.maintenance.nextExpiry.Load() != next {
		h.maintenance.nextExpiry.Store(next)
	}
	if due {
		h.startMaintenance()
	}
}

// checkExpiry takes the place of noteExpiry after a fast path, which does not read the expiration times.
func (h handle) checkExpiry() {
	if next := h.maintenance.nextExpiry.Load(); next != 0 && next <= h.client.WallMillis() {
		h.startMaintenance()
	}
}

// catchUpLater has the declared index at the given position brought up to date.
func (h handle) catchUpLater(position int) {
	h.maintenance.behind[position].Store(true)
	h.startMaintenance()
}

func (h handle) startMaintenance() {
	m := &h.maintenance
	if at := m.notBefore.Load(); at != nil && time.Now().Before(*at) {
		return
	}
	if m.running.Load() || !m.running.CompareAndSwap(false, true) {
		return
	}

	outside := h
	if h.inTx() {
		outside.target = h.home.WithDB(h.target.DB)
	}
	go h.client.Contained("maintaining a table", func() {
		pause := failurePause
		defer func() { // also after a panic of an index function
			next := time.Now().Add(pause)
			m.notBefore.Store(&next)
			m.running.Store(false)
		}()
		if err := outside.maintain(h.client.Context()); err != nil {
			outside.logFailure(err)
		} else {
			pause = maintenancePause
		}
	})()
}

// maintain does all background work that is due.
func (h handle) maintain(ctx context.Context) error {
	for more := true; more; {
		var err error
		if more, err = h.reclaimPromptly(ctx); err != nil {
			return err
		}
	}
	for position := range h.indexes {
		if !h.maintenance.behind[position].Swap(false) {
			continue
		}
		if err := h.catchUp(ctx, position, storage.Optional); err != nil {
			return err
		}
	}
	return nil
}

// reclaimPromptly is like reclaim, but gives up instead of waiting long for a transaction in this process. New Views
// would have to wait behind it, although the program itself may never write.
func (h handle) reclaimPromptly(ctx context.Context) (more bool, err error) {
	if h.target.Remote == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maintenancePause)
		defer cancel()
	}
	_, more, err = h.reclaim(ctx)
	if err == context.DeadlineExceeded && h.target.Remote == nil {
		return false, nil
	}
	return more, err
}

// logFailure logs a failure of work that no caller has asked for, unless it is normal for a reader or a closed store.
func (h handle) logFailure(err error) {
	isReader := errors.Is(err, store.ErrReplica) || errors.Is(err, store.ErrReadOnly) || storage.Denied(err)
	if isReader || h.client.Context().Err() != nil || errors.Is(err, store.ErrClosed) {
		return
	}
	const message = "table: expired records or indexes cannot be maintained"
	h.client.Log().Emit(message+h.name, slog.LevelWarn, message, "table", h.name, "error", scripterr.ForLog(err))
}
