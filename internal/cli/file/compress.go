package file

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/residedb/reside/internal/vfs"
	"github.com/residedb/reside/persist"
)

// compressors maps the extension of a compressed file to the constructor of its writer.
var compressors = map[string]func(io.Writer) (io.WriteCloser, error){
	".gz":  func(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriter(w), nil },
	".zst": func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w, zstd.WithZeroFrames(true)) },
}

// TrimCompressionExt returns name without a final .gz or .zst.
func TrimCompressionExt(name string) string {
	if ext := filepath.Ext(name); compressors[strings.ToLower(ext)] != nil {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

// Save atomically replaces the named file with the output of write, compressed if the name ends in .gz or .zst. For
// the name "-" it writes to stdout.
func Save(name string, stdout io.Writer, write func(io.Writer) error) error {
	if name == "-" {
		return write(stdout)
	}
	err := vfs.ReplaceFile(name, func(w io.Writer) error {
		pack := compressors[strings.ToLower(filepath.Ext(name))]
		if pack == nil {
			return write(w)
		}
		packed, err := pack(w)
		if err != nil {
			return err
		}
		return cmp.Or(write(packed), packed.Close())
	})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// decompress wraps the input in a decompressor if it starts with the magic number of gzip or zstd.
func (i *Input) decompress(name string) (err error) {
	u := decompressor{name: name}
	head, _ := i.Peek(4)
	switch begin := string(head); {
	case strings.HasPrefix(begin, "\x1f\x8b"):
		u.from, err = gzip.NewReader(i.Reader)
	case begin == "\x28\xb5\x2f\xfd", begin == "\x50\x2a\x4d\x18": // pzstd starts with a skippable frame
		u.from, err = zstd.NewReader(i.Reader, zstd.WithDecoderConcurrency(1)) // starts no goroutine, so it needs no Close
	default:
		return nil
	}
	i.Reader = bufio.NewReaderSize(u, buffer)
	i.Compressed = true
	return u.explain(err)
}

// decompressor reports decompression errors as corruption, so that they are not mistaken for the end of the data.
type decompressor struct {
	from io.Reader
	name string
}

// Read implements io.Reader.
func (u decompressor) Read(b []byte) (int, error) {
	n, err := u.from.Read(b)
	return n, u.explain(err)
}

func (u decompressor) explain(err error) error {
	if err == nil || err == io.EOF || errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%w: cannot decompress %s: %w", persist.ErrCorrupt, u.name, err)
}
