package dump

import (
	"bufio"
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/internal/bridge"
	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/store"
)

// frame holds the delimiters around and between the records of a JSON file.
type frame struct{ begin, between, after, end string }

// The two JSON layouts: JSON Lines, and an array of records.
var (
	asLines = frame{after: "\n"}
	asArray = frame{begin: "[\n", between: ",\n", end: "\n]\n"}
)

// writeLines writes a JSON record for each selected key of s to w, with the delimiters of f.
func (o *Options) writeLines(ctx context.Context, s *store.Store, w io.Writer, f frame) error {
	if o.Match+o.Type == "" { // a selection has no libraries
		o.noteCount(int64(len(bridge.Engine(s).Libraries())), "function libraries, which JSON files cannot hold")
	}
	out := bufio.NewWriter(w)
	before := f.begin
	err := o.each(ctx, "writing", s, func(db int, in *store.Store, key string) error {
		l, ok, err := readRecord(ctx, db, in, key)
		if err != nil || !ok {
			return err
		}
		b, err := console.Marshal(l)
		if err != nil {
			return err
		}
		_, err = out.WriteString(before + string(b) + f.after)
		before = f.between
		return err
	})
	if before == f.begin {
		_, _ = out.WriteString(before) // there was no key
	}
	_, _ = out.WriteString(f.end)
	return errors.Join(err, out.Flush())
}
