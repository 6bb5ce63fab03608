package file

import (
	"context"
	"io"
	"sync"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// WriteBackup writes a backup of s to w, like Store.Backup, and shows a progress bar on a terminal.
func WriteBackup(ctx context.Context, c *console.Console, s *store.Store, w io.Writer) (position int64, err error) {
	if !console.IsTerminal(c.Err) {
		return s.Backup(ctx, w)
	}
	written, also := io.Pipe()
	var counting sync.WaitGroup
	counting.Go(func() {
		countKeys(c, written)
		_, _ = io.Copy(io.Discard, written)
	})
	defer counting.Wait()
	defer func() { _ = also.Close() }()
	return s.Backup(ctx, io.MultiWriter(w, also))
}

// countKeys shows the progress of a backup by reading the backup's bytes while they are being written. Progress is
// measured in keys, because the backup's header gives the number of keys, whereas its size in bytes is not known in
// advance.
func countKeys(c *console.Console, written io.Reader) {
	r, err := snapshot.NewReader(written, snapshot.Options{})
	if err != nil {
		return
	}
	m := c.Meter("writing", r.About().Keys)
	defer m.End()
	for err == nil {
		_, err = r.Next()
		m.Set(r.Counts().Keys)
	}
}
