// Package decompress reads backups and other files that may be compressed with gzip or zstd.
package decompress

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/residedb/reside/persist"
)

// Reader wraps in with a decompressor if it starts with the magic number of gzip or zstd, and otherwise returns in
// itself. name identifies the input in errors.
func Reader(in *bufio.Reader, name string) (out *bufio.Reader, err error) {
	u := decompressor{name: name}
	head, _ := in.Peek(4)
	switch begin := string(head); {
	case strings.HasPrefix(begin, "\x1f\x8b"):
		u.from, err = gzip.NewReader(in)
	case begin == "\x28\xb5\x2f\xfd", begin == "\x50\x2a\x4d\x18": // pzstd starts with a skippable frame
		u.from, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1)) // starts no goroutine, so it needs no Close
	default:
		return in, nil
	}
	return bufio.NewReaderSize(u, in.Size()), u.explain(err)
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
