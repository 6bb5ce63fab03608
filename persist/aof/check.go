package aof

import (
	"context"
	"errors"
	"io"

	"github.com/residedb/reside/persist"
)

// Verdict is the result of Check.
type Verdict struct {
	Report
	// Damage is the first corruption found, which may be a truncated tail. It is nil if the data is intact.
	Damage *persist.CorruptionError
	// Truncate is the location at which the last file can be truncated to remove Damage or the commands later than
	// Options.Until. It is nil if truncation is unnecessary or would not help, as when the problem is in an earlier
	// file, the manifest or the RDB preamble.
	Truncate *Place
}

// Check validates the append-only data at path, which is interpreted as by Open, without running any command. It is
// as strict as Redis, so blank lines or a byte order mark added by an editor count as corruption. If progress is not
// nil, it is called with the number of bytes read and the total. O(bytes). (Redis: redis-check-aof)
func Check(ctx context.Context, path string, o Options, progress func(done, total int64)) (v Verdict, err error) {
	o.Strict = true
	r, err := Open(path, o)
	if err == nil {
		defer func() { _ = r.Close() }()
		files := len(r.files)
		total := r.Size()
		err = r.check(func() error {
			if progress != nil {
				progress(r.Report().Bytes, total)
			}
			return ctx.Err()
		})
		v.Report = r.Report()
		// Truncating at a byte order mark would discard a whole file of intact commands.
		if len(v.Files) == files && r.preamble == nil && !r.hasBOM {
			v.Truncate = v.Stopped
			if errors.Is(err, persist.ErrCorrupt) {
				v.Truncate = &Place{r.name(), r.validEnd}
			}
		}
	}
	if err == io.EOF || errors.As(err, &v.Damage) {
		return v, nil
	}
	return v, err
}

// check reads the preamble and all commands as strictly as Redis does, calling onProgress after each step. It
// returns the first error, or io.EOF if the data is intact.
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

// Size returns the total size of the files in bytes. A file whose size cannot be determined is not counted.
// O(files).
func (r *Reader) Size() int64 {
	total := r.before
	for _, f := range r.files {
		size, _ := f.Size()
		total += size
	}
	return total
}
