package main

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// This file reads log files that may be compressed or in UTF-16. It does not use Reside.

// open opens a file, or standard input for "-".
func open(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(os.Stdin), nil
	}
	return os.Open(name)
}

// decode returns the text of r without a byte-order mark. It decompresses gzip and zstd, and converts UTF-16 to UTF-8.
func decode(r io.Reader) (io.Reader, error) {
	r, err := decompress(bufio.NewReader(r))
	if err != nil {
		return nil, err
	}
	text := bufio.NewReader(r)
	fallback := transform.Transformer(transform.Nop)
	if head, _ := text.Peek(2); len(head) == 2 && head[0] == 0 {
		fallback = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	} else if len(head) == 2 && head[1] == 0 {
		fallback = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	}
	return transform.NewReader(text, unicode.BOMOverride(fallback)), nil
}

func decompress(r *bufio.Reader) (io.Reader, error) {
	head, _ := r.Peek(4) // a read error occurs again at the next read
	switch magic := string(head); {
	case strings.HasPrefix(magic, "\x1f\x8b"):
		return gzip.NewReader(r)
	case magic == "\x28\xb5\x2f\xfd", magic == "\x50\x2a\x4d\x18": // pzstd starts with a skippable frame
		return zstd.NewReader(r, zstd.WithDecoderConcurrency(1)) // starts no goroutine, so it needs no Close
	}
	return r, nil
}

// checkUTF8 returns an error that quotes the first word of the line that is not valid UTF-8.
func checkUTF8(line string) error {
	for word := range strings.FieldsSeq(line) {
		if !utf8.ValidString(word) {
			latin1, _ := charmap.Windows1252.NewDecoder().String(word)
			return fmt.Errorf("%.40q is not UTF-8 (in Latin-1 it would be %.40q); save the file as UTF-8", word, latin1)
		}
	}
	return nil
}
