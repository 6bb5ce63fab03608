// Package textfile reads files that people edit, such as configuration files and JSON.
//
// Some editors begin a file with a byte order mark. This package removes the mark, and converts the rest to UTF-8 if
// the mark is that of UTF-16. Input without a mark is returned unchanged, and is not validated, because Redis allows
// any bytes in its files.
//
// Binary data may begin with the bytes of a mark, so it must not be read with this package.
package textfile

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns a reader of the text in r.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// ReadFile returns the text in the named file.
func ReadFile(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(NewReader(bytes.NewReader(data)))
}
