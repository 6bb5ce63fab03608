package wire

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestGroup checks Group and InGroup for commands that arrive together and are followed by an incomplete command.
func TestGroup(t *testing.T) {
	var all []byte
	for _, word := range []string{"a", "b", "c"} {
		all = appendCommand(all, [][]byte{[]byte(word), []byte("k")})
	}
	r := NewReader(io.MultiReader(strings.NewReader(string(all)+"*1\r\n$3\r\nd"), strings.NewReader("dd\r\n"), strings.NewReader("*1\r\n$1\r\ne\r\n")))
	next := func(word string, n, at int) {
		args, err := r.Next()
		require.NoError(t, err)
		require.Equal(t, word, string(args[0]))
		gotN, gotAt := r.Group()
		require.Equal(t, []int{n, at}, []int{gotN, gotAt}, word)
	}
	next("a", 3, 0)
	require.Equal(t, [][]byte{[]byte("c"), []byte("k")}, r.InGroup(2))
	next("b", 3, 1)
	require.NoError(t, r.ReadAhead(), "ReadAhead must succeed in the middle of a group")
	next("c", 2, 0)
	next("ddd", 2, 1)
	next("e", 1, 0)
	_, err := r.Next()
	require.Equal(t, io.EOF, err)
}
