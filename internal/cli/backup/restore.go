package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/residedb/reside/internal/cli/console"
	"github.com/residedb/reside/internal/cli/datadir"
	"github.com/residedb/reside/internal/cli/file"
	"github.com/residedb/reside/internal/persist/vfs"
	"github.com/residedb/reside/persist/snapshot"
	"github.com/residedb/reside/store"
)

// open opens a backup file, which may be compressed. It fails if the file is not a backup.
func open(c *console.Console, name string) (*file.Input, error) {
	if err := datadir.RejectBucket(name); err != nil {
		return nil, err
	}
	in, err := file.OpenMetered(name, c)
	if err != nil {
		return nil, err
	}
	const begin = "RSNAP\n"
	if got, err := in.Peek(len(begin)); string(got) != begin {
		if err == nil || err == io.EOF {
			err = console.AnswerError(name + " is not a Reside backup; use reside convert to create one from other formats")
		}
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// Restore creates a store in dir from the named backup. dir must be new or empty.
func Restore(ctx context.Context, con *console.Console, name, dir string) error {
	if err := vfs.CheckDirPath(dir, vfs.Remedies{}); err != nil {
		return fmt.Errorf("cannot restore: %w", err)
	}
	if err := cmp.Or(datadir.RejectForeign(dir), checkEmpty(dir)); err != nil {
		return err
	}
	in, err := open(con, name)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	var begin bytes.Buffer
	head, err := snapshot.NewReader(io.TeeReader(in, &begin), snapshot.Options{Name: name})
	if err != nil {
		return err
	}
	var result restoreResult
	err = datadir.Create(ctx, dir, store.Options{Databases: max(head.About().Databases, file.DefaultDatabases)}, func(s *store.Store) error {
		if err := s.Restore(ctx, io.MultiReader(&begin, in)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		result.Keys = s.PersistenceStatus().Keys
		return nil
	})
	if err != nil {
		return err
	}
	return con.Print(result)
}

type restoreResult struct {
	Keys int64 `json:"keys"`
}

// String returns a message with the number of restored keys.
func (r restoreResult) String() string { return fmt.Sprintf("restored %d keys", r.Keys) }

// checkEmpty returns an error if dir contains files. It ignores hidden files and those that a newly formatted
// volume has.
func checkEmpty(dir string) error {
	if datadir.IsStore(dir) {
		return fmt.Errorf("%s is not empty: it holds a store; stop the program that uses it, and move the directory away", dir)
	}
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range files {
		own := []string{"lost+found", "System Volume Information", "$RECYCLE.BIN"}
		if name := f.Name(); !strings.HasPrefix(name, ".") && !slices.Contains(own, name) {
			return fmt.Errorf("%s is not empty: it contains %s", dir, name)
		}
	}
	return err
}
