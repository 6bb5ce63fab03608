// Package check checks and repairs Redis append-only files (AOF) and the log of a Reside store.
package check

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/persist/vfs"
)

// Result is the outcome of Check or Fix.
type Result struct {
	OK      bool     `json:"ok"`      // the data is intact, or has been repaired
	Records int64    `json:"records"` // number of complete commands or transactions
	Problem string   `json:"problem,omitzero"`
	File    string   `json:"file,omitzero"`    // the file that Fix truncates; empty if truncation cannot help
	Offset  int64    `json:"offset"`           // the offset at which Fix truncates File
	Kept    []string `json:"kept,omitzero"`    // files that hold the removed data
	Warning string   `json:"warning,omitzero"` // a problem that affects only earlier states of a store

	hasRemedy bool // Problem says what to do
}

// String describes the result in one or two lines.
func (r Result) String() string {
	switch {
	case r.Kept != nil:
		return fmt.Sprintf("%s\nfixed: %s was cut at offset %d, and the rest is kept in %s", r.Problem, r.File, r.Offset, strings.Join(r.Kept, ", "))
	case r.OK && r.Warning != "":
		return r.Warning
	case r.hasRemedy:
		return r.Problem
	case r.OK:
		return fmt.Sprintf("all is well: %d records", r.Records)
	case r.File == "":
		return r.Problem + "\ntruncation cannot repair this file: restore it from a backup"
	}
	return fmt.Sprintf("%s\nreside fix would cut %s at offset %d, behind %d records", r.Problem, r.File, r.Offset, r.Records)
}

// Check reads the AOF or store at path without modifying it, and prints the result. A torn tail counts as
// corruption.
func Check(ctx context.Context, c *console.Console, path string) (err error) {
	var r Result
	if datadir.IsStore(path) {
		r, err = Store(ctx, c, path)
	} else if err = datadir.CheckAOF(path); err == nil {
		err = withPlainFile(c, path, func(path string) error {
			r, err = checkRedis(ctx, c, path, time.Time{})
			return err
		})
	}
	return printResult(c, r, err)
}

// Fix truncates the AOF or log at path at the first corruption, and saves the removed data in files next to it. If
// until is not zero, Fix also removes the commands of a Redis AOF that were written after that time.
func Fix(ctx context.Context, c *console.Console, path string, until time.Time) (err error) {
	var r Result
	switch {
	case !datadir.IsStore(path):
		if err = datadir.CheckAOF(path); err == nil {
			r, err = fixRedis(ctx, c, path, until)
		}
	case until.IsZero():
		r, err = fixStore(ctx, c, path)
	default:
		err = console.UsageError("--until applies only to a Redis AOF; for a Reside store use reside past")
	}
	return printResult(c, r, err)
}

func printResult(c *console.Console, r Result, err error) error {
	if err == nil {
		err = c.Print(r)
	}
	if err == nil && !r.OK {
		err = console.AnswerError("the data is corrupt")
	}
	return err
}

// saveTail copies the file at path, from offset to its end, to a new file in the same directory. It returns the new
// file's path and the offset at which the copy ended.
func saveTail(path string, offset int64) (kept string, end int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = f.Close() }()
	kept = path + ".cut"
	for i := 2; exists(kept); i++ {
		kept = fmt.Sprintf("%s.cut%d", path, i)
	}
	err = vfs.ReplaceFile(kept, func(w io.Writer) error {
		n, err := io.Copy(w, io.NewSectionReader(f, offset, math.MaxInt64-offset))
		end = offset + n
		return err
	})
	return kept, end, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
