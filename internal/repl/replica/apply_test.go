package replica

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/test/testenv"
)

// followToEnd applies text on a new follower.
func followToEnd(t *testing.T, part repl.Part, text []byte) *follower {
	c := newTestFollower(t.Context(), t, part, bytes.NewReader(text))
	for {
		_, err := c.step(t.Context())
		if err != nil {
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			require.EqualValues(t, len(text), c.link.ReplInfo().Offset)
			return c
		}
	}
}

// TestFastPathsMatchTransactions compares a replica with a partial one that has all keys, which uses no fast path.
// Some of the keys have expired, but must keep their values until the primary deletes them.
func TestFastPathsMatchTransactions(t *testing.T) {
	formats := []string{
		"SET s%d %d", "set s%d %d NX", "SET s%d %d PXAT 5", "SET s%d %d PXAT 9000000000000", "SET s%d %d KEEPTTL",
		"INCRBY s%d %d", "DECRBY s%d %d", "DEL s%d s%d", "HSET h%d f %d", "HINCRBY h%d g %d", "HDEL h%d f %d",
		"LPUSH l%d %d", "RPUSH l%d %d", "LPOP l%d %d", "LTRIM l%d 0 %d", "SADD e%d %d", "SREM e%d %d",
		"ZADD z%d 1 %d", "ZINCRBY z%d 1 %d", "ZREM z%d %d", "MULTI;INCR s%d;INCR s%d;EXEC",
	}
	r := testenv.Rand(t, 0)
	var lines []string
	for range 5000 {
		key := fmt.Sprintf("%c%d", "shlez"[r.IntN(5)], r.IntN(4))
		others := []string{"DEL " + key, "PEXPIREAT " + key + " 5", "PERSIST " + key, "PING", "SELECT 0", "SELECT 1"}
		if r.IntN(5) == 0 {
			lines = append(lines, others[r.IntN(len(others))])
		} else {
			lines = append(lines, fmt.Sprintf(formats[r.IntN(len(formats))], r.IntN(4), r.IntN(4)))
		}
	}

	// A dump omits expired keys.
	for i := range 2 * 5 * 4 {
		lines = append(lines, fmt.Sprintf("SELECT %d;PERSIST %c%d", i/20, "shlez"[i/4%5], i%4))
	}

	text := encodeCommands(strings.Join(lines, ";"))
	got := followToEnd(t, repl.Part{}, text)
	want := followToEnd(t, repl.Part{Databases: []int{0, 1}}, text)
	require.NotEmpty(t, want.eng.Dump())
	require.Equal(t, want.eng.Dump(), got.eng.Dump())
	require.Equal(t, want.eng.Position(), got.eng.Position())
}

func TestCommandsAreCountedBeforeNextRead(t *testing.T) {
	text := "SET a 1;SET a 2;set a 3;DEL a;SET a 4;MULTI;SET a 5;EXEC;XGROUP CREATE x g $ MKSTREAM;XGROUP DESTROY x g;" +
		strings.Repeat("INCR n;", 40) + "SET a 6;SET a 7"
	counts := followToEnd(t, repl.Part{}, encodeCommands(text)).link.Commands()
	for name, want := range map[string]int64{
		"set": 7, "del": 1, "multi": 1, "exec": 1, "incr": 40, "xgroup|create": 1, "xgroup|destroy": 1,
	} {
		calls, _ := counts.Of(name)
		require.Equal(t, want, calls, name)
	}
	require.EqualValues(t, 52, counts.Total())
}
