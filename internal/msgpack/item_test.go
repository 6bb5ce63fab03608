package msgpack

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutClippedItem(t *testing.T) {
	for _, c := range []struct {
		name  string
		input string
		item  Item
		rest  string
		err   error
	}{
		{"whole string", "\xa2abc", Item{Kind: String, Bits: 2, Data: []byte("ab")}, "c", nil},
		{"clipped array", "\xdd\xff\xff\xff\xff\x01", Item{Kind: Array, Bits: 1<<32 - 1}, "\x01", nil},
		{"clipped map", "\x82\x01", Item{Kind: Map, Bits: 2}, "\x01", nil},
		{"clipped string", "\xa3ab", Item{Kind: String, Bits: 3, Data: []byte("ab")}, "", io.ErrUnexpectedEOF},
		{"clipped extension", "\xd5\x05a", Item{Kind: Extension, Type: 5, Bits: 2, Data: []byte("a")}, "", io.ErrUnexpectedEOF},
		{"clipped length", "\xdc\x01", Item{}, "", io.ErrUnexpectedEOF},
		{"clipped number", "\xcd\x01", Item{}, "", io.ErrUnexpectedEOF},
		{"empty", "", Item{}, "", io.ErrUnexpectedEOF},
		{"reserved code", "\xc1", Item{}, "", &Error{msg: "data is not valid MessagePack"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			item, rest, err := CutClippedItem([]byte(c.input))
			require.Equal(t, c.err, err)
			require.Equal(t, c.item, item)
			require.Equal(t, c.rest, string(rest))
		})
	}
}

func TestExtensionHasShortestHeader(t *testing.T) {
	for size, header := range map[int]string{
		0: "\xc7\x00", 1: "\xd4", 2: "\xd5", 3: "\xc7\x03", 4: "\xd6", 8: "\xd7", 16: "\xd8", 32: "\xc7\x20",
		255: "\xc7\xff", 256: "\xc8\x01\x00", 65536: "\xc9\x00\x01\x00\x00",
	} {
		data := make([]byte, size)
		got := AppendItem(nil, Item{Kind: Extension, Type: 5, Data: data})
		require.Equal(t, header+"\x05"+string(data), string(got), size)
	}
}
