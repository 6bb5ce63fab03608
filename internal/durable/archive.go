package durable

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/bridge/logaccess"
	"github.com/residedb/reside/persist"
)

// A MonitoredArchive forwards its calls to another archive, and reports that one's failures in the log and in Status.
type MonitoredArchive struct {
	archive persist.Archive
	health  health
	err     atomic.Pointer[error] // of the last call
}

// MonitorArchive returns a MonitoredArchive for a.
func MonitorArchive(a persist.Archive, to *asynclog.Log) *MonitoredArchive {
	return &MonitoredArchive{archive: a, health: health{log: to, component: "log archive"}}
}

// Put implements persist.Archive.
func (m *MonitoredArchive) Put(ctx context.Context, name string, content io.Reader) error {
	err := m.archive.Put(ctx, name, content)
	if ctx.Err() == nil { // otherwise the store is closing
		m.err.Store(&err)
	}
	m.health.record(err)
	return err
}

// lastError returns the result of the last upload. m may be nil.
func (m *MonitoredArchive) lastError() error {
	if m == nil {
		return nil
	}
	if err := m.err.Load(); err != nil {
		return *err
	}
	return nil
}

// closeArchiveTimeout is how long Close waits for the archive.
const closeArchiveTimeout = 5 * time.Second

// archiveLastSegment completes the last segment of log, and waits until the archive has all segments. A failure is only
// logged, because the next Open retries. The journal must have stopped.
func (m *Manager) archiveLastSegment(log persist.Log) {
	files := logaccess.Of(log)
	if files == nil || m.archive == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeArchiveTimeout)
	defer cancel()
	err := m.eng.Contain(logTask, func() error { return log.Begin(m.History(), m.journal.durable.Load()) })
	if err == nil {
		err = files.WaitArchived(ctx)
	}
	if err != nil {
		m.eng.Log().Emit("close archive", slog.LevelWarn, "log archive lacks the last writes: the next Open retries",
			"error", err)
	}
}
