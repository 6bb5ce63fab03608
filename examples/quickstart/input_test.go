package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestDecode(t *testing.T) {
	const text = "2025-06-24 14:36:25 status installed zürich:amd64 2.1\n"
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy) []byte {
		b, err := unicode.UTF16(order, bom).NewEncoder().Bytes([]byte(text))
		require.NoError(t, err)
		return b
	}
	var gzipped bytes.Buffer
	w := gzip.NewWriter(&gzipped)
	_, err := w.Write(utf16(unicode.LittleEndian, unicode.UseBOM))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)

	for name, file := range map[string][]byte{
		"UTF-8":                []byte(text),
		"UTF-16BE":             utf16(unicode.BigEndian, unicode.UseBOM),
		"UTF-16BE without BOM": utf16(unicode.BigEndian, unicode.IgnoreBOM),
		"UTF-16LE without BOM": utf16(unicode.LittleEndian, unicode.IgnoreBOM),
		"gzip of UTF-16LE":     gzipped.Bytes(),
		"zstd":                 encoder.EncodeAll([]byte(text), nil),
	} {
		r, err := decode(bytes.NewReader(file))
		require.NoError(t, err, name)
		got, err := io.ReadAll(r)
		require.NoError(t, err, name)
		require.Equal(t, text, string(got), name)
	}

	r, err := decode(bytes.NewReader(gzipped.Bytes()[:gzipped.Len()-5]))
	require.NoError(t, err)
	_, err = io.ReadAll(r)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
