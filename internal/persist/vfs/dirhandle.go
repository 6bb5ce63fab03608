package vfs

import (
	"io/fs"
	"os"
	"path/filepath"
)

// A dirHandle gives access to the files of a directory. It is an *os.Root or a pathDir.
type dirHandle interface {
	Name() string
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Stat(name string) (fs.FileInfo, error)
	Lstat(name string) (fs.FileInfo, error)
	Remove(name string) error
	Rename(from, to string) error
	Link(from, to string) error
}

// A pathDir is the path of a directory. Unlike an os.Root, it is resolved for each call and need not be closed.
type pathDir string

func (d pathDir) join(name string) string { return filepath.Join(string(d), name) }

func (d pathDir) Name() string                           { return string(d) }
func (d pathDir) Stat(name string) (fs.FileInfo, error)  { return os.Stat(d.join(name)) }
func (d pathDir) Lstat(name string) (fs.FileInfo, error) { return os.Lstat(d.join(name)) }
func (d pathDir) Remove(name string) error               { return os.Remove(d.join(name)) }
func (d pathDir) Rename(from, to string) error           { return os.Rename(d.join(from), d.join(to)) }
func (d pathDir) Link(from, to string) error             { return os.Link(d.join(from), d.join(to)) }

func (d pathDir) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(d.join(name), flag, perm)
}
