package wal

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/residedb/reside/persist"
)

// Report describes the contents of a segment. The fields are documented at appendlog.Report.
type Report struct {
	Name     string
	History  string
	Position int64
	Last     int64
	Durable  int64
	Records  int64
	Bytes    int64
	First    int64
	Latest   int64
	Torn     int64
	Damage   *persist.CorruptionError
}

// Verify checks every log segment in from, and returns a report for each. The error is the one that Replay would return
// without Repair. See appendlog.Verify.
func Verify(ctx context.Context, from fs.FS, history string, after int64) ([]Report, error) {
	return verify(ctx, multiFS{from}, history, after)
}

func verify(ctx context.Context, from files, history string, after int64) (reports []Report, err error) {
	all, err := from.names()
	if err != nil {
		return nil, err
	}
	names := segments(all)
	chain, problem := requiredChain(names, history, after)
	for i, n := range names {
		l := link{n, limitOf(names, i)}
		at := slices.IndexFunc(chain, func(l link) bool { return l.fileName == n })
		if at >= 0 {
			l = chain[at]
		}
		r, end, err := examine(ctx, from, l, l.limit == math.MaxInt64, nil)
		if err != nil && (at >= 0 || !errors.Is(err, persist.ErrVersion)) {
			return reports, err
		}
		reports = append(reports, r)
		if at >= 0 && r.Damage != nil && problem == nil {
			problem = r.Damage
		}
		if i+1 < len(names) || err != nil || r.Damage != nil {
			continue
		}
		r, err = examineTailBuffer(from, n, end, nil)
		if err != nil {
			return reports, err
		}
		if r.Records > 0 {
			reports = append(reports, r)
		}
	}
	return reports, problem
}

// requiredChain returns the segments among names that Replay would read for the given history ID and position.
func requiredChain(names []fileName, history string, after int64) ([]link, error) {
	if len(names) == 0 {
		return nil, nil
	}
	last := names[len(names)-1].history
	if history != "" && last != history {
		return nil, persist.ErrHistory
	}
	return chainOf(names, last, after)
}

// limitOf returns the start position of the segment after names[i], or math.MaxInt64 if there is none or it has a
// different history.
func limitOf(names []fileName, i int) int64 {
	if i+1 < len(names) && names[i+1].history == names[i].history {
		return names[i+1].position
	}
	return math.MaxInt64
}

// examineTailBuffer returns a report on the records in the memory-mapped tail buffer that continue lastSegment, or
// a zero Report if there are none. It calls onEntry, if not nil, for every such record.
func examineTailBuffer(from files, lastSegment fileName, end readResult, onEntry func(Entry) error) (report Report, err error) {
	kept, err := recoverTailEntries(from, lastSegment, end)
	if err != nil || len(kept) == 0 {
		return report, err
	}
	report.Name = tailBufferName(lastSegment.history)
	report.History = lastSegment.history
	report.Position = end.last
	report.Last = kept[len(kept)-1].Position
	report.Durable = end.last
	for _, n := range kept {
		report.count(n.Record)
		if onEntry == nil {
			continue
		}
		if err := onEntry(Entry{n.offset, n.size, n.Record}); err != nil {
			return report, err
		}
	}
	report.Bytes, err = sizeOf(from, report.Name)
	return report, err
}

// dumpTailBuffer implements Dump for the tail buffer file with the given history ID.
func dumpTailBuffer(ctx context.Context, from files, history string, each func(Entry) error) (report Report, err error) {
	all, err := from.names()
	if err != nil {
		return report, err
	}
	names := liveSegments(segments(all), history)
	if len(names) == 0 {
		return report, nil
	}
	last := names[len(names)-1]
	_, end, err := examine(ctx, from, link{last, math.MaxInt64}, true, nil)
	if err != nil {
		return report, err
	}
	return examineTailBuffer(from, last, end, each)
}

// Entry is a record and its location in a file.
type Entry struct {
	Offset int64 // byte offset from the start of the file
	Size   int64 // encoded size in bytes
	persist.Record
}

// Dump calls onEntry for every intact record in the named segment, and stops if onEntry returns an error. An Entry
// is valid only during the call. The report describes any torn tail or corruption after the records. O(bytes).
func Dump(ctx context.Context, from fs.FS, name string, onEntry func(Entry) error) (Report, error) {
	n, suffix, ok := parseName(name)
	switch {
	case ok && isTailBuffer(n, suffix):
		return dumpTailBuffer(ctx, multiFS{from}, n.history, onEntry)
	case !ok || suffix != "":
		return Report{}, &fs.PathError{Op: "dump", Path: name, Err: ErrInvalid}
	}
	report, _, err := examine(ctx, multiFS{from}, link{n, math.MaxInt64}, true, onEntry)
	return report, err
}

// examine reads the segment seg and returns a report on it. It calls onEntry, if not nil, for every record. last is
// true if seg is the final segment, which may end in an incomplete write.
func examine(ctx context.Context, from files, seg link, last bool, onEntry func(Entry) error) (report Report, result readResult, err error) {
	report.Name = seg.String()
	report.History = seg.history
	report.Position = seg.position
	report.Last = seg.position

	in, err := openReader(from, seg.fileName)
	if errors.As(err, &report.Damage) {
		report.Bytes, err = sizeOf(from, report.Name)
		return report, result, err
	}
	if err != nil {
		return report, result, err
	}

	in.limit = seg.limit
	in.wantExtents = true
	if err = report.read(ctx, in, onEntry); err == nil {
		result, err = in.conclude(last)
		report.Last = result.last
		report.Durable = result.durable
		report.Torn = result.torn
		report.Damage = result.corruption
	}
	if !last && report.Last == seg.limit {
		report.Durable = report.Last // the next segment begins there
	}
	report.Bytes = in.size
	return report, result, errors.Join(err, in.close())
}

// read adds all records of r to the report and calls onEntry, if not nil, for every record.
func (report *Report) read(ctx context.Context, r *reader, onEntry func(Entry) error) error {
	var b block
	for more := true; more; {
		err := ctx.Err()
		if err == nil {
			more, err = r.read(&b)
		}
		if err != nil {
			return err
		}
		for i, rec := range b.records {
			report.count(rec)
			if onEntry == nil {
				continue
			}
			if err := onEntry(Entry{b.extents[i].offset, b.extents[i].size, rec}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (report *Report) count(r persist.Record) {
	report.Records++
	if report.Records == 1 {
		report.First = r.Clock
	}
	report.Latest = r.Clock
}
