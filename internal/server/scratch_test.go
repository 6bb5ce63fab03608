package server

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTransactionsDropWrittenResults pops large elements in one transaction. Each is copied for its reply.
func TestTransactionsDropWrittenResults(t *testing.T) {
	s, _ := start(t, Options{})
	var l Local
	retained, element := 0, strings.Repeat("x", 10_000)
	require.NoError(t, l.Atomically(s, 2, func(do Do) {
		for range 500 {
			do("RPUSH", "list", element)
			do("LPOP", "list")
		}
		retained = l.c.tx.UndoBytes()
	}))
	require.Less(t, retained, 100_000)
}
