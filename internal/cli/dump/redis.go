package dump

import (
	"context"
	"fmt"
	"io"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist/rdb"
	"github.com/residedb/reside/store"
)

// selection returns the Match and Type options as a store.Selection.
func (o *Options) selection() store.Selection {
	s := store.Selection{Match: o.Match}
	if o.Type != "" {
		s.Types = []store.Type{store.Type(o.Type)}
	}
	return s
}

// importDump imports the RDB file in r into s, and reports any skipped data.
func (o *Options) importDump(ctx context.Context, s *store.Store, r io.Reader) error {
	report, err := s.Import(ctx, r, store.ImportOptions{Selection: o.selection(), Skip: o.Skip, Replace: true})
	if err == nil {
		o.noteSkipped(report.Report)
	}
	return err
}

// noteSkipped prints a warning for each kind of data that an import or export skipped, and for a newer format.
func (o *Options) noteSkipped(report rdb.Report) {
	for _, skipped := range report.Skipped {
		note := "left out: " + skipped.What
		if skipped.Key != "" {
			note += fmt.Sprintf(", key %q of database %d", skipped.Key, skipped.DB)
		}
		if skipped.Module != "" {
			note += " (" + skipped.Module + ")"
		}
		o.Notef("%s", note)
	}
	if report.Newer {
		o.Notef("the file has RDB version %d, which is newer than this program knows; it has only known types", report.Version)
	}
	o.noteCount(report.SkippedMore, "more of this kind")
	o.noteCount(report.Expired, "expired keys")
	o.noteCount(report.Empty, "empty keys")
	o.noteCount(report.Uses, "idle times and use counts")
	if report.Unchecked {
		o.Notef("the file has no checksum: corruption cannot be detected")
	}
}

// noteCount prints a warning that n items of the given description were skipped. It does nothing if n is 0.
func (o *Options) noteCount(n int64, description string) {
	if n > 0 {
		o.Notef("left out: %d %s", n, description)
	}
}

// exportDump writes the selected keys of s to w as an RDB file.
func (o *Options) exportDump(ctx context.Context, s *store.Store, w io.Writer) error {
	if o.RDBVersion == 9 {
		o.noteCount(int64(len(bridge.Engine(s).Libraries())), "function libraries, which need RDB version 10")
	}
	m := o.Meter("writing", file.Keys(s))
	defer m.End()
	report, err := s.Export(ctx, w, store.ExportOptions{
		Selection: o.selection(), Version: o.RDBVersion, Compress: true,
		Progress: func(r rdb.Report) { m.Set(r.Keys) },
	})
	o.noteSkipped(report)
	if needs := map[int]string{13: "8.6", 14: "8.8"}[report.MinVersion]; needs != "" && o.RDBVersion == 0 {
		o.Notef("the file has streams that need Redis %s or later; use --rdb-version for an older server", needs)
	}
	return err
}
