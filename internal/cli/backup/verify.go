package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/persist/snapshot"
)

// VerifyDir verifies the snapshots and the log of the store in dir, and prints a report.
func VerifyDir(ctx context.Context, c *console.Console, dir string) error {
	v, err := datadir.Open(ctx, dir, c)
	if err != nil {
		return err
	}
	defer v.Close()
	report, err := v.Verify(ctx)
	return errors.Join(err, c.Print(report))
}

// VerifyFile verifies the named backup and prints a summary.
func VerifyFile(ctx context.Context, c *console.Console, name string) error {
	in, err := open(c, name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	r, err := snapshot.Verify(ctx, in, snapshot.Options{Name: filepath.Base(name)})
	if err != nil {
		return err
	}
	return c.Print(verifyResult{true, r.About.Position, r.About.Keys, time.UnixMilli(r.About.Clock).UTC()})
}

type verifyResult struct {
	OK       bool      `json:"ok"`
	Position int64     `json:"position"`
	Keys     int64     `json:"keys"`
	Taken    time.Time `json:"taken"`
}

// String returns the position, number of keys and time of the verified backup.
func (v verifyResult) String() string {
	return fmt.Sprintf("all is well: position %d, %d keys, taken %s", v.Position, v.Keys, v.Taken.Format(time.RFC3339))
}
