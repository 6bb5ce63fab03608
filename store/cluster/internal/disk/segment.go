package disk

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/internal/persist/wal"
)

// history is the history ID of every node's log.
const history = "00000000000000000000000000000000"

// A segment is a file of the log.
type segment struct {
	name  string // without filePrefix
	after int64  // the records start after this position
	size  int64
}

func (s segment) file() string { return filePrefix + s.name }

func parseSegment(name string) (s segment, ok bool) {
	const suffix = "-" + history + ".rlog"
	var number int64
	_, err := fmt.Sscanf(name, "log-%d-%d"+suffix, &number, &s.after)
	s.name = name
	return s, err == nil && strings.HasSuffix(name, suffix)
}

func isSegment(file string) bool {
	name, prefixed := strings.CutPrefix(file, filePrefix)
	_, ok := parseSegment(name)
	return prefixed && ok
}

// segmentView is the directory as package wal sees it. It contains only the given segments, and does not let
// wal delete or truncate them, because the manifest decides which segments exist.
type segmentView struct {
	directory
	names   []string
	created string // name of the segment that was created last
	written int64  // bytes written to that segment
	tornAt  int64  // offset of the torn tail that replay found, or 0
}

// openLog returns a log that consists of the given segments. The log starts a new segment only in Begin.
func openLog(d directory, segments []segment) (*wal.Log, *segmentView) {
	v := &segmentView{directory: d}
	for _, s := range segments {
		v.names = append(v.names, s.name)
	}
	return wal.Open(v, wal.Options{SegmentSize: math.MaxInt64, NoMappedTail: true}), v
}

func (v *segmentView) List() ([]string, error) { return v.names, nil }

func (v *segmentView) Create(name string) (vfs.File, error) {
	v.written = 0
	return v.wrap(v.createTemp(filePrefix + name))
}

func (v *segmentView) Open(name string) (vfs.File, error) {
	return v.wrap(v.FS.Open(filePrefix + name))
}

func (v *segmentView) Remove(name string) error {
	if slices.Contains(v.names, name) {
		return nil
	}
	return v.FS.Remove(filePrefix + name)
}

func (v *segmentView) Rename(from, to string) error {
	v.created = to
	return v.publish(filePrefix+from, filePrefix+to)
}

// Sync does nothing, because Rename has synced the directory.
func (v *segmentView) Sync() error { return nil }

func (v *segmentView) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return segmentFile{f, v}, nil
}

// segmentFile is an open file of a segmentView.
type segmentFile struct {
	vfs.File
	view *segmentView
}

func (f segmentFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	f.view.written += int64(n)
	return n, err
}

func (f segmentFile) Truncate(size int64) error {
	// Open must not change a file before all of its checks have passed, so cleanUp truncates it later.
	f.view.tornAt = size
	return nil
}
