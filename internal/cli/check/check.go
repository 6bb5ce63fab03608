// Package check checks and fixes append-only data: that of Redis, and the log of a store.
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
	"github.com/residedb/reside/internal/vfs"
)

// Result is what was found, and done.
type Result struct {
	OK      bool     `json:"ok"`      // all is well, by now
	Records int64    `json:"records"` // commands or transactions that are whole
	Problem string   `json:"problem,omitzero"`
	File    string   `json:"file,omitzero"` // that Fix cuts off, "" if it cannot help
	Offset  int64    `json:"offset"`        // where it does
	Kept    []string `json:"kept,omitzero"` // files with what was cut off
}

// String says it in a line or two.
func (r Result) String() string {
	switch {
	case r.Kept != nil:
		return fmt.Sprintf("%s\nfixed: %s was cut at offset %d, and the rest is kept in %s", r.Problem, r.File, r.Offset, strings.Join(r.Kept, ", "))
	case r.OK:
		return fmt.Sprintf("all is well: %d records", r.Records)
	case r.File == "":
		return r.Problem + "\nno cut can mend this: it takes a backup"
	}
	return fmt.Sprintf("%s\nreside fix would cut %s at offset %d, behind %d records", r.Problem, r.File, r.Offset, r.Records)
}

// Check reads all and changes nothing. An unfinished end is damage too.
func Check(ctx context.Context, c *console.Console, path string) (err error) {
	var r Result
	if datadir.IsStore(path) {
		r, err = checkStore(ctx, c, path)
	} else {
		err = withPlainFile(c, path, func(path string) error {
			r, err = checkRedis(ctx, c, path, time.Time{})
			return err
		})
	}
	return printResult(c, r, err)
}

// Fix cuts off what is damaged and all behind it, and keeps that in files beside. Of Redis's
// data it cuts off what is later than a time too, unless that is zero.
func Fix(ctx context.Context, c *console.Console, path string, until time.Time) (err error) {
	var r Result
	switch {
	case !datadir.IsStore(path):
		r, err = fixRedis(ctx, c, path, until)
	case until.IsZero():
		r, err = fixStore(ctx, c, path)
	default:
		err = console.UsageError("--until is for the data of Redis; reside past goes back in a store")
	}
	return printResult(c, r, err)
}

func printResult(c *console.Console, r Result, err error) error {
	if err == nil {
		err = c.Print(r)
	}
	if err == nil && !r.OK {
		err = console.AnswerError("it is damaged")
	}
	return err
}

// saveTail copies a file from an offset on to a new one beside it, and returns where it has ended.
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
