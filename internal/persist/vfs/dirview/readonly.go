package dirview

import (
	"io"
	"io/fs"
	"slices"

	"github.com/residedb/reside/internal/persist/vfs"
)

// Dir returns v as a read-only vfs.FS.
func (v *View) Dir() vfs.FS { return readOnlyDir{v} }

type readOnlyDir struct{ view *View }

func (d readOnlyDir) Open(name string) (vfs.File, error) {
	if _, err := d.view.Open(name); err != nil {
		return nil, err
	}
	return readOnlyFile{d.view.Reader(name)}, nil
}

func (d readOnlyDir) List() ([]string, error) {
	return slices.Sorted(slices.Values(d.view.Names("*"))), nil
}

func (readOnlyDir) Create(string) (vfs.File, error) { return nil, fs.ErrPermission }
func (readOnlyDir) Lock(string) (io.Closer, error)  { return nil, fs.ErrPermission }
func (readOnlyDir) Remove(string) error             { return fs.ErrPermission }
func (readOnlyDir) Rename(_, _ string) error        { return fs.ErrPermission }
func (readOnlyDir) Link(_, _ string) error          { return fs.ErrPermission }
func (readOnlyDir) Sync() error                     { return nil }

type readOnlyFile struct{ *io.SectionReader }

func (f readOnlyFile) Size() (int64, error)    { return f.SectionReader.Size(), nil }
func (readOnlyFile) Write([]byte) (int, error) { return 0, fs.ErrPermission }
func (readOnlyFile) Truncate(int64) error      { return fs.ErrPermission }
func (readOnlyFile) Sync() error               { return nil }
func (readOnlyFile) Close() error              { return nil }
