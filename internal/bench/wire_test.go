package bench

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/store"
	"github.com/residedb/reside/store/resp"
	"github.com/residedb/reside/types"
)

// BenchmarkWire measures commands over loopback TCP with a pipeline depth of 16. The client only sends fixed bytes
// and reads the replies.
func BenchmarkWire(b *testing.B) {
	const pipeline = 16
	s, l := serveHere(b)
	for i := range pipeline {
		require.NoError(b, types.NewString[string](s, fmt.Sprint("key:", i)).Set(b.Context(), "value-of-19-letters"))
	}
	require.NoError(b, server{port: l.Addr().(*net.TCPAddr).Port}.do(
		strings.Fields("PFADD visitors"), strings.Fields("PFDEBUG TODENSE visitors"), strings.Fields("XADD stream 1-10000000000 temperature 0")))
	for _, c := range []struct{ op, command, reply string }{
		{"set", "SET key:%d value-of-19-letters", "+OK\r\n"},
		{"get", "GET key:%d", "$19\r\nvalue-of-19-letters\r\n"},
		{"hset", "HSET hash f%d v", ":0\r\n"},
		{"zadd", "ZADD zset %[1]d.5 m%[1]d", ":0\r\n"},
		{"mset", "MSET a:%[1]d v b:%[1]d v", "+OK\r\n"},
		{"setbit", "SETBIT flags 10000%d 1", ":0\r\n"},
		{"pfadd", "PFADD visitors %d", ":0\r\n"},
		{"xadd", "XADD stream 1-* temperature %d", "$13\r\n1-10000000000\r\n"},
	} {
		b.Run(path(handleKeys("wire", c.op, 1, reside)...), func(b *testing.B) {
			var batch strings.Builder
			for i := range pipeline {
				words := strings.Fields(fmt.Sprintf(c.command, i))
				fmt.Fprintf(&batch, "*%d\r\n", len(words))
				for _, w := range words {
					fmt.Fprintf(&batch, "$%d\r\n%s\r\n", len(w), w)
				}
			}
			client, err := net.Dial("tcp", l.Addr().String())
			require.NoError(b, err)
			defer func() { _ = client.Close() }()
			send := func(replies int) {
				_, err := io.WriteString(client, batch.String())
				require.NoError(b, err)
				got := make([]byte, replies)
				_, err = io.ReadFull(client, got)
				require.NoError(b, err)
			}
			send(pipeline * len(c.reply)) // the replies for new elements have the same length
			b.ResetTimer()
			for i := 0; i < b.N; i += pipeline {
				send(pipeline * len(c.reply))
			}
		})
	}
}

// serveHere serves a new store on a loopback port in this process until the test ends.
func serveHere(t testing.TB) (*store.Store, net.Listener) {
	s := store.New(store.Options{})
	srv := resp.NewServer(s, resp.Options{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = srv.Serve(l) }()
	t.Cleanup(func() {
		_ = srv.Close()
		_ = s.Close()
	})
	return s, l
}

// TestPipelineRepliesAreBatched checks that the replies to a pipeline share a write system call. The bound is
// loose, because the client also writes, and so may the runtime to wake a thread.
func TestPipelineRepliesAreBatched(t *testing.T) {
	const rounds, pipeline = 200, 16
	writes := func() string { return procLine("/proc/self/io", "syscw") }
	if writes() == "?" {
		t.Skip("this system does not count writes")
	}
	_, l := serveHere(t)
	client, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer func() { _ = client.Close() }()
	before := number(t, writes())
	for range rounds {
		_, err = io.WriteString(client, strings.Repeat("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", pipeline))
		require.NoError(t, err)
		_, err = io.ReadFull(client, make([]byte, pipeline*len("$-1\r\n")))
		require.NoError(t, err)
	}
	n := number(t, writes()) - before
	t.Log(n, "writes for", rounds, "pipelines")
	require.Less(t, n, rounds*pipeline/2)
}
