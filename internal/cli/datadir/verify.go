package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/residedb/reside/internal/persist/durable"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/appendlog"
	"github.com/residedb/reside/persist/snapshot"
)

// Report is the result of verifying a store's files.
type Report struct {
	OK        bool       `json:"ok"`       // the store can be opened
	Position  int64      `json:"position"` // the position that the store has after recovery
	Snapshots []Snapshot `json:"snapshots"`
	Segments  []Segment  `json:"segments"`
}

// Snapshot describes a verified snapshot file.
type Snapshot struct {
	Name     string `json:"name"`
	Position int64  `json:"position"`
	Keys     int64  `json:"keys"`
	Bytes    int64  `json:"bytes"`
	Problem  string `json:"problem,omitzero"`
}

// Segment describes a verified log segment.
type Segment struct {
	Name    string `json:"name"`
	First   int64  `json:"first"`
	Last    int64  `json:"last"`
	Bytes   int64  `json:"bytes"`
	Torn    int64  `json:"torn"`
	Problem string `json:"problem,omitzero"`
}

// Verify checks the integrity of the snapshots and log segments in v, as store.Verify does for a directory.
func (v *View) Verify(ctx context.Context) (report Report, err error) {
	defer v.Metered("checking")()
	report = Report{Snapshots: []Snapshot{}, Segments: []Segment{}}
	var newest snapshot.Report
	for _, name := range v.Names(Snapshots) {
		in := v.Reader(name)
		newest, err = snapshot.Verify(ctx, in, snapshot.Options{Name: name})
		s := Snapshot{Name: name, Position: newest.About.Position, Keys: newest.About.Keys, Bytes: in.Size()}
		if err != nil {
			s.Problem = err.Error()
		}
		report.Snapshots = append(report.Snapshots, s)
	}
	if err != nil {
		return report, fmt.Errorf("verify the newest snapshot: %w", durable.ExplainSnapshotError(err, newest.Creator))
	}
	segments, err := appendlog.Verify(ctx, v, newest.About.History, newest.About.Position)
	report.OK = err == nil
	report.Position = newest.About.Position
	for _, found := range segments {
		s := Segment{Name: found.Name, First: found.Position + 1, Last: found.Last, Bytes: found.Bytes, Torn: found.Torn}
		if found.Damage != nil {
			s.Problem = found.Damage.Error()
		}
		report.Segments = append(report.Segments, s)
		report.Position = max(report.Position, s.Last)
	}
	return report, err
}

// String returns one line for each file.
func (r Report) String() string {
	var lines []string
	add := func(format string, args ...any) {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf(format, args...), ": "))
	}
	for _, s := range r.Snapshots {
		add("%s  position %d, %d keys, %d bytes: %s", s.Name, s.Position, s.Keys, s.Bytes, s.Problem)
	}
	for _, s := range r.Segments {
		add("%s  positions %d to %d, %d bytes, %d torn at the end: %s", s.Name, s.First, s.Last, s.Bytes, s.Torn, s.Problem)
	}
	if warning := r.Warning(); warning != "" {
		add("%s", warning)
	} else if r.OK {
		add("all is well, up to position %d", r.Position)
	}
	return strings.Join(lines, "\n")
}

// Warning describes the first problem in a file that is needed only for earlier moments. It returns "" if there is
// none, or if the store cannot be opened.
func (r Report) Warning() string {
	var problem string
	for _, s := range r.Snapshots {
		problem = cmp.Or(problem, s.Problem)
	}
	for _, s := range r.Segments {
		problem = cmp.Or(problem, s.Problem)
	}
	if !r.OK || problem == "" {
		return ""
	}
	return fmt.Sprintf("warning: the data is intact, up to position %d, but reside past may not reach every earlier "+
		"moment: %s", r.Position, problem)
}

// IsCorruption reports whether err is about corrupt, missing or mismatched data, as opposed to an I/O error.
func IsCorruption(err error) bool {
	return errors.Is(err, persist.ErrCorrupt) || errors.Is(err, persist.ErrGap) || errors.Is(err, persist.ErrHistory)
}
