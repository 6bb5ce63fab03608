package server

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestPipelineMatchesSequentialReplies checks that commands get the same replies whether they arrive byte by byte
// or in one pipeline, for various key positions and with blocking commands in between.
func TestPipelineMatchesSequentialReplies(t *testing.T) {
	var lines []string
	for _, line := range []string{
		"SET a 1", "INCR a", "GET a", "OBJECT ENCODING a", "MSET b 2 c 3 a 4", "MGET a b c", "SET '' empty", "GET ''", "STRLEN ''", "GET a b",
		"MULTI", "INCR a", "GET a", "NOSUCH a", "EXEC", "MULTI", "INCR a", "SELECT 1", "GET a", "EXEC", "SET a one", "SELECT 0", "GET a",
		"RPUSH l x y", "BLPOP l 0", "BLPOP none 0.01", "GET a", "LRANGE l 0 -1", "SORT l BY nosort", "HSET h f v g w", "HGETALL h", "COPY a d", "GET d",
		"ZADD z 1 m 2 n", "ZUNION 2 z z", "CLIENT REPLY SKIP", "GET a", "GET b", "CLIENT PAUSE 5 WRITE", "SET a 9", "GET a", "WATCH a", "SET a 8", "MULTI", "GET a", "EXEC",
		"PING", "ECHO a", "RESET", "GET a", "QUIT", "GET a",
	} {
		words := strings.Fields(line)
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "''", "")
		}
		lines = append(lines, wireCommand(words...))
	}
	ask := func(pieces ...string) string {
		_, addr := start(t, Options{})
		p := dial(t, addr)
		go func() {
			for _, piece := range pieces {
				_, _ = io.WriteString(p, piece)
			}
		}()
		all, err := io.ReadAll(p.r)
		require.NoError(t, err)
		return string(all)
	}
	var bytes []string
	// Stop at QUIT. Bytes that arrive after it reset the connection, which can discard unread replies.
	for _, b := range []byte(strings.Join(lines[:len(lines)-1], "")) {
		bytes = append(bytes, string(rune(b)))
	}
	want := ask(bytes...)
	require.Contains(t, want, "*-1\r\n+PONG\r\n")
	require.Equal(t, want, ask(strings.Join(lines, "")))
}

// TestTransactionsDropWrittenResults checks that a transaction that pops many large elements does not retain the
// copies made for their replies.
func TestTransactionsDropWrittenResults(t *testing.T) {
	s, _ := start(t, Options{})
	var l Local
	retained, element := 0, strings.Repeat("x", 10_000)
	require.NoError(t, l.Atomically(s, 2, func(do Do) {
		for range 500 {
			do("RPUSH", "list", element)
			do("LPOP", "list")
		}
		retained = l.conn.tx.UndoBytes()
	}))
	require.Less(t, retained, 100_000)
}

func TestCallCacheHoldsEveryCommand(t *testing.T) {
	table := commandTable()
	c := calls{index: make([]uint8, table.Len())}
	for range 2 {
		seen := map[*call]bool{}
		for _, cmd := range table.All() {
			got := c.get(cmd)
			require.False(t, seen[got], cmd.Meta().Name)
			require.Same(t, got, c.get(cmd))
			seen[got] = true
		}
	}
}
