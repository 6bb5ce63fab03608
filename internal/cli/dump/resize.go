package dump

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/residedb/reside/internal/base/asynclog"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// resized copies the data of s to a new store with the given number of databases, and closes s.
func resized(ctx context.Context, s *store.Store, databases int) (*store.Store, error) {
	var work sync.WaitGroup
	defer func() {
		work.Wait()
		_ = s.Close()
	}()
	piped := func(write func(io.Writer) error) *io.PipeReader {
		r, w := io.Pipe()
		work.Go(func() { w.CloseWithError(write(w)) })
		return r
	}
	before := piped(func(w io.Writer) error {
		_, err := s.Backup(ctx, w)
		return err
	})
	after := piped(func(w io.Writer) error { return relabel(w, before, databases) })
	to := store.New(store.Options{Databases: databases, Logger: asynclog.PanicsOnly})
	if err := errors.Join(to.Restore(ctx, after), after.Close(), before.Close()); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// relabel copies a backup, replacing the number of databases in its header.
func relabel(to io.Writer, from io.Reader, databases int) error {
	r, err := snapshot.NewReader(from, snapshot.Options{})
	if err != nil {
		return err
	}
	about := r.About()
	about.Databases = databases
	w, err := snapshot.NewWriter(to, about, snapshot.Options{Uncompressed: true})
	for err == nil {
		var c persist.Chunk
		if c, err = r.Next(); err == nil {
			err = w.Write(c)
		}
	}
	if err != io.EOF {
		return err
	}
	return w.Close()
}
