package durable

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// health tells the logger when the log, its archive or the place for snapshots fails and gets well.
type health struct {
	to  *asynclog.Log
	of  string
	ill atomic.Bool
}

// note hears how an attempt has gone. One that was called off says nothing of the disk.
func (h *health) note(err error) {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, engine.ErrClosed):
	case err == nil && h.ill.Swap(false):
		h.to.Tell(h.of, slog.LevelInfo, h.of+" works again")
	case err != nil && !h.ill.Swap(true):
		h.to.Tell(h.of, slog.LevelError, h.of+" failed", "error", err)
	}
}

// Reporting is an archive of whose health a logger hears. Both may be nil.
func Reporting(a persist.Archive, to *asynclog.Log) persist.Archive {
	if a == nil || to == nil {
		return a
	}
	return &reporting{a, health{to: to, of: "archive"}}
}

type reporting struct {
	archive persist.Archive
	health  health
}

func (r *reporting) Put(ctx context.Context, name string, content io.Reader) error {
	err := r.archive.Put(ctx, name, content)
	r.health.note(err)
	return err
}

// tellUnfinished names the snapshots that a crash has left half written, before they are removed.
func (k *Keeper) tellUnfinished() {
	dir, ok := k.snaps.(*snapshot.Directory)
	if !ok || k.eng.Log() == nil {
		return
	}
	files, _ := dir.List() // the opening meets the same error
	for _, f := range files {
		if f.Unfinished {
			k.eng.Log().Tell("unfinished", slog.LevelWarn, "unfinished snapshot passed over", "file", f.Name, "bytes", f.Size)
		}
	}
}

// tellFound says what the store was opened with.
func (k *Keeper) tellFound(took time.Duration) {
	to, log := k.eng.Log(), k.found.Log
	if to == nil {
		return
	}
	for _, d := range log.Repaired { // its reason may quote a key
		to.Tell("repair", slog.LevelError, "damaged log repaired", "file", d.File, "offset", d.Offset, "dropped_bytes", d.Dropped)
	}
	if log.Torn > 0 {
		to.Tell("recovery", slog.LevelWarn, "torn end of log cut off", "bytes", log.Torn, "first_lost_position", log.Lost)
	}
	var keys int64
	if s := k.found.Snapshot; s != nil {
		keys = s.Keys
	}
	to.Tell("recovery", slog.LevelInfo, "store opened", "snapshot_keys", keys, "log_records", log.Records, "position", k.status.opened, "took", took)
}
