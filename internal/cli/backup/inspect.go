package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/store"
)

// Inspect verifies the store in dir, and prints its files and the number of keys in each database.
func Inspect(ctx context.Context, c *console.Console, dir string) error {
	v, err := datadir.Open(ctx, dir, c)
	if err != nil {
		return err
	}
	defer v.Close()
	result := inspectResult{Databases: map[int]int64{}}
	if result.Report, err = v.Verify(ctx); err == nil {
		err = result.count(ctx, v)
	}
	return errors.Join(err, c.Print(result))
}

type inspectResult struct {
	datadir.Report
	Databases map[int]int64 `json:"databases"` // number of keys, by database
}

// count loads the store and counts the keys of each database. It scans them, so that expired keys are excluded.
func (i *inspectResult) count(ctx context.Context, v *datadir.View) error {
	s, err := v.Load(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	for _, db := range file.InUse(s) {
		for _, err := range s.Select(db).Scan(ctx, store.ScanOptions{Batch: 1000}) {
			if err != nil {
				return err
			}
			i.Databases[db]++
		}
	}
	return nil
}

// String returns one line for each file and each database.
func (i inspectResult) String() string {
	lines := []string{i.Report.String()}
	for _, db := range slices.Sorted(maps.Keys(i.Databases)) {
		lines = append(lines, fmt.Sprintf("database %d: %d keys", db, i.Databases[db]))
	}
	return strings.Join(lines, "\n")
}
