package file

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/residedb/reside/internal/persist/durable/decompress"
	"github.com/residedb/reside/internal/persist/vfs"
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
	raw := i.Reader
	i.Reader, err = decompress.Reader(raw, name)
	i.Compressed = i.Reader != raw
	return err
}
