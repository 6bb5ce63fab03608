package engine

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/residedb/reside/internal/effect"
)

// newStringEngine returns an engine with n strings of 64 bytes under keys of 16 bytes.
func newStringEngine(b *testing.B, n int) *Engine {
	e := newEngine(b, Options{})
	value := make([]byte, 64)
	for i := range n {
		k := key("key:%012d", i)
		tx := e.BeginKey(k)
		require.NoError(b, tx.PutString(k, value, 0))
		tx.Commit()
	}
	return e
}

const benchKeys = 1_000_000

// BenchmarkExport exports a million strings on one goroutine.
func BenchmarkExport(b *testing.B) {
	e := newStringEngine(b, benchKeys)
	bytes := 0
	for b.Loop() {
		c, err := e.TrySnapshot()
		require.NoError(b, err)
		bytes = 0
		for part := range c.Parts() {
			require.NoError(b, c.Export(b.Context(), part, func(_ int, effects []byte) error {
				bytes += len(effects)
				return nil
			}))
		}
		c.Close()
	}
	b.ReportMetric(float64(bytes)/benchKeys, "bytes/key")
}

// BenchmarkLoad loads a million strings from in-memory chunks on two goroutines.
func BenchmarkLoad(b *testing.B) {
	e := newStringEngine(b, benchKeys)
	parts := exported(b, e)
	b.ReportAllocs()
	for b.Loop() {
		n := New(Options{})
		r := n.Recover()
		var wg sync.WaitGroup
		for g := range 2 {
			wg.Go(func() {
				for i := g; i < len(parts); i += 2 {
					for _, chunk := range parts[i] {
						if err := r.Load(chunk); err != nil {
							b.Error(err)
						}
					}
				}
			})
		}
		wg.Wait()
		require.NoError(b, r.End(nil))
		require.EqualValues(b, benchKeys, n.Len(0))
		n.Close()
	}
}

// BenchmarkReplay replays a million records of SET, one at a time and as a log. Use -cpu 1,2,4 to see the
// total work and how it scales.
func BenchmarkReplay(b *testing.B) {
	records, value := make([]Record, benchKeys), make([]byte, 64)
	for i := range records {
		k := key("key:%012d", i)
		records[i] = Record{Seq: int64(i + 1), Clock: 1, Effects: effect.Append(nil, false, effect.StringPut, 0, k.B, []int64{0, 0}, [][]byte{value})}
	}
	read := readerOf(records)
	run := func(name string, replay func(*Recovery) error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				n := New(Options{})
				r := n.Recover()
				require.NoError(b, replay(r))
				require.NoError(b, r.End(nil))
				n.Close()
			}
		})
	}
	run("sequential", func(r *Recovery) error { return read(r.Replay) })
	run("log", func(r *Recovery) error { return r.ReplayLog(read) })
}

// BenchmarkDigest digests a million strings.
func BenchmarkDigest(b *testing.B) {
	e := newStringEngine(b, benchKeys)
	for b.Loop() {
		_, err := e.Digest(b.Context())
		require.NoError(b, err)
	}
}
