package aof

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/persist"
)

// Verdict is what Check has found.
type Verdict struct {
	Report
	// Damage is the first thing that is wrong, an unfinished end too; nil if all is well.
	Damage *persist.CorruptionError
	// Truncate is where the last file can be cut off, to be rid of Damage or of what is later
	// than Options.Until. It is nil if there is no need, and if that would not do: for another
	// file than the last, a manifest, or the content that the commands follow.
	Truncate *Place
}

// Check reads the data that Open takes, and runs no command. It is as exact as a Redis, so
// what an editor has added between commands is damage. progress, if not nil, is told how many
// bytes are read, of how many. O(bytes). (Redis: redis-check-aof)
func Check(ctx context.Context, path string, o Options, progress func(done, total int64)) (v Verdict, err error) {
	o.Strict = true
	r, err := Open(path, o)
	if err == nil {
		defer func() { _ = r.Close() }()
		files, total := len(r.files), r.Size()
		err = r.check(func() error {
			if progress != nil {
				progress(r.Report().Bytes, total)
			}
			return ctx.Err()
		})
		if v.Report = r.Report(); len(v.Files) == files && r.preamble == nil && !r.hasBOM {
			if v.Truncate = v.Stopped; errors.Is(err, persist.ErrCorrupt) {
				v.Truncate = &Place{r.name(), r.validEnd}
			}
		}
	}
	if err == io.EOF || errors.As(err, &v.Damage) {
		return v, nil
	}
	return v, err
}

// check reads until there is an error, which may be io.EOF.
func (r *Reader) check(onProgress func() error) (err error) {
	r.exact = true
	for r.preamble != nil && err == nil {
		if _, err = r.preamble.Next(); err == nil {
			err = onProgress()
		}
	}
	if err == io.EOF {
		err = nil
	}
	for err == nil {
		if _, err = r.Next(); err == nil {
			err = onProgress()
		}
	}
	return err
}

// Size is how many bytes all files have, as far as that is known. O(files).
func (r *Reader) Size() int64 {
	total := r.before
	for _, f := range r.files {
		size, _ := f.Size()
		total += size
	}
	return total
}
