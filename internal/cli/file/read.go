// Package file reads files as people have them, and writes them as cp does.
package file

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/residedb/reside/internal/cli/console"
)

// Input is a file that is read. Its first bytes can be looked at.
type Input struct {
	*bufio.Reader
	Compressed bool      // by gzip or zstd
	file       io.Closer // nil for standard input
	meter      *console.Meter
}

const buffer = 1 << 16

// Open opens a file to read, or takes standard input for "-". What gzip or zstd has packed is
// unpacked.
func Open(name string, stdin io.Reader) (*Input, error) {
	return OpenMetered(name, &console.Console{In: stdin})
}

// OpenMetered is Open that shows how much of the file is read.
func OpenMetered(name string, c *console.Console) (*Input, error) {
	in, from := new(Input), c.In
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		from, in.file = f, f
	}
	in.meter = c.Meter("reading", Size(name))
	in.Reader = bufio.NewReaderSize(io.TeeReader(from, in.meter), buffer)
	if err := in.decompress(name); err != nil {
		return nil, errors.Join(err, in.Close())
	}
	return in, nil
}

// Close ends the reading.
func (i *Input) Close() (err error) {
	if i.file != nil {
		err = i.file.Close()
	}
	i.meter.End()
	return err
}

// OnDisk calls use with a plain file that has the input of a name: a temporary one, if that is
// packed or a pipe.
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

// ReadText is a whole file that may have been through an editor: see StripBOM.
func ReadText(name string, stdin io.Reader) (text []byte, err error) {
	in, err := Open(name, stdin)
	if err != nil {
		return nil, err
	}
	text, err = io.ReadAll(in.StripBOM())
	return text, errors.Join(err, in.Close())
}

// Size is how many bytes a file has, 0 if that is not known.
func Size(name string) int64 {
	if info, err := os.Stat(name); name != "-" && err == nil && info.Mode().IsRegular() {
		return info.Size()
	}
	return 0
}

// IsPipe reports whether a file can be read only once.
func IsPipe(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

// IsDir reports whether it is a directory.
func IsDir(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}
