package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/persist/aof"
)

// withPlainFile calls use with a path that package aof can open: path itself, or a temporary copy if it is
// compressed or a pipe.
func withPlainFile(c *console.Console, path string, use func(path string) error) error {
	if file.IsDir(path) {
		return use(path)
	}
	in, err := file.OpenMetered(path, c)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	return in.OnDisk(path, use)
}

func checkRedis(ctx context.Context, c *console.Console, path string, until time.Time) (Result, error) {
	var m *console.Meter
	var begin sync.Once
	v, err := aof.Check(ctx, path, aof.Options{Skip: true, Until: until}, func(done, total int64) {
		begin.Do(func() { m = c.Meter("checking", total) })
		m.Set(done)
	})
	m.End()
	r := Result{Records: v.Commands}
	switch {
	case err != nil:
		return r, err
	case v.Damage != nil:
		r.Problem = v.Damage.Error()
	case v.Stopped != nil && v.Truncate == nil:
		return r, fmt.Errorf("cannot truncate at that time: it falls in %s, which is not the last file of the AOF", v.Stopped.File)
	case !until.IsZero() && v.Time.IsZero():
		return r, errors.New("the AOF has no timestamp at or before that time; Redis writes them with aof-timestamp-enabled")
	case v.Stopped != nil:
		r.Problem = "there are commands after " + until.UTC().Format(time.RFC3339)
	default:
		r.OK = true
	}
	if at := v.Truncate; at != nil && (at.Offset > 0 || at.File != filepath.Base(path) || filepath.Ext(path) == ".aof") { // otherwise the file may not be an AOF at all
		r.File = at.File
		r.Offset = at.Offset
	}
	return r, nil
}

func fixRedis(ctx context.Context, c *console.Console, path string, until time.Time) (r Result, err error) {
	err = withPlainFile(c, path, func(plain string) error {
		if plain != path {
			return console.Usagef("cannot truncate %s, which is compressed or a pipe: save it as an uncompressed file first", path)
		}
		r, err = checkRedis(ctx, c, path, until)
		return err
	})
	if err != nil || r.File == "" {
		return r, err
	}
	if !file.IsDir(path) {
		path = filepath.Dir(path)
	}
	kept, err := truncate(filepath.Join(path, r.File), r.Offset)
	r.OK = true
	r.Kept = []string{kept}
	return r, err
}

// truncate saves the data after offset to a new file, whose path it returns, and then truncates the file at path.
func truncate(path string, offset int64) (kept string, err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	kept, end, err := saveTail(path, offset)
	switch {
	case err != nil:
		return "", err
	case file.Size(path) != end:
		return "", errors.Join(fmt.Errorf("%s is being written: stop the server first", path), os.Remove(kept))
	}
	return kept, cmp.Or(f.Truncate(offset), f.Sync())
}
