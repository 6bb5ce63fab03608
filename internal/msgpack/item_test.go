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
