package durable

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/residedb/reside/internal/persist/snapdir"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
)

// fileCheckInterval is the time between checks of the files while the log is written but not synced.
const fileCheckInterval = time.Second

// dataFiles detects that another program has removed or replaced files that a store needs for a restart.
type dataFiles struct {
	fs      vfs.FS       // nil if the store has no directory
	checked atomic.Int64 // time of the last periodic check, in Unix ms

	mu       sync.Mutex
	reported []string // the replaced files that check has seen
}

// check returns vfs.ErrReplaced if the directory or a necessary file is gone. It reports each file only once, because
// the next snapshot makes that file unnecessary.
func (d *dataFiles) check() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	names, err := vfs.Replaced(d.fs)
	if err != nil {
		return err
	}

	for _, name := range names {
		if err == nil && !slices.Contains(d.reported, name) && d.needs(name) {
			err = &fs.PathError{Op: "check", Path: name, Err: vfs.ErrReplaced}
		}
	}
	d.reported = names
	return err
}

// needs reports whether the named file is part of the log or is the newest snapshot.
func (d *dataFiles) needs(name string) bool {
	if !isSnapshot(name) {
		// The log's memory-mapped tail has the name of a segment followed by .tmp.
		return isSegment(strings.TrimSuffix(name, ".tmp"))
	}
	all, _ := d.fs.List()
	return !slices.ContainsFunc(all, func(other string) bool { return isSnapshot(other) && other > name })
}

func isSegment(name string) bool { return strings.HasSuffix(name, ".rlog") }

// logStart returns the position after which the log's files have the records of the current history. It returns
// math.MaxInt64 if there are none.
func (m *Manager) logStart() int64 {
	names, _ := m.files.fs.List()
	start := int64(math.MaxInt64)
	for _, name := range names {
		var number, position int64
		var rest string
		_, err := fmt.Sscanf(name, "log-%d-%d-%s", &number, &position, &rest)
		if err == nil && rest == m.History()+".rlog" {
			start = min(start, position)
		}
	}
	return start
}

func isSnapshot(name string) bool {
	matched, _ := path.Match(snapdir.Pattern, name)
	return matched
}

// checkFiles returns an error if the directory or a necessary file is gone, and treats that as a disk failure. A new
// snapshot then replaces the lost files, provided that the store still has its directory.
func (m *Manager) checkFiles() error {
	err := m.files.check()
	switch {
	case err == nil:
	case m.LogOn():
		m.failLog(err)
	default:
		// Only the first failure schedules a snapshot. Each snapshot calls checkFiles too, so without a directory they
		// would schedule each other forever. The flag must be read before record sets it.
		known := m.health.failing.Load()
		m.health.record(err)
		m.withStatus(func(s *status) {
			s.save.Err = err
			s.rewroteLast = false
			s.lost = true
		})
		if !known && m.Persists() {
			m.SaveNext()
		}
	}
	return err
}

// maxSegments is the number of log segments at which Open rewrites the log. Each run of a program adds a segment,
// however little it writes.
const maxSegments = 32

// limitSegments rewrites the log if it has too many segments. It waits, because the program may exit at once.
func (m *Manager) limitSegments(ctx context.Context) {
	log, ok := m.log.(*wal.Log)
	if !ok || m.files.fs == nil || !m.LogOn() || m.Config().GrowthPercent == 0 {
		return
	}

	// The records before a snapshot that Close has taken count too, although Open has not replayed them.
	if records := m.status.opened - m.logStart(); records < maxSegments/2 {
		return
	}

	names, _ := m.files.fs.List()
	segments := slices.DeleteFunc(names, func(name string) bool { return !isSegment(name) })
	const fullSegment = 32 << 20 // a large log has many segments anyway
	if int64(len(segments)) >= maxSegments+log.Size()/fullSegment && m.Status().LogErr == nil {
		_ = m.SaveWhenIdle(ctx) // Status reports the error
	}
}
