package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/dump"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/cli/records"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// VerifyDir verifies the snapshots, the log and the tables of the store in dir, and prints a report.
func VerifyDir(ctx context.Context, c *console.Console, dir string) error {
	v, err := datadir.Open(ctx, dir, c)
	if err != nil {
		return err
	}
	defer v.Close()
	var result dirResult
	if result.Report, err = v.Verify(ctx); err != nil {
		return errors.Join(err, c.Print(result))
	}

	// Only tables need the data in memory.
	hasTables, err := mayHaveTables(ctx, v)
	if hasTables && err == nil {
		result.Tables, err = verifyTables(ctx, c, v.Load)
	}
	result.OK = err == nil
	return errors.Join(err, c.Print(result))
}

// verifyTables checks the tables in the store that load returns. It also returns an error if one is corrupt.
func verifyTables(
	ctx context.Context, c *console.Console, load func(context.Context) (*store.Store, error),
) ([]records.Report, error) {
	s, err := load(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = s.Close() }()
	reports, err := records.VerifyStore(ctx, c, s)
	return reports, cmp.Or(err, records.Verdict(reports))
}

// withTables returns the lines of the tables, followed by last.
func withTables(tables []records.Report, last string) string {
	var lines []string
	for _, t := range tables {
		lines = append(lines, t.String())
	}
	return strings.Join(append(lines, last), "\n")
}

type dirResult struct {
	datadir.Report
	Tables []records.Report `json:"tables,omitzero"`
}

// String returns the lines of the tables and of the files.
func (r dirResult) String() string { return withTables(r.Tables, r.Report.String()) }

// VerifyFile verifies the named backup and its tables, and prints a summary.
func VerifyFile(ctx context.Context, c *console.Console, name string) error {
	if !file.IsPipe(name) {
		return verifyFile(ctx, c, name)
	}
	in, err := open(c, name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	return in.OnDisk(name, func(path string) error { return verifyFile(ctx, c, path) })
}

// verifyFile is like VerifyFile for a file that can be read again.
func verifyFile(ctx context.Context, c *console.Console, name string) error {
	var r snapshot.Report
	err := readBackup(c, name, func(in io.Reader) (err error) {
		r, err = snapshot.Verify(ctx, in, snapshot.Options{Name: filepath.Base(name)})
		return err
	})
	if err != nil {
		return err
	}
	found := tableSet{}
	if err := readBackup(c, name, func(in io.Reader) error { return found.addSnapshot(ctx, in) }); err != nil {
		return err
	}

	result := verifyResult{Position: r.About.Position, Keys: r.About.Keys, Taken: time.UnixMilli(r.About.Clock).UTC()}
	if len(found) > 0 {
		result.Tables, err = verifyTables(ctx, c, func(ctx context.Context) (*store.Store, error) {
			return (&dump.Options{Console: c}).Load(ctx, name)
		})
	}
	result.OK = err == nil
	return errors.Join(err, c.Print(result))
}

func readBackup(c *console.Console, name string, read func(io.Reader) error) error {
	in, err := open(c, name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	return read(in)
}

type verifyResult struct {
	OK       bool             `json:"ok"`
	Position int64            `json:"position"`
	Keys     int64            `json:"keys"`
	Taken    time.Time        `json:"taken"`
	Tables   []records.Report `json:"tables,omitzero"`
}

// String returns the lines of the tables, and the position, number of keys and time of the backup.
func (v verifyResult) String() string {
	summary := fmt.Sprintf("position %d, %d keys, taken %s", v.Position, v.Keys, v.Taken.Format(time.RFC3339))
	if v.OK {
		summary = "all is well: " + summary
	}
	return withTables(v.Tables, summary)
}
