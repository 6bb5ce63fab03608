package durable

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/persist/snapdir"
)

// health logs when a component (the log, the snapshot backend or the disk) fails and when it recovers.
type health struct {
	log       *asynclog.Log
	failed    string // the message for a failure, and the topic of both messages
	recovered string // the message for the recovery
	failing   atomic.Bool
}

// record takes the result of an operation, and logs a message if the component has just failed or recovered. It
// ignores canceled operations.
func (h *health) record(err error) {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, engine.ErrClosed):
	case err == nil:
		if wasFailing := h.failing.Swap(false); wasFailing {
			h.log.Emit(h.failed, slog.LevelInfo, h.recovered)
		}
	default:
		if wasFailing := h.failing.Swap(true); !wasFailing {
			h.log.Emit(h.failed, slog.LevelError, h.failed, "error", err)
		}
	}
}

// logUnfinished logs the incomplete snapshot files left by a crash, before they are removed.
func (m *Manager) logUnfinished() {
	dir, ok := m.snaps.(*snapdir.Directory)
	if !ok || !m.eng.Log().Enabled(asynclog.Routine) {
		return
	}
	files, _ := dir.List() // recovery reports the same error
	for _, f := range files {
		if f.Unfinished {
			m.eng.Log().Emit("unfinished", asynclog.Routine, "incomplete snapshot file ignored", "file", f.Name, "bytes", f.Size)
		}
	}
}

// logRecovery logs what Open loaded, and any repair or truncation of the log.
func (m *Manager) logRecovery(took time.Duration) {
	logger := m.eng.Log()
	log := m.found.Log
	if logger == nil {
		return
	}

	for _, d := range log.Repaired { // Reason is not logged because it may quote a key
		logger.Emit("repair", slog.LevelError, "corrupt append-only log truncated",
			"file", d.File, "offset", d.Offset, "dropped_bytes", d.Dropped)
	}
	if log.Torn > 0 {
		logger.Emit("recovery", asynclog.Routine, "incomplete write removed from the append-only log",
			"bytes", log.Torn, "first_lost_position", log.Lost)
	}

	var keys int64
	if s := m.found.Snapshot; s != nil {
		keys = s.Keys
	}
	logger.Emit("recovery", slog.LevelInfo, "store opened",
		"snapshot_keys", keys, "log_records", log.Records, "position", m.status.opened, "took", took)
}
