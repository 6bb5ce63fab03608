package snapshot

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/persist"
)

// Report is the result of Verify.
type Report struct {
	About   persist.Snapshot // the snapshot's metadata
	Creator string           // see Options.Creator
	Counts  Counts           // amount of data read
}

// Verify reads a whole snapshot and checks its integrity, using only enough memory for the largest chunk. The error
// may come from the stream or ctx, or be persist.ErrVersion or a *persist.CorruptionError. On error, the report
// covers the data read until then.
func Verify(ctx context.Context, from io.Reader, o Options) (Report, error) {
	r, err := NewReader(from, o)
	if err != nil {
		return Report{}, err
	}
	err = r.drain(ctx)
	return Report{r.About(), r.Creator(), r.Counts()}, err
}

// drain reads, verifies and discards the remaining chunks.
func (r *Reader) drain(ctx context.Context) error {
	var b []byte
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		c, err := r.NextInto(b)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		b = c.Effects[:0]
	}
}
