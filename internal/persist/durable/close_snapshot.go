package durable

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"runtime"
	"strings"
	"time"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist"
)

// This file implements the snapshot that Close takes so that the next Open need not replay the log. The log is already
// durable, so a failure to take it loses nothing. It deletes no history, because a restart often follows a mistake that
// the operator wants to undo. The earlier snapshot and the log remain until the next rewrite.

// The conditions for a snapshot at Close.
const (
	// Replaying a byte of the log takes about twice as long as loading a byte of data from a snapshot. A log of a
	// quarter of the data thus adds half to the time of Open. A short log takes less time than the snapshot's syncs.
	minReplayShare = 4
	minReplayBytes = 1 << 20

	// closeSnapshotTimeout is half of the time that Docker gives a process to stop.
	closeSnapshotTimeout = 5 * time.Second
	// maxCloseSnapshotBytes is the size of the data above which a snapshot would most likely only use up that time.
	maxCloseSnapshotBytes = 2 << 30
)

// closeCreatorSuffix ends the snapshot.Options.Creator of a snapshot that Close has taken.
const closeCreatorSuffix = " (Close)"

// A CloseSnapshotError is the corruption of a snapshot that Close has taken. Restoring a backup is then the wrong
// remedy, because it would lose writes that the log still has.
type CloseSnapshotError struct{ Err error }

// Error returns the cause and the remedy.
func (e *CloseSnapshotError) Error() string {
	return e.Err.Error() + "; Close took this snapshot only to shorten the next start, so move the newest snapshot " +
		"out of the directory to recover from the log, and restore a backup only if that fails"
}

// Unwrap returns Err.
func (e *CloseSnapshotError) Unwrap() error { return e.Err }

// ExplainSnapshotError returns err, the result of reading the newest snapshot, as a *CloseSnapshotError if it is one.
// creator is the snapshot's snapshot.Options.Creator.
func ExplainSnapshotError(err error, creator string) error {
	if errors.Is(err, persist.ErrCorrupt) && strings.HasSuffix(creator, closeCreatorSuffix) {
		return &CloseSnapshotError{err}
	}
	return err
}

// saveForNextOpen takes a snapshot if that clearly shortens the next Open. log must be complete and durable, and the
// journal must have stopped.
func (m *Manager) saveForNextOpen(log persist.Log) {
	if !m.wantsCloseSnapshot() {
		return
	}
	if !m.hasRoomForCloseSnapshot() {
		m.eng.Log().Emit("close", asynclog.Routine, "snapshot at Close skipped: the disk has too little room")
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), closeSnapshotTimeout)
	defer cancel()
	err := m.eng.Contain("snapshot", func() error { return m.takeCloseSnapshot(ctx, log) })
	switch {
	case err == nil:
		m.eng.Log().Emit("close", slog.LevelInfo, "snapshot taken at Close")
	case ctx.Err() != nil:
		m.eng.Log().Emit("close", asynclog.Routine, "snapshot at Close timed out: the next Open replays the log")
	default:
		m.eng.Log().Emit("close", slog.LevelWarn, "snapshot at Close failed: the next Open replays the log", "error", err)
	}
}

func (m *Manager) wantsCloseSnapshot() bool {
	// A custom backend may delete its previous snapshot. Without rewrites, nothing would ever delete the old files.
	config := m.Config()
	if m.space == nil || config.GrowthPercent == 0 || config.NoCloseSnapshot || m.skipsFinalSave() {
		return false
	}

	unsaved := m.journal.readMeter().recorded
	m.withStatus(func(s *status) { unsaved -= s.recorded })
	memory := m.eng.Memory()
	isLong := unsaved >= max(minReplayBytes, memory/minReplayShare)
	return isLong && memory <= maxCloseSnapshotBytes && m.eng.Failure() == nil
}

// hasRoomForCloseSnapshot reports whether another snapshot leaves so much room that the next Open retains the old files.
func (m *Manager) hasRoomForCloseSnapshot() bool {
	free, known := vfs.Free(m.files.fs)
	size := m.eng.Memory() // a snapshot is rarely larger
	after := diskUsage{snapshot: size, log: m.logSize(), free: free - size}
	return !known || !after.needsRewrite()
}

func (m *Manager) takeCloseSnapshot(ctx context.Context, log persist.Log) error {
	// With a segment that starts at the snapshot, Open need not read the earlier ones.
	if err := log.Begin(m.History(), m.journal.durable.Load()); err != nil {
		return err
	}

	// The store's own Directory would delete the earlier snapshots.
	dir := snapdir.New(m.files.fs, snapdir.Options{
		Keep:         math.MaxInt,
		Uncompressed: m.uncompressed.Load(),
		Creator:      runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH + closeCreatorSuffix,
	})
	redundant := m.redundantSnapshot(ctx, dir)
	job := snapshotJob{eng: m.eng, how: fullSpeed, withReplInfo: true, counts: new(counts), onSnapshot: historyFunc(m, nil)}
	if _, err := job.run(ctx, dir); err != nil {
		return err
	}
	if redundant != "" {
		_ = m.files.fs.Remove(redundant) // the next rewrite tries again
	}
	return nil
}

// redundantSnapshot returns the name of the newest snapshot if an earlier Close has taken it, and the log still reaches
// further back. Otherwise it returns "". Such a snapshot adds no history, so each run of a program can replace it.
func (m *Manager) redundantSnapshot(ctx context.Context, dir *snapdir.Directory) string {
	files := completeSnapshots(dir)
	if len(files) == 0 {
		return ""
	}
	newest := files[len(files)-1]
	in, err := dir.OpenFile(ctx, newest.Name)
	if err != nil {
		return ""
	}
	defer func() { _ = in.Close() }()
	if !strings.HasSuffix(in.Creator(), closeCreatorSuffix) || m.logStart() >= newest.Position {
		return ""
	}
	return newest.Name
}
