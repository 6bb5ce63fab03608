package table

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/residedb/reside/internal/base/clocks"
	"github.com/residedb/reside/internal/bridge/scripterr"
	"github.com/residedb/reside/internal/table/storage"
	"github.com/residedb/reside/store"
)

// The shortest pauses between two runs of the maintenance.
const (
	maintenancePause = 250 * time.Millisecond
	failurePause     = 5 * time.Second
)

// maintenance is the state of a table's background work: reclaiming expired records, and indexing pending ones. It runs
// in a goroutine, which a call or a timer starts and which ends when the work is done. The timer does not keep the table
// alive, so a table needs no Close method.
type maintenance struct {
	nextExpiry atomic.Int64  // the earliest expiration time that a call has seen, or 0
	behind     []atomic.Bool // for each declared index, whether it should catch up
	scheduled  atomic.Int64  // the expiration time for which the timer is set, or 0

	running   atomic.Bool
	notBefore atomic.Pointer[time.Time] // for calls, in real time because a test's clock may stand still; may be nil

	mu     sync.Mutex
	timer  clocks.Timer // nil if none is set
	skew   int64        // how far the clock of the TTLs is ahead of the client's, in milliseconds
	failed bool         // the last run has failed, as it does on a replica, so only a call starts the next
}

// noteExpiry records the results of storage.Tx.Expiry, and has the records reclaimed that have expired or will.
func (h handle) noteExpiry(next, now int64) {
	m := &h.maintenance
	if m.nextExpiry.Load() != next {
		m.nextExpiry.Store(next)
	}
	if next == 0 || now == 0 {
		return
	}
	if next <= now {
		h.startMaintenance()
	}
	if scheduled := m.scheduled.Load(); scheduled == 0 || next < scheduled {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.skew = now - h.client.Now()
		h.schedule(next)
	}
}

// checkExpiry takes the place of noteExpiry after a fast path, which does not read the expiration times. It matters
// only after a failure, when no timer is set.
func (h handle) checkExpiry() {
	if next := h.maintenance.nextExpiry.Load(); next != 0 && next <= h.client.WallMillis() {
		h.startMaintenance()
	}
}

// schedule sets the timer for an index that is behind, or else for the expiration time next, which may be 0 for none.
// The caller must hold the mutex.
func (t *table) schedule(next int64) {
	m := &t.maintenance
	m.scheduled.Store(next)
	if m.timer != nil {
		m.timer.Stop()
		m.timer = nil
	}
	soon := t.client.Now() + maintenancePause.Milliseconds()
	switch {
	case m.failed:
	case m.anyBehind():
		t.setTimer(soon)
	case next != 0:
		t.setTimer(max(next-m.skew, soon))
	}
}

func (m *maintenance) anyBehind() bool {
	for i := range m.behind {
		if m.behind[i].Load() {
			return true
		}
	}
	return false
}

// setTimer has the maintenance run at the given time of the client's clock. The caller must hold the mutex.
func (t *table) setTimer(at int64) {
	ref := weak.Make(t)
	var timer clocks.Timer
	timer = t.client.At(at, t.client.Contained("maintaining a table", func() {
		t := ref.Value()
		if t == nil || t.client.Err() != nil {
			return
		}
		m := &t.maintenance
		m.mu.Lock()
		defer m.mu.Unlock()
		switch {
		case m.timer != timer: // it has been replaced
		case t.client.Now() < at:
			t.setTimer(at)
		default:
			handle{t, t.home, nil}.startMaintenanceNow()
		}
	}))
	t.maintenance.timer = timer
}

// catchUpLater has the declared index at the given position brought up to date.
func (h handle) catchUpLater(position int) {
	m := &h.maintenance
	if !m.behind[position].Swap(true) {
		// No run starts now if one is in progress or has just ended, and no later call may come.
		m.mu.Lock()
		defer m.mu.Unlock()
		h.schedule(m.nextExpiry.Load())
	}
	h.startMaintenance()
}

func (h handle) startMaintenance() {
	if at := h.maintenance.notBefore.Load(); at == nil || !time.Now().Before(*at) {
		h.startMaintenanceNow()
	}
}

func (h handle) startMaintenanceNow() {
	m := &h.maintenance
	if m.running.Load() || !m.running.CompareAndSwap(false, true) {
		return
	}
	outside := h.outsideTx()
	go h.client.Contained("maintaining a table", func() {
		failed := true
		defer func() { outside.endMaintenance(failed) }() // also after a panic of an index function
		err := outside.maintain(h.client.Context())
		failed = err != nil
		if failed {
			outside.logFailure(err)
		}
	})()
}

func (t *table) endMaintenance(failed bool) {
	m := &t.maintenance
	pause := maintenancePause
	if failed {
		pause = failurePause
	}
	notBefore := time.Now().Add(pause)
	m.notBefore.Store(&notBefore)

	// A timer that has fired during this run has started nothing, so it is always set again. running is cleared first,
	// or the new timer could be lost in the same way.
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running.Store(false)
	m.failed = failed
	t.schedule(m.nextExpiry.Load())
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
		if !h.maintenance.behind[position].Swap(false) || h.checkFunction(position) != nil {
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
	if h.home.Handles.Reclaimer.Paused() {
		return false, nil
	}
	if h.target.Remote == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maintenancePause)
		defer cancel()
	}
	_, more, err = h.reclaim(ctx)
	diskIsSlow := ctx.Err() != nil && errors.Is(err, store.ErrNotDurable)
	timedOut := diskIsSlow || errors.Is(err, context.DeadlineExceeded)
	if timedOut && h.target.Remote == nil {
		return false, nil
	}
	return more, err
}

// isReader reports whether err means that the process may only read the table.
func isReader(err error) bool {
	return errors.Is(err, store.ErrReplica) || errors.Is(err, store.ErrReadOnly) || storage.Denied(err)
}

// logFailure logs a failure of work that no caller has asked for, unless it is normal for a reader or a closed store.
func (h handle) logFailure(err error) {
	if isReader(err) || h.client.Context().Err() != nil || errors.Is(err, store.ErrClosed) {
		return
	}
	const message = "table: expired records or indexes cannot be maintained"
	h.client.Log().Emit(message+h.name, slog.LevelWarn, message, "table", h.name, "error", scripterr.ForLog(err))
}
