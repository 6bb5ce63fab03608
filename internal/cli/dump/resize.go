package dump

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// resized moves the content of a store, which it closes, to one of so many databases.
func resized(ctx context.Context, s *store.Store, databases int) (*store.Store, error) {
	var work sync.WaitGroup
	defer func() { work.Wait(); _ = s.Close() }()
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
	to := store.New(store.Options{Databases: databases})
	if err := errors.Join(to.Restore(ctx, after), after.Close(), before.Close()); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// relabel copies a backup, but for the number of databases that it asks for.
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
