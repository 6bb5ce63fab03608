package replica

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/repl"
	"github.com/residedb/reside/internal/repl/propagate"
)

func encodeCommands(lines string) (b []byte) {
	for l := range strings.SplitSeq(lines, ";") {
		b = propagate.AppendCommand(b, strings.Fields(l)...)
	}
	return b
}

// newTestFollower returns a follower with an empty engine that reads the replication stream from the reader from.
func newTestFollower(ctx context.Context, t testing.TB, part repl.Part, from io.Reader) *follower {
	e := engine.New(engine.Options{Stripes: 4})
	r, tx := repl.Of(e, nil), e.Begin(engine.Plan{AllKeys: true})
	c := newFollower(r.Follow(ctx, tx, "", part), Options{})
	tx.Commit()
	t.Cleanup(func() { e.Close(); r.Close() })
	require.NoError(t, c.link.ReplaceData(e.NewTemp(), repl.Ancestry{ID: strings.Repeat("a", repl.IDLength)}, 0))
	c.in = &stream{from: from}
	unreachable := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	c.inquiry = &inquiry{access: Access{Timeout: time.Minute, Dial: unreachable}}
	return c
}

// FuzzStream checks, for arbitrary input, that the reader allocates only for bytes that have arrived and that the
// offset counts only applied commands.
func FuzzStream(f *testing.F) {
	for _, seed := range [][]byte{
		encodeCommands("SELECT 1;SET a 1;PING;MULTI;RPUSH b x;LMOVE b a LEFT LEFT;EXEC"), encodeCommands("MSET a 1 b 2;COPY a b DB 2;MOVE a 1;SWAPDB 0 1"),
		encodeCommands("EVAL redis.call('INCR',KEYS[1]) 1 a;REPLCONF GETACK *;FUNCTION FLUSH;MOVE"), []byte("\n*2000000000\r\n$2000000000\r\nx"),
		[]byte("*1\r\n$-2\r\n"), []byte("*1\r\n$9223372036854775807\r\nx"),
		encodeCommands("MULTI;RPUSH b x;UNKNOWN b a;EXEC"),
		encodeCommands("SET a 1;SET b 2;MULTI x;SET a 2;EXEC;SET a;SET b 3"),
		[]byte("\n*2\r\n$3\r\nDEL\r\n$1\r\nabc"), []byte("\n*2\r\n$3\r\nDEL\r\n$1\r\na\rc"),
		[]byte("\n*2\r\n$3\r\nDEL\r\n$1\rxa\r\n"), []byte("\n*2\rx$3\r\nDEL\r\n$1\r\na\r\n"),
	} {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text []byte, some bool) {
		var part repl.Part
		if some {
			part = repl.Part{Databases: []int{0}, Patterns: []string{"a"}}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // stops endless scripts
		defer cancel()
		follow := func(from io.Reader) (done int) {
			c := newTestFollower(t.Context(), t, part, from)
			for _, err := c.step(ctx); err == nil; _, err = c.step(ctx) {
				require.True(t, bytes.HasPrefix(text[done:], c.in.bytes()))
				done += len(c.in.bytes())
			}
			require.EqualValues(t, done, c.link.ReplInfo().Offset)
			require.LessOrEqual(t, cap(c.in.buf), max(2*len(text), readBytes))
			return done
		}
		byByte := follow(iotest.OneByteReader(bytes.NewReader(text)))
		atOnce := follow(bytes.NewReader(text))
		if ctx.Err() == nil {
			require.Equal(t, byByte, atOnce, "parsing ahead must accept the same commands")
		}
	})
}

func TestSetAllocatesNothing(t *testing.T) {
	c := newTestFollower(t.Context(), t, repl.Part{}, bytes.NewReader(bytes.Repeat(encodeCommands("SET key value"), 2000)))
	require.Zero(t, testing.AllocsPerRun(1000, func() {
		if _, err := c.step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}))
}
