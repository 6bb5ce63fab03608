package server

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/engine"
	"github.com/residedb/reside/internal/hashslot"
)

// BenchmarkRouting measures the cost of each kind of routing, per command in pipelines of 64.
func BenchmarkRouting(b *testing.B) {
	b.Run("standalone", func(b *testing.B) {
		_, addr := start(b, Options{})
		benchmarkPipeline(b, dial(b, addr))
	})
	b.Run("static", func(b *testing.B) {
		node := ClusterNode{ID: "a", Addr: "127.0.0.1:1", Slots: []SlotRange{{Last: hashslot.Count - 1}}}
		e := engine.New(engine.Options{})
		b.Cleanup(e.Close)
		s := New(e, nil, Options{Cluster: &Cluster{Self: node.ID, Nodes: []ClusterNode{node}}})
		require.NoError(b, s.Start(nil))
		benchmarkPipeline(b, dial(b, serve(b, s)))
	})
	b.Run("raft", func(b *testing.B) {
		_, p := startSharded(b, 1, Options{})
		benchmarkPipeline(b, p)
	})
}

func benchmarkPipeline(b *testing.B, p *peer) {
	const depth = 64
	requests := strings.Repeat(wireCommand("SET", "a", "value")+wireCommand("GET", "b"), depth/2)
	want := strings.Repeat("+OK\r\n$5\r\nvalue\r\n", depth/2)
	p.do("SET b value", "+OK\r\n")
	replies := make([]byte, len(want))
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += depth {
		p.send(requests)
		if _, err := io.ReadFull(p.r, replies); err != nil {
			b.Fatal(err)
		}
	}
	require.Equal(b, want, string(replies))
}
