package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
)

// readPEM reads a PEM file, or standard input for "-". The file may be compressed with gzip or zstd,
// and may be in UTF-16 or have a byte-order mark, as some Windows editors save it.
func readPEM(name string) (text []byte, err error) {
	if name == "-" {
		text, err = io.ReadAll(os.Stdin)
	} else {
		text, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, err
	}
	if text, err = decompress(text); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	// PEM is ASCII, so UTF-16 only adds zero bytes.
	return bytes.Map(func(r rune) rune {
		if r == 0 || r > 127 {
			return -1
		}
		return r
	}, text), nil
}

// decompress returns data unchanged unless it is compressed with gzip or zstd.
func decompress(data []byte) (_ []byte, err error) {
	var r io.Reader
	switch magic := string(data[:min(4, len(data))]); {
	case bytes.HasPrefix(data, []byte("\x1f\x8b")):
		r, err = gzip.NewReader(bytes.NewReader(data))
	case magic == "\x28\xb5\x2f\xfd", magic == "\x50\x2a\x4d\x18": // pzstd starts with a skippable frame
		r, err = zstd.NewReader(bytes.NewReader(data), zstd.WithDecoderConcurrency(1)) // needs no Close
	default:
		return data, nil
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
