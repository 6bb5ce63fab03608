// Package file reads the input files of commands, which may be compressed or pipes, and writes their output files
// atomically.
package file

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/base/textfile"
	"github.com/residedb/reside/internal/cli/console"
)

// Input is a buffered input file.
type Input struct {
	*bufio.Reader
	Compressed bool      // the file is compressed with gzip or zstd
	file       io.Closer // nil for standard input
	meter      *console.Meter
}

const buffer = 1 << 16

// Open opens the named file for reading, or stdin for "-". It decompresses gzip and zstd.
func Open(name string, stdin io.Reader) (*Input, error) {
	return OpenMetered(name, &console.Console{In: stdin})
}

// OpenMetered is like Open, but shows a progress bar on c while the file is read.
func OpenMetered(name string, c *console.Console) (*Input, error) {
	in := new(Input)
	from := c.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		from = f
		in.file = f
	}
	in.meter = c.Meter("reading", Size(name))
	in.Reader = bufio.NewReaderSize(io.TeeReader(from, in.meter), buffer)
	if err := in.decompress(name); err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// Close closes the file and erases the progress bar.
func (i *Input) Close() (err error) {
	if i.file != nil {
		err = i.file.Close()
	}
	i.meter.End()
	return err
}

// OnDisk calls use with the path of an uncompressed regular file that holds the input. That is name itself, or a
// temporary copy if the input is compressed or a pipe.
func (i *Input) OnDisk(name string, use func(path string) error) error {
	if !i.Compressed && !IsPipe(name) {
		return use(name)
	}
	dir, err := os.MkdirTemp("", "reside")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	f, err := os.Create(filepath.Join(dir, filepath.Base(TrimCompressionExt(name))))
	if err != nil {
		return err
	}
	_, err = io.Copy(f, i)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return use(f.Name())
}

// ReadText returns the text in a file that Open accepts, as package textfile reads it.
func ReadText(name string, stdin io.Reader) (text []byte, err error) {
	in, err := Open(name, stdin)
	if err != nil {
		return nil, err
	}
	text, err = io.ReadAll(textfile.NewReader(in))
	return text, errors.Join(err, in.Close())
}

// Size returns the size of the named file in bytes, or 0 if it is not a regular file.
func Size(name string) int64 {
	if info, err := os.Stat(name); name != "-" && err == nil && info.Mode().IsRegular() {
		return info.Size()
	}
	return 0
}

// IsPipe reports whether name is "-", a pipe or a device, which can be read only once.
func IsPipe(name string) bool {
	if name == "-" {
		return true
	}
	info, err := os.Stat(name)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

// IsDir reports whether name is a directory.
func IsDir(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}
