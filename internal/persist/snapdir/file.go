package snapdir

import (
	"context"
	"fmt"
	"io/fs"
	"sync"

	"github.com/residedb/reside/internal/persist/snapio"
	"github.com/residedb/reside/persist"
	"github.com/residedb/reside/persist/snapshot"
)

// stream adapts a snapshot.Writer to snapio.Stream.
type stream struct {
	writer *snapshot.Writer

	mu      sync.RWMutex // read-locked during each Write, so that Abort waits for those in progress
	aborted bool
}

func (s *stream) Write(c persist.Chunk) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.aborted {
		return fs.ErrClosed
	}
	return s.writer.Write(c)
}

func (s *stream) Close() error { return s.writer.Close() }

func (s *stream) Abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted = true
}

// FileReader reads a snapshot from a Directory. It implements persist.IntoReader, and keeps working if a newer
// snapshot replaces its file.
type FileReader struct {
	*snapio.Reader
	decoder *snapshot.Reader
}

// Creator returns the Options.Creator with which the snapshot was written.
func (r *FileReader) Creator() string { return r.decoder.Creator() }

// open opens the named snapshot file and reads its header.
func (d *Directory) open(ctx context.Context, name string) (*FileReader, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	f, err := d.files.FS.Open(name)
	if err != nil {
		return nil, err
	}

	var r FileReader
	r.Reader, err = snapio.Read(ctx, f, func() (persist.IntoReader, error) {
		decoder, err := snapshot.NewReader(f, snapshot.Options{Name: name})
		if err != nil {
			return nil, err
		}
		r.decoder = decoder
		return decoder, checkPosition(name, decoder.About())
	})
	if err != nil {
		return nil, err
	}
	return &r, nil
}

// headerOffset is the offset of the header's frame in a snapshot file.
const headerOffset = 16

// checkPosition returns a *persist.CorruptionError if the position in a file's name is not that of its snapshot.
func checkPosition(name string, about persist.Snapshot) error {
	n, ok := parseName(name)
	if !ok || n.position == about.Position {
		return nil
	}
	reason := fmt.Sprintf("file name has position %d, but the header has %d", n.position, about.Position)
	return &persist.CorruptionError{File: name, Offset: headerOffset, Reason: reason}
}
